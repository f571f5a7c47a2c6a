#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/gossip/serf.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/node/agent_stack.h"

namespace discovery::node {

using namespace std::chrono_literals;

/// Whole agents on simulated machines, by their numbers: first the servers of dc1, then whoever is added.
class Fleet {
 public:
  using Adjust = std::function<void(agent::Config&)>;

  /// `all` has the last word on every configuration.
  explicit Fleet(std::uint64_t seed, int servers = 3, Adjust all = {})
      : world(seed), servers_(static_cast<std::size_t>(servers)), all_(std::move(all)) {
    for (int i = 0; i < servers; ++i) {
      add("s" + std::to_string(i + 1), [&](agent::Config& config) {
        config.server = true;
        config.bootstrap_expect = servers;
      });
    }
  }

  /// Starts a client agent of dc1, or what `adjust` makes of it.
  std::size_t add(const std::string& name, const Adjust& adjust = {}) {
    Host& host = hosts_.emplace_back(world.add_env(name));
    host.config.node_name = name;
    host.config.data_dir = "/data";
    host.config.gossip = true;
    host.config.bind_addr = host.machine.address();
    host.config.client_addr = {host.machine.address()};
    host.config.lan.retry_join = {"s1", "s2", "s3"};
    host.config.lan.retry_interval = host.config.wan.retry_interval = 2s;
    if (adjust) adjust(host.config);
    if (all_) all_(host.config);
    start(hosts_.size() - 1);
    return hosts_.size() - 1;
  }
  /// Starts the one server of another datacenter, which has its name.
  std::size_t add_datacenter(const std::string& name) {
    return add(name, [&](agent::Config& config) {
      config.server = config.bootstrap = true;
      config.datacenter = name;
      config.wan.retry_join = {"s1"};
      config.lan.retry_join.clear();
    });
  }
  std::size_t size() const { return hosts_.size(); }
  env::SimEnv& machine(std::size_t number) { return hosts_[number].machine; }
  /// Nothing passes between one and all others, or all does again.
  void isolate(std::size_t number, bool cut = true) {
    for (std::size_t other = 0; other < size(); ++other)
      if (other != number) cut ? part(number, other) : join(number, other);
  }
  /// Lets time pass until something is true that takes time to ask.
  bool eventually(const std::function<bool()>& reached, Duration limit = 1min) {
    for (const Duration end = world.now() + limit; world.now() < end; world.run_for(250ms))
      if (reached()) return true;
    return false;
  }
  Async<Unit> offer(std::size_t at, const std::string& service) {
    model::ServiceSpec spec;
    spec.service.name = service;
    return agent(at).parts().local->register_service(std::move(spec), {});
  }
  /// The nodes on which a service is well, with a space behind each; or why that is not known.
  std::string find(std::size_t at, const std::string& service, const model::Read& read = {}) {
    model::ListServiceHealth query;
    query.service = service;
    query.passing_only = true;
    const auto answer = wait_for(backend(at).query(query, read));
    if (!answer.ok()) return answer.status().message();
    std::string nodes;
    for (const auto& row : std::get<model::CheckServiceNodes>(answer->value())) nodes += row.node->name + " ";
    return nodes;
  }

  void start(std::size_t number) {
    const Status started = try_start(number);
    INFO(started.message());
    REQUIRE(started.ok());
  }
  /// After a failure, call crash() before the next start.
  Status try_start(std::size_t number) {
    Host& host = hosts_[number];
    host.failure.clear();
    AgentHost around{.dns_over_udp = false};
    around.broken = [&host](const Status& why) { host.failure = why.message(); };
    auto made = AgentStack::create(host.machine, host.config, std::move(around));
    if (!made.ok()) return made.status();
    host.agent = *std::move(made);
    return host.agent->start();
  }
  /// The power goes.
  void crash(std::size_t number) {
    world.crash(hosts_[number].machine);
    hosts_[number].agent.reset();
  }
  void restart(std::size_t number) {
    world.restart(hosts_[number].machine);
    start(number);
  }
  /// All servers lose power between the bootstrap and the first election, so that nothing is replicated.
  void crash_before_election() {
    REQUIRE(
        world.run_until([&] { return agent(0).control().stats()["raft"]["last_log_index"] != "0"; }, 1min));
    for (std::size_t at = 0; at < servers_; ++at) crash(at);
  }
  /// The configuration for an agent's next start.
  agent::Config& config_of(std::size_t number) { return hosts_[number].config; }
  /// Gives a crashed agent another IP address.
  void move(std::size_t number, const std::string& address) {
    Host& host = hosts_[number];
    host.machine.set_address(address);
    host.config.bind_addr = address;
    host.config.client_addr = {address};
  }
  /// Gives a crashed agent an empty data directory, and so a new node ID.
  void wipe(std::size_t number) { hosts_[number].config.data_dir += "+"; }
  /// Why the first servers do not all see each other as healthy voters at their current addresses; or empty.
  std::string cluster_defect() {
    for (std::size_t at = 0; at < servers_; ++at) {
      const std::string where = "at " + machine(at).name() + ": ";
      const auto cluster = wait_for(agent(at).control().cluster({}, Consistency::kStale));
      if (!cluster.ok()) return where + cluster.status().message();
      if (cluster->servers.size() != servers_) return where + "wrong number of servers";
      for (std::size_t peer = 0; peer < servers_; ++peer) {
        const auto is_peer = [&](const model::ClusterServer& each) {
          return each.id == agent(peer).facts().node_id &&
                 each.address == machine(peer).address() + ":8300" && each.votes && each.healthy &&
                 each.status == static_cast<int>(gossip::Member::Status::kAlive);
        };
        if (std::none_of(cluster->servers.begin(), cluster->servers.end(), is_peer))
          return where + machine(peer).name() + " is not a healthy voter";
      }
    }
    return {};
  }
  bool runs(std::size_t number) const { return hosts_[number].agent != nullptr; }
  void part(std::size_t a, std::size_t b) { world.block(hosts_[a].machine, hosts_[b].machine); }
  void join(std::size_t a, std::size_t b) { world.unblock(hosts_[a].machine, hosts_[b].machine); }

