// A server's read path: consistency modes, forwarding and watches.

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <stop_token>
#include <utility>
#include <variant>

#include "lib/cluster/auth/identity_watch.h"
#include "lib/cluster/server/requests/read_rounds.h"
#include "lib/cluster/server/server.h"
#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/foundation/base/and_then.h"
#include "lib/model/call_origin.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/staleness.h"

namespace discovery::server {
Async<model::Answer> Server::query(model::Query query, model::Read read) {
  if (env_.on_loop()) return query_on_loop(std::move(query), std::move(read));
  return env::on_loop<model::Answer>(
      env_, lifetime_.token(), stopped(),
      [this, query = std::move(query), read = std::move(read)](auto done) mutable {
        query_on_loop(std::move(query), std::move(read)).then(std::move(done));
      });
}

/// How much longer a stale read waits for a first leader. A restarted server normally hears from one within
/// an election; after that callers are better served by another server.
Duration Server::stale_hold() const {
  constexpr int kElectionTimeouts = 4;
  if (options_.raft_log == nullptr || leader_ || !leader_address().empty()) return options_.hold_timeout;
  const Duration grace = kElectionTimeouts * options_.raft_log->node().core().options().election_timeout;
  return std::min(grace, options_.hold_timeout) - (env_.clock().monotonic() - started_);
}

/// Fails if neither this server nor a leader can answer a stale read.
Status Server::check_catching_up() const {
  if (may_answer(Consistency::kStale) || stale_hold() > Duration::zero()) return {};
  return base::failure(Code::kUnavailable, base::Reason::kNoLeader,
                       model::no_leader().message() + ", and this server has not caught up since it started");
}

Async<model::Answer> Server::query_on_loop(model::Query&& query, model::Read&& read) {
  if (stopping_) return stopped();
  const model::Serving serving = model::serving_of(query);
  const bool identifies = std::holds_alternative<model::GetIdentity>(query);
  // Before the token is resolved, since the state may lack it.
  if (read.consistency == Consistency::kStale && !may_answer(Consistency::kStale) && !serving.is_public &&
      !identifies && is_local(read.call.datacenter)) {
    if (Status status = check_catching_up(); !status.ok()) return status;
  }
  // Permissions are read from the state too. A token lookup passes no later barrier, and is not forwarded.
  if (leader_ && access_.options().enabled && read.consistency != Consistency::kStale && !serving.is_public &&
      !may_answer(identifies && autopilot_ ? read.consistency : Consistency::kDefault)) {
    return after_barrier<model::Answer>(
        [this, identifies, query = std::move(query), read = std::move(read)]() mutable {
          if (identifies && !leader_) read.consistency = Consistency::kConsistent;  // asks the successor
          return query_for_caller(std::move(query), std::move(read));
        });
  }
  // Blocking queries stay with the leader, which learns of a commit first.
  const bool suits_follower =
      serving.follower_reads && read.consistency != Consistency::kStale && read.min_index == 0;
  if (!leader_ && read_rounds_ && suits_follower && read_rounds_->leader_serves_read_index() &&
      read_rounds_->available())
    return query_as_follower(std::move(query), std::move(read));
  return query_for_caller(std::move(query), std::move(read));
}

/// The token is resolved after the round, so that a revocation applies as early as at the leader.
Async<model::Answer> Server::query_as_follower(model::Query&& query, model::Read&& read) {
  struct Held {
    model::Query query;
    model::Read read;
    Async<model::Answer>::Callback done{};
  };
  auto held = std::make_unique<Held>(Held{std::move(query), std::move(read)});
  return Async<model::Answer>::pending(
      [this, held = std::move(held)](Async<model::Answer>::Callback done) mutable {
        held->done = std::move(done);
        read_rounds_->await([this, held = std::move(held)](ReadRounds::Outcome outcome) mutable {
          if (outcome == ReadRounds::Outcome::kStopped) return held->done(stopped());
          const bool current = outcome == ReadRounds::Outcome::kCurrent;
          if (current) held->read.consistency = Consistency::kStale;
          Async<model::Answer> answered = query_for_caller(std::move(held->query), std::move(held->read));
          answered.then([this, current, held = std::move(held)](Result<model::Answer> answer) {
            if (current && answer.ok()) mark_current(*answer);
            held->done(std::move(answer));
          });
        });
      });
}

Async<model::Answer> Server::ask_itself(model::Query query, model::Read read) {
  read.consistency = Consistency::kStale;
  const bool blocks = read.min_index != 0;
  if (blocks) read.call.token = access_.server_token();
  return query_here(std::move(query), std::move(read),
                    /*own_state=*/!blocks || contact_ != Contact::kLagging);
}

Async<model::SavedState> Server::save_state(const Call& call, bool stale) {
  if (!is_local(call.datacenter)) return model::no_path();
  if (stale && may_answer(Consistency::kStale)) return archive_state();
  if (Status status = stale ? check_catching_up() : Status(); !status.ok()) return status;
  if (!leader_ && !(read_rounds_ && read_rounds_->leader_serves_read_index()))
    return Status(Code::kNotLeader, model::no_leader().message());
  return base::and_then<model::SavedState>(log_->read_barrier(), [this](Unit) { return archive_state(); });
}

Async<Unit> Server::catch_up(std::stop_token stop) {
  if (stopping_) return stopped();
  if (may_answer(Consistency::kDefault)) return Unit();
  if (!read_rounds_) return log_->read_barrier();
  const Duration due = env_.clock().monotonic() + options_.hold_timeout;
  return route_.ask<Unit>(
      [this, due](model::Backend& /*leader*/) -> Async<Unit> {
        constexpr Duration kMinTimeout = std::chrono::seconds(1);
        if (stopping_) return stopped();
        if (!leader_ && !read_rounds_->leader_serves_read_index())
          return Status(Code::kNotLeader, "the leader has not reported a feature level");
        return options_.raft_log->read_barrier_within(std::max(due - env_.clock().monotonic(), kMinTimeout));
      },
      std::move(stop));
}

model::ServerView Server::view() {
  return {std::bind_front(&Server::ask_itself, this), [this] { return cluster(); }};
}

model::AuthorityPtr Server::authority() const { return state::find_authority(machine_.store().snapshot()); }

Meta Server::current_meta() const {
  Meta meta;
  meta.epoch = epoch_;
  meta.known_leader = !log_->leader_address().empty();
  meta.last_contact = log_->last_contact();
  return meta;
}

void Server::mark_current(model::Answer& answer) const {
  answer.meta.known_leader = true;
  answer.meta.last_contact = {};
  engine_.frozen_health().add_age(answer);
}

Async<model::Answer> Server::query_here(model::Query&& query, model::Read&& read, bool own_state) {
  if (stopping_) return stopped();
  if (!is_local(read.call.datacenter)) return model::no_path();
  const Meta meta = current_meta();
  const auto cluster_answer = [&](model::Names names) -> Async<model::Answer> {
    return model::Answer{meta, std::make_shared<const model::SharedAnswer>(std::move(names))};
  };
  if (std::holds_alternative<model::ListDatacenters>(query)) return cluster_answer({options_.datacenter});
  if (std::holds_alternative<model::GetLeader>(query)) return cluster_answer({log_->leader_address()});
  if (std::holds_alternative<model::ListPeers>(query)) return cluster_answer(log_->peer_addresses());
  // Who asks from this process is this node.
  if (read.near == "_agent") read.near = options_.node.name.str();
  if (auto* prepared = std::get_if<model::ExecutePreparedQuery>(&query); prepared && prepared->agent.empty())
    prepared->agent = options_.node.name.str();
  using Needs = model::Serving::Needs;
  const Needs needs = model::serving_of(query).needs;
  // The leader creates the CA on first use; until a follower has it, even stale reads of it go there.
  const auto lacks_ca = [&] {
    if (needs != Needs::kCa || !options_.connect_enabled) return false;
    const model::AuthorityPtr there = authority();
    return !there || there->active_root() == nullptr;
  };
  if (!leader_ && (!(own_state || may_answer(read.consistency)) || lacks_ca())) {
    const bool waits_to_catch_up = read.consistency == Consistency::kStale && !may_answer(read.consistency);
    return forward(std::move(query), std::move(read),
                   waits_to_catch_up ? stale_hold() : options_.hold_timeout);
  }
  if (contact_ == Contact::kLagging && !own_state)
    return query_while_lagging(std::move(query), std::move(read));
  if (needs != Needs::kNothing && !options_.connect_enabled) return no_mesh();
  if (auto* chain = std::get_if<model::CompileChain>(&query); chain && chain->datacenter.empty())
    chain->datacenter = options_.datacenter;
  if (lacks_ca()) return query_with_authority(std::move(query), std::move(read));
  if (Status wrong = state::check_question(query, machine_.store()); !wrong.ok()) return wrong;
  if (std::holds_alternative<model::ListPeerings>(query) ||
      std::holds_alternative<model::ListTrustBundles>(query))
    return query_peerings(std::move(query), std::move(read));
  return query_state(std::move(query), std::move(read), meta);
}

Async<model::Answer> Server::forward(model::Query query, model::Read read, Duration hold) {
  // A server falls back to its own state if it lags, or cannot confirm a token in time.
  const bool has_fallback =
      contact_ == Contact::kLagging || model::has_origin(read.call, model::CallOrigin::kTokenLookup);
  if (has_fallback && read.call.timeout > Duration::zero()) hold = std::min(hold, read.call.timeout);
  return base::and_then_at_once<model::Answer>(route_.query(std::move(query), std::move(read), hold),
                                               [this](model::Answer answer) {
                                                 answer.meta.epoch = epoch_;
                                                 return answer;
                                               });
}

/// Evaluates a query here, as fresh as its consistency mode requires.
Async<model::Answer> Server::query_state(model::Query&& query, model::Read&& read, const Meta& meta) {
  if (read.consistency == Consistency::kStale || may_answer(read.consistency))
    return engine_.query(std::move(query), std::move(read), meta);
  Async<Unit> barrier = log_->read_barrier();
  if (!barrier.ready()) return query_behind(std::move(barrier), std::move(query), std::move(read));
  Status passed;
  barrier.then([&](const Result<Unit>& result) { passed = result.status(); });
  if (!passed.ok()) return passed;
  return engine_.query(std::move(query), std::move(read), meta);
}

/// Leadership may be lost while a consistent query blocks, so it is repeated without blocking when it wakes.
Async<model::Answer> Server::evaluate_confirmed(model::Query query, model::Read read) {
  if (read.consistency != Consistency::kConsistent || read.min_index == 0)
    return engine_.query(std::move(query), std::move(read), current_meta());
  Async<model::Answer> blocked = engine_.query(query, read, current_meta());
  if (blocked.ready()) return blocked;
  read.min_index = 0;
  return base::and_then<model::Answer>(
      std::move(blocked),
      [this, query = std::move(query), read = std::move(read)](const model::Answer&) mutable {
        return query_here(std::move(query), std::move(read));
      });
}

/// Asks once the barrier is passed.
Async<model::Answer> Server::query_behind(Async<Unit> barrier, model::Query query, model::Read read) {
  struct Held {
    Async<Unit> barrier;
    model::Query query;
    model::Read read;
  };
  auto held = std::make_unique<Held>(Held{std::move(barrier), std::move(query), std::move(read)});
  return Async<model::Answer>::pending([this, held = std::move(held)](auto done) mutable {
    Async<Unit> waits = std::move(held->barrier);
    waits.then([this, held = std::move(held), done = std::move(done)](const Result<Unit>& passed) mutable {
      if (deposed(passed.status()))
        return query_here(std::move(held->query), std::move(held->read)).then(std::move(done));
      if (!passed.ok()) return done(passed.status());
      evaluate_confirmed(std::move(held->query), std::move(held->read)).then(std::move(done));
    });
  });
}

/// Asks once there is whom the mesh trusts.
Async<model::Answer> Server::query_with_authority(model::Query query, model::Read read) {
  struct Held {
    model::Query query;
    model::Read read;
  };
  auto held = std::make_unique<Held>(Held{std::move(query), std::move(read)});
  return Async<model::Answer>::pending([this, held = std::move(held)](auto done) mutable {
    if (!leader_) return done(model::no_leader());
    leader_->authority().await([this, held = std::move(held), done = std::move(done)](Status made) mutable {
      if (!made.ok()) return done(std::move(made));
      query_state(std::move(held->query), std::move(held->read), current_meta()).then(std::move(done));
    });
  });
}

/// A watch is a blocking query that is asked again with each answer's index.
class Server::Watch final : public model::WatchHandle {
 public:
  Watch(Server& server, model::Query query, model::Read read, model::Sink& sink)
      : state_(std::make_shared<State>(server, std::move(query), std::move(read), sink)) {
    server.env_.post([state = state_] { ask(state); });
  }
  ~Watch() override {
    {
      const std::lock_guard lock(
          state_->mutex);  // waits for a running call, unless that is what ends the watch
      state_->sink = nullptr;
      state_->stop.request_stop();
    }
    env::Env& env = state_->env;
    env.post([state = std::move(state_)] {});  // its timer belongs to the loop
  }

