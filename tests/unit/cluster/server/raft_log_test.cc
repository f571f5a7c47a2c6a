// Servers that agree by Raft: what is asked of any of them comes to the leader, and all come to have the same
// state.

#include "lib/cluster/server/log/raft_log.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/tcp_transport.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::server {
namespace {

using namespace std::chrono_literals;
using model::KvOperation;

/// Servers on simulated machines. Raft's messages go over the simulated network; requests of one server to
/// another reach it as long as both run and see each other.
class Group {
 public:
  explicit Group(std::uint64_t seed, std::size_t servers = 3,
                 std::uint64_t snapshot_bytes = std::uint64_t{16} << 20)
      : world(seed), snapshot_bytes_(snapshot_bytes) {
    for (std::size_t i = 0; i < servers; ++i) {
      hosts_.emplace_back(world.add_env("s" + std::to_string(i)));
      members_.push_back(
          {raft::Server::kVoter, "s" + std::to_string(i), hosts_[i].machine.address() + ":8300"});
    }
    for (std::size_t i = 0; i < servers; ++i) start(i);
  }
  ~Group() {
    for (std::size_t i = 0; i < hosts_.size(); ++i) stop(i);
  }
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;

  void start(std::size_t number) {
    Host& host = hosts_[number];
    raft::TcpTransport::Options transport;
    transport.address = members_[number].address;
    host.transport = std::make_unique<raft::TcpTransport>(host.machine, std::move(transport));
    REQUIRE(host.transport->listen({host.machine.address(), 8300}).ok());
    raft::NodeOptions node;
    node.core.id = members_[number].id;
    node.directory = "/data/raft";
    node.bootstrap = members_;
    node.snapshot_bytes = snapshot_bytes_;
    node.on_fatal = [&host](const Status& why) { host.failure = why.message(); };
    auto log = std::make_unique<RaftLog>(host.machine, std::move(node), host.transport.get());
    host.log = log.get();
    ServerOptions options;
    options.node.name = members_[number].id;
    options.node.address = host.machine.address();
    options.rpc_address = members_[number].address;
    options.dial = [this, number](const std::string& address) -> std::unique_ptr<model::Backend> {
      for (std::size_t to = 0; to < members_.size(); ++to)
        if (members_[to].address == address) return std::make_unique<Line>(*this, number, to);
      return nullptr;
    };
    host.server = std::make_unique<Server>(host.machine, std::move(options), std::move(log));
    REQUIRE(host.server->start().ok());
  }
  void crash(std::size_t number) {
    world.crash(hosts_[number].machine);
    stop(number);
  }
  void restart(std::size_t number) {
    world.restart(hosts_[number].machine);
    start(number);
  }
  bool runs(std::size_t number) const { return hosts_[number].server != nullptr; }
  void part(std::size_t a, std::size_t b) {
    world.block(hosts_[a].machine, hosts_[b].machine);
    parted_.insert(std::minmax(a, b));
    end_calls([&](const Call& call) { return std::minmax(call.from, call.to) == std::minmax(a, b); });
  }
  void join(std::size_t a, std::size_t b) {
    world.unblock(hosts_[a].machine, hosts_[b].machine);
    parted_.erase(std::minmax(a, b));
  }

  Server& server(std::size_t number) { return *hosts_[number].server; }
  RaftLog& log(std::size_t number) { return *hosts_[number].log; }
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
    REQUIRE(world.run_until([&] { return result->has_value(); }, 1min));
    return **result;
  }
  Result<model::Outcome> put(std::size_t at, std::string key, std::string value) {
    return wait_for(server(at).apply(KvOperation{.key = std::move(key), .value = std::move(value)}, {}));
  }
  std::string get(std::size_t at, const std::string& key, Consistency consistency = Consistency::kDefault) {
    model::Read read;
    read.consistency = consistency;
    const auto answer = wait_for(server(at).query(model::GetKey{key}, read));
    if (!answer.ok()) return answer.status().message();
    const auto& entries = std::get<model::KvEntries>(answer->value());
    return entries.empty() ? "nothing" : std::string(entries[0]->value());
  }
  std::size_t await_leader() {
    std::size_t leader = hosts_.size();
    REQUIRE(world.run_until(
        [&] {
          for (leader = 0; leader < hosts_.size(); ++leader)
            if (runs(leader) && server(leader).leader() != nullptr) return true;
          return false;
        },
        1min));
    return leader;
  }
  std::string image(std::size_t at) {
    const auto saved = wait_for(server(at).save_state({}, /*stale=*/true));
    REQUIRE(saved.ok());
    return raft::read_archive(saved->archive)->state;
  }
  /// Whether all servers have the same state, soon.
  bool come_to_agree() {
    return world.run_until(
        [&] {
          for (std::size_t i = 1; i < hosts_.size(); ++i)
            if (log(i).last_index() != log(0).last_index()) return false;
          return image(0) == image(1) && image(0) == image(hosts_.size() - 1);
        },
        30s);
  }

