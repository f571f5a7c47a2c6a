#include "lib/cluster/client/datacenters.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/gossip/consul_pool.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/errors.h"
#include "lib/model/staleness.h"

namespace discovery::client {
namespace {

constexpr const char* kOutOfReach = "Remote DC has no server currently reachable";

Status server_stops() { return {Code::kCancelled, "the server is stopping"}; }

/// An answer of whose end nobody will hear.
model::Answer fleeting(const Meta& meta, model::Value value) {
  model::Answer answer{meta, std::make_shared<const model::SharedAnswer>(std::move(value))};
  answer.shared->supersede();
  return answer;
}

using FailoverTargets = std::vector<model::QueryFailoverTarget>;

/// Where to look: the nearest datacenters, then the named peers and known datacenters.
FailoverTargets failover_order(const model::QueryFailoverOptions& wanted, std::vector<std::string> others) {
  const std::vector<std::string> nearest(
      others.begin(), others.begin() + std::clamp<std::int64_t>(wanted.nearest_n, 0, std::ssize(others)));
  FailoverTargets order;
  const auto add = [&](const std::string& name) {
    if (std::erase(others, name) > 0) order.push_back({.datacenter = name});
  };
  std::for_each(nearest.begin(), nearest.end(), add);
  if (wanted.datacenters) std::for_each(wanted.datacenters->begin(), wanted.datacenters->end(), add);
  if (!wanted.targets) return order;
  for (const model::QueryFailoverTarget& target : *wanted.targets) {
    add(target.datacenter);
    if (target.datacenter.empty() && !target.peer.empty()) order.push_back(target);
  }
  return order;
}

}  // namespace

struct Datacenters::Failover {
  model::ExecutePreparedQuery query;
  model::Read read;
  FailoverTargets order;
  Meta meta;
  model::QueryExecution found;
  /// The local query without its failover, which returns protected instances; null once it was asked.
  model::PreparedQueryPtr last_resort{};
  std::size_t asked = 0;
  Async<model::Answer>::Callback done{};
};

Datacenters::Datacenters(env::Env& env, model::Backend& here, Options options)
    : env_(env),
      here_(here),
      options_(std::move(options)),
      watches_(env, [this](model::Query asked, model::Read read, Async<model::Answer>::Callback done) {
        query(std::move(asked), std::move(read)).then(std::move(done));
      }) {}

void Datacenters::end() {
  lifetime_.end();
  others_.clear();
}

void Datacenters::on_member(const gossip::Member& member) {
  const auto server = gossip::read_server(member);
  if (!server || is_here(server->datacenter)) return;
  if (others_.size() >= kMostDatacenters && !others_.contains(server->datacenter)) return;
  rpc::Client::Options options{
      .datacenter = server->datacenter, .dial = options_.dial(server->datacenter), .nobody = kOutOfReach};
  others_.try_emplace(server->datacenter, env_, std::move(options)).first->second.on_member(member);
}

Result<rpc::Client*> Datacenters::route(const std::string& datacenter) {
  const auto found = others_.find(datacenter);
  if (found != others_.end() && found->second.alive() > 0) return &found->second.rpc();
  return options_.exists(datacenter) ? Status(Code::kUnavailable, kOutOfReach) : model::no_path();
}

template <class T, class Ask>
Async<T> Datacenters::elsewhere(std::string datacenter, Ask ask) {
  return env::on_loop<T>(env_, lifetime_.token(), server_stops(),
                         [this, datacenter = std::move(datacenter), ask = std::move(ask)](auto done) mutable {
                           const Result<rpc::Client*> there = route(datacenter);
                           there.ok() ? ask(**there).then(std::move(done)) : done(there.status());
                         });
}

Async<model::Outcome> Datacenters::apply(model::Command command, Call call) {
  if (std::string own = model::datacenter_of(command); !is_here(own)) call.datacenter = std::move(own);
  if (is_here(call.datacenter)) return here_.apply(std::move(command), std::move(call));
  return elsewhere<model::Outcome>(call.datacenter, [command = std::move(command), call](rpc::Client& there) {
    return there.apply(command, call);
  });
}

Async<model::SessionPtr> Datacenters::renew_session(std::string id, Call call) {
  if (is_here(call.datacenter)) return here_.renew_session(std::move(id), std::move(call));
  return elsewhere<model::SessionPtr>(
      call.datacenter, [id, call](rpc::Client& there) { return there.renew_session(id, call); });
}

std::unique_ptr<model::WatchHandle> Datacenters::watch(model::Query query, model::Read read,
                                                       model::Sink& sink) {
  if (is_here(read.call.datacenter)) return here_.watch(std::move(query), std::move(read), sink);
  return watches_.watch(std::move(query), std::move(read), sink);
}

Async<model::Answer> Datacenters::query(model::Query query, model::Read read) {
  if (std::holds_alternative<model::ListDatacenters>(query)) {
    return env::on_loop<model::Answer>(env_, lifetime_.token(), server_stops(), [this](auto done) {
      done(fleeting({.epoch = 1, .known_leader = true}, options_.nearest()));
    });
  }
  if (!is_here(read.call.datacenter)) {
    read.near.clear();  // nobody there knows where a node of ours is
    return elsewhere<model::Answer>(
        read.call.datacenter,
        [query = std::move(query), read](rpc::Client& there) { return there.query(query, read); });
  }
  const auto* const prepared = std::get_if<model::ExecutePreparedQuery>(&query);
  if (prepared == nullptr) return here_.query(std::move(query), std::move(read));
  return base::and_then<model::Answer>(
      here_.query(query, read),
      [this, life = lifetime_.token(), asked = *prepared, read](model::Answer answer) {
        return life.expired() ? server_stops() : fail_over(asked, read, std::move(answer));
      });
}

Async<model::Answer> Datacenters::fail_over(model::ExecutePreparedQuery query, model::Read read,
                                            model::Answer answer) {
  const auto& executions = std::get<model::QueryExecutions>(answer.value());
  if (executions.empty() || !executions.front()->executed) return answer;
  const model::QueryExecution& found = *executions.front();
  // The state has tried the peers, but a datacenter may come before them.
  if (!found.nodes.empty() && found.failovers == 0) return answer;
  std::vector<std::string> others = options_.nearest();
  std::erase(others, options_.own);
  FailoverTargets order = failover_order(found.executed->service.failover, others);
  // Also where there is nobody to ask it is not for keeping: there may be soon.
  if (order.empty() && answer.shared->filtered()) return answer;
  query.given = found.executed;
  read.min_index = 0;
  read.call.timeout = kFailoverPatience;
  auto failover = std::make_shared<Failover>(
      Failover{std::move(query), std::move(read), std::move(order), answer.meta, found});
  if (const auto& options = found.executed->service.failover;
      options.nearest_n > 0 || options.datacenters || options.targets) {
    auto local = std::make_shared<model::PreparedQuery>(*found.executed);
    local->service.failover = {};
    failover->last_resort = std::move(local);
  }
  failover->found.nodes.clear();
  failover->found.ties.clear();
  return Async<model::Answer>::pending([this, failover](Async<model::Answer>::Callback done) {
    failover->done = std::move(done);
    ask_next(failover);
  });
}

void Datacenters::ask_next(const std::shared_ptr<Failover>& failover) {
  model::QueryExecution& found = failover->found;
  const bool exhausted = failover->asked == failover->order.size();
  if (found.nodes.empty() && exhausted && failover->last_resort) {
    failover->query.given = std::exchange(failover->last_resort, nullptr);
    failover->read.call.datacenter = options_.own;
    return query(failover->query, failover->read).then([this, failover](const Result<model::Answer>& answer) {
      if (answer.status().code() == Code::kCancelled) return failover->done(answer);
      const auto local = answer.ok() ? std::get<model::QueryExecutions>(answer->value()).front() : nullptr;
      if (local && !local->nodes.empty()) failover->found = *local;
      ask_next(failover);
    });
  }
  if (!found.nodes.empty() || exhausted) {
    found.failovers = static_cast<std::int64_t>(failover->asked);
    found.by_client = false;
    return failover->done(
        fleeting(failover->meta,
                 model::QueryExecutions{std::make_shared<const model::QueryExecution>(std::move(found))}));
  }
  const model::QueryFailoverTarget& target = failover->order[failover->asked++];
  auto given = std::make_shared<model::PreparedQuery>(*failover->query.given);
  given->service.peer = target.peer;
  failover->query.given = std::move(given);
  failover->read.call.datacenter = target.peer.empty() ? target.datacenter : options_.own;
  query(failover->query, failover->read).then([this, failover](const Result<model::Answer>& answer) {
    if (answer.status().code() == Code::kCancelled) return failover->done(answer);
    if (answer.ok() && model::is_outdated(answer->meta))
      failover->meta.last_contact = std::max(failover->meta.last_contact, answer->meta.last_contact);
    if (answer.ok()) failover->found = *std::get<model::QueryExecutions>(answer->value()).front();
    ask_next(failover);
  });
}

}  // namespace discovery::client