 private:
  static constexpr Duration kRetry = std::chrono::seconds(1);
  static constexpr Duration kEarlyEndPause = std::chrono::milliseconds(100);

  struct State {
    State(Server& owner, model::Query question, model::Read how, model::Sink& watcher)
        : server(owner), query(std::move(question)), read(std::move(how)), sink(&watcher) {
      read.call.stop = stop.get_token();
      read.min_index = 0;
      const query::Limits& limits = server.options_.query_limits;
      read.wait = longest_wait =
          std::min(read.wait > Duration::zero() ? read.wait : limits.default_wait, limits.max_wait);
    }
    Server& server;
    env::Env& env = server.env_;
    const base::Lifetime::Token life = server.lifetime_.token();
    model::Query query;
    model::Read read;
    model::Sink* sink;
    Duration longest_wait{};
    Duration asked_at{};
    std::uint64_t asked_in = 0;  ///< the server's epoch at that time
    std::uint64_t falls = 0;     ///< of the index, by restores that this server had not loaded yet
    Index index = 0;             ///< of the latest answer
    std::uint64_t epoch = 0;     ///< likewise
    std::stop_token revoked;     ///< likewise
    bool is_outdated = false;    ///< likewise
    std::stop_source stop;
    std::recursive_mutex mutex;
    std::unique_ptr<env::Timer> pause;
  };