  env::Simulation world;

 private:
  struct Host {
    explicit Host(env::SimEnv& on) : machine(on) {}
    env::SimEnv& machine;
    std::unique_ptr<raft::TcpTransport> transport{};
    RaftLog* log = nullptr;
    std::unique_ptr<Server> server{};
    std::string failure{};
  };
  struct Call {
    std::size_t from = 0, to = 0;
    const void* line = nullptr;
    UniqueFunction<void(Status)> fail{};
  };

  /// One server's way to another one.
  class Line final : public model::Backend {
   public:
    Line(Group& group, std::size_t from, std::size_t to) : group_(group), from_(from), to_(to) {}
    ~Line() override {
      group_.end_calls([this](const Call& call) { return call.line == this; });
    }
    Async<model::Outcome> apply(model::Command command, discovery::Call call) override {
      return ask<model::Outcome>([command, call](Server& server) { return server.apply(command, call); });
    }
    Async<model::Answer> query(model::Query query, model::Read read) override {
      return ask<model::Answer>([query, read](Server& server) { return server.query(query, read); });
    }
    Async<model::SessionPtr> renew_session(std::string id, discovery::Call call) override {
      return ask<model::SessionPtr>([id, call](Server& server) { return server.renew_session(id, call); });
    }
    std::unique_ptr<model::WatchHandle> watch(model::Query, model::Read, model::Sink&) override {
      return nullptr;
    }

   private:
    template <class T>
    Async<T> ask(std::function<Async<T>(Server&)> question) {
      return Async<T>::pending([this, question](typename Async<T>::Callback done) {
        if (!group_.runs(to_) || group_.parted_.contains(std::minmax(from_, to_)))
          return done(Status(Code::kUnavailable, "nobody is there"));
        const std::uint64_t number = ++group_.last_call_;
        const auto shared = std::make_shared<typename Async<T>::Callback>(std::move(done));
        constexpr Code kLost = std::is_same_v<T, model::Outcome> ? Code::kUnknownOutcome : Code::kUnavailable;
        group_.calls_[number] = {from_, to_, this,
                                 [shared](Status why) { (*shared)(Status(kLost, why.message())); }};
        group_.hosts_[to_].machine.post([&group = group_, to = to_, number, question, shared] {
          question(group.server(to)).then([&group, number, shared](Result<T> result) {
            if (group.calls_.erase(number) > 0) (*shared)(std::move(result));
          });
        });
      });
    }
    Group& group_;
    const std::size_t from_, to_;
  };

  void stop(std::size_t number) {
    std::erase_if(calls_, [&](const auto& each) { return each.second.from == number; });
    end_calls([&](const Call& call) { return call.to == number; });
    hosts_[number].server.reset();
    hosts_[number].transport.reset();
  }
  void end_calls(const std::function<bool(const Call&)>& which) {
    std::vector<Call> ended;
    for (auto call = calls_.begin(); call != calls_.end();) {
      const auto next = std::next(call);
      if (which(call->second)) ended.push_back(std::move(calls_.extract(call).mapped()));
      call = next;
    }
    for (Call& call : ended) call.fail({Code::kUnavailable, "the line is broken"});
  }

  const std::uint64_t snapshot_bytes_;
  std::deque<Host> hosts_;
  std::vector<raft::Server> members_;
  std::set<std::pair<std::size_t, std::size_t>> parted_;
  std::map<std::uint64_t, Call> calls_;
  std::uint64_t last_call_ = 0;
};

TEST_CASE("requests come to the leader from any server", "[server][raft]") {
  Group group(1);
  const std::size_t leader = group.await_leader();
  const std::size_t follower = (leader + 1) % 3;
  REQUIRE(group.put(follower, "a", "1").ok());
  CHECK(group.get(follower, "a") == "1");
  CHECK(group.get(follower, "a", Consistency::kConsistent) == "1");
  CHECK(group.world.run_until([&] { return group.get(follower, "a", Consistency::kStale) == "1"; }, 1s));
  model::Read stale;
  stale.consistency = Consistency::kStale;
  const auto here = group.wait_for(group.server(follower).query(model::GetKey{"a"}, stale));
  CHECK(here->meta.known_leader);
  CHECK(here->meta.last_contact < 200ms);
  CHECK(group.wait_for(group.server(leader).query(model::GetKey{"a"}, stale))->meta.last_contact == 0s);

  SECTION("without a majority they wait, and then are told") {
    group.crash(leader);
    group.crash((leader + 2) % 3);
    const Duration began = group.world.now();
    const auto written = group.put(follower, "a", "2");
    CHECK(written.status().message() == "No cluster leader");
    CHECK(group.world.now() - began > 6s);
    CHECK(group.get(follower, "a", Consistency::kStale) == "1");
  }
  SECTION("who waits while there is no leader comes to the next one") {
    group.crash(leader);
    const auto written = group.begin(group.server(follower).apply(KvOperation{.key = "a", .value = "2"}, {}));
    CHECK(group.world.run_until([&] { return written->has_value(); }, 7s));
    CHECK((*written)->ok());
  }
}