  AgentStack& agent(std::size_t number) { return *hosts_[number].agent; }
  model::Backend& backend(std::size_t number) { return *agent(number).parts().backend; }
  const std::string& failure(std::size_t number) const { return hosts_[number].failure; }

  template <class T>
  using Waiting = std::shared_ptr<std::optional<Result<T>>>;
  template <class T>
  static Waiting<T> begin(Async<T> operation) {
    auto result = std::make_shared<std::optional<Result<T>>>();
    operation.then([result](Result<T> value) { result->emplace(std::move(value)); });
    return result;
  }
  template <class T>
  Result<T> wait_for(Async<T> operation) {
    const auto result = begin(std::move(operation));
    REQUIRE(world.run_until([&] { return result->has_value(); }, 2min));
    return **result;
  }

  Result<model::Outcome> put(std::size_t at, std::string key, std::string value) {
    return wait_for(
        backend(at).apply(model::KvOperation{.key = std::move(key), .value = std::move(value)}, {}));
  }
  std::string get(std::size_t at, const std::string& key, Consistency consistency = Consistency::kDefault) {
    model::Read read;
    read.consistency = consistency;
    const auto answer = wait_for(backend(at).query(model::GetKey{key}, read));
    if (!answer.ok()) return answer.status().message();
    const auto& entries = std::get<model::KvEntries>(answer->value());
    return entries.empty() ? "nothing" : std::string(entries[0]->value());
  }
  /// The one whom a server takes for the leader; nothing if it knows none that runs.
  std::optional<std::size_t> leader_of(std::size_t at) {
    std::string address;
    backend(at).query(model::GetLeader{}, {}).then([&](const Result<model::Answer>& answer) {
      if (answer.ok()) address = std::get<model::Names>(answer->value()).at(0);
    });
    for (std::size_t i = 0; i < servers_; ++i)
      if (runs(i) && address == hosts_[i].machine.address() + ":8300") return i;
    return std::nullopt;
  }
  /// Waits until all who run take the same one for the leader.
  std::size_t await_leader(Duration limit = 1min) {
    std::optional<std::size_t> leader;
    const bool agreed = world.run_until(
        [&] {
          leader.reset();
          for (std::size_t i = 0; i < servers_; ++i) {
            if (!runs(i)) continue;
            const auto known = leader_of(i);
            if (!known || (leader && *leader != *known)) return false;
            leader = known;
          }
          return leader.has_value();
        },
        limit);
    REQUIRE(agreed);
    return *leader;
  }
  /// What a server has by itself: keys, nodes, services, each with its index.
  std::string tables(std::size_t at) {
    model::Read read;
    read.consistency = Consistency::kStale;
    std::string text;
    const std::vector<model::Query> queries = {model::ListKeysWithValues{}, model::ListNodes{},
                                               model::ListServices{}, model::ListSessions{}};
    for (const model::Query& query : queries) {
      const auto answer = wait_for(backend(at).query(query, read));
      REQUIRE(answer.ok());
      if (answer->meta.last_contact == 0s && leader_of(at) != at) return "forwarded by " + machine(at).name();
      text += std::to_string(answer->meta.index) + "\n";
      if (const auto* keys = std::get_if<model::KvEntries>(&answer->value())) {
        for (const model::KvEntryRef& entry : *keys)
          text += std::string(entry->key()) + "=" + std::string(entry->value()) + "\n";
      } else if (const auto* nodes = std::get_if<model::Nodes>(&answer->value())) {
        for (const model::NodePtr& node : *nodes) text += node->name + " " + node->address + "\n";
      }
    }
    return text;
  }
  bool all_alike() {
    for (std::size_t i = 1; i < servers_; ++i)
      if (tables(i) != tables(0)) return false;
    return true;
  }

  env::Simulation world;

 private:
  struct Host {
    explicit Host(env::SimEnv& on) : machine(on) {}
    env::SimEnv& machine;
    agent::Config config;
    std::unique_ptr<AgentStack> agent{};
    std::string failure{};
  };
  const std::size_t servers_;
  const Adjust all_;
  std::deque<Host> hosts_;
};

}  // namespace discovery::node