  static void ask(const std::shared_ptr<State>& state) {
    if (state->stop.stop_requested() || state->life.expired()) return;
    const std::uint64_t epoch = state->server.epoch_;
    const bool restored = std::exchange(state->asked_in, epoch) != epoch && state->epoch != epoch;
    if (state->revoked.stop_requested() || restored) state->read.min_index = 0;
    state->asked_at = state->env.clock().monotonic();
    state->server.query_for_caller(model::Query(state->query), model::Read(state->read))
        .then([state](Result<model::Answer> answer) { show(state, std::move(answer)); });
  }

  static bool has_moved(const State& state, const Meta& meta) {
    return std::max<Index>(meta.index, 1) != state.read.min_index || meta.epoch != state.epoch ||
           state.revoked.stop_requested() || model::is_outdated(meta) != state.is_outdated;
  }

  static void show(const std::shared_ptr<State>& state, Result<model::Answer> answer) {
    if (Status status = answer.ok() ? model::check_current(*answer, state->index) : Status(); !status.ok())
      answer = std::move(status);
    const bool moved = answer.ok() && has_moved(*state, answer->meta);
    // After a restore at the leader, the same index may stand for other rows.
    const bool ended_early =
        !moved && state->env.clock().monotonic() - state->asked_at < state->read.wait / 2;
    {
      const std::lock_guard lock(state->mutex);
      if (state->sink == nullptr) return;
      if (!answer.ok()) {
        state->read.min_index = 0;  // recovery is reported even if nothing has changed
        state->sink->on_error(answer.status());
      } else if (moved || (ended_early && answer->meta.index != 0)) {
        const Index index = std::max<Index>(answer->meta.index, 1);
        if (index < state->index && answer->meta.epoch == state->epoch) ++state->falls;
        state->revoked = answer->revoked;
        state->is_outdated = model::is_outdated(answer->meta);
        state->read.wait = model::wait_after(answer->meta, state->longest_wait);
        state->epoch = answer->meta.epoch;
        state->read.min_index = state->index = index;
        answer->meta.epoch += state->falls;
        state->sink->on_answer(*answer);
      }
    }
    const Duration pause =
        !answer.ok() ? kRetry : std::max(state->read.pace, ended_early ? kEarlyEndPause : Duration::zero());
    if (pause <= Duration::zero()) return state->env.post([state] { ask(state); });
    if (!state->pause) state->pause = state->env.make_timer();
    state->pause->start(pause, [weak = std::weak_ptr(state)] {
      if (const auto again = weak.lock()) ask(again);
    });
  }

  std::shared_ptr<State> state_;
};

std::unique_ptr<model::WatchHandle> Server::watch(model::Query query, model::Read read, model::Sink& sink) {
  if (std::holds_alternative<model::GetIdentity>(query)) {
    return auth::IdentityWatch::for_sink(
        env_, [this, token = std::move(read.call.token)] { return identify(token); }, sink);
  }
  return std::make_unique<Watch>(*this, std::move(query), std::move(read), sink);
}

}  // namespace discovery::server