TEST_CASE("an archive takes the place of the state on all servers", "[server][raft]") {
  Group group(2);
  const std::size_t leader = group.await_leader();
  REQUIRE(group.put(leader, "a", "old").ok());
  const auto saved = group.wait_for(group.server(leader).save_state({}));
  REQUIRE(group.put(leader, "a", "new").ok());
  const auto restored = group.wait_for(group.server(leader).restore_state({saved->archive}, {}));
  INFO(restored.status().message());
  REQUIRE(restored.ok());
  CHECK(group.get(leader, "a") == "old");
  REQUIRE(group.put((leader + 1) % 3, "b", "later").ok());
  CHECK(group.come_to_agree());
  CHECK(group.get((leader + 1) % 3, "a", Consistency::kStale) == "old");
  for (std::size_t i = 0; i < 3; ++i) group.crash(i);
  for (std::size_t i = 0; i < 3; ++i) group.restart(i);
  (void)group.await_leader();
  CHECK(group.get(0, "a") == "old");
  CHECK(group.get(0, "b") == "later");
  CHECK(group.come_to_agree());
}

TEST_CASE("a slow entry is applied beside the loop, in order, and in one step", "[server][raft]") {
  Group group(3);
  const std::size_t leader = group.await_leader();
  model::TxnCommand bulk;
  for (int i = 0; i < 5000; ++i)
    bulk.operations.emplace_back(KvOperation{.key = "k" + std::to_string(i), .value = std::string(100, 'v')});
  const auto first = Group::begin(group.server(leader).apply(std::move(bulk), {}));
  const auto second = Group::begin(group.server(leader).apply(KvOperation{.key = "k0", .value = "last"}, {}));
  const raft::Node& node = group.log(leader).node();
  const Index index = node.core().last().index - 1;
  REQUIRE(group.world.run_until([&] { return node.core().commit() >= index; }, 1min));
  bool loop_was_free = false;
  const Duration committed = group.world.now();
  REQUIRE(group.world.run_until(
      [&] {
        loop_was_free |= node.applied() < index && group.world.now() > committed;
        return first->has_value();
      },
      1s));
  CHECK(loop_was_free);
  REQUIRE(group.world.run_until([&] { return second->has_value(); }, 1s));
  CHECK((**first)->index == index);
  CHECK(group.get(leader, "k0") == "last");
  CHECK(group.get(leader, "k4999") == std::string(100, 'v'));
  CHECK(group.come_to_agree());
}

TEST_CASE("what was acknowledged stays, whoever falls or loses sight of others", "[server][raft]") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    INFO("seed " << seed);
    std::mt19937_64 random(seed);
    Group group(seed, 3, 4096);
    (void)group.await_leader();
    struct Write {
      std::string key;
      Group::Waiting<model::Outcome> outcome;
    };
    std::vector<Write> writes;
    for (int step = 0; step < 80; ++step) {
      const std::size_t at = random() % 3, next = (at + 1) % 3, third = (at + 2) % 3;
      const std::uint64_t fate = random() % 10;
      if (fate == 0 && group.runs(at) && group.runs(next) && group.runs(third)) group.crash(at);
      if (fate == 1) group.part(at, next);
      if (fate >= 7) {
        group.join(at, next);
        if (!group.runs(at)) group.restart(at);
      }
      for (std::size_t i = 0; i < 3; ++i) {
        if (!group.runs(i)) continue;
        const std::string key = std::to_string(step) + "-" + std::to_string(i);
        writes.push_back(
            {key, Group::begin(group.server(i).apply(KvOperation{.key = key, .value = key}, {}))});
      }
      group.world.run_for(std::chrono::milliseconds(random() % 1500));
    }
    for (std::size_t i = 0; i < 3; ++i) {
      group.join(i, (i + 1) % 3);
      if (!group.runs(i)) group.restart(i);
    }
    (void)group.await_leader();
    REQUIRE(group.put(0, "last", "1").ok());
    std::size_t acknowledged = 0;
    for (const Write& write : writes) {
      if (!write.outcome->has_value() || !(*write.outcome)->ok()) continue;
      ++acknowledged;
      REQUIRE(group.get(1, write.key) == write.key);
    }
    CHECK(acknowledged > writes.size() / 3);
    CHECK(group.come_to_agree());
    for (std::size_t i = 0; i < 3; ++i) CHECK(group.failure(i).empty());
  }
}

}  // namespace
}  // namespace discovery::server
