#include "lib/agent/agentless/change_sender.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <utility>

#include "lib/agent/agentless/write_order.h"
#include "lib/foundation/base/deadline.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/errors.h"

namespace discovery::agentless {
namespace {

using ChangeVerb = model::AgentlessChange::Verb;

/// Limits the rate of ticket requests.
constexpr Duration kGatherDelay = std::chrono::milliseconds(1);
/// A slow attempt may mean that this process was paused, and has a backlog of socket events. It gets this
/// fraction of the attempt's time to read them.
constexpr int kBacklogFraction = 8;
constexpr Duration kMaxBacklogDelay = std::chrono::milliseconds(250);
constexpr int kMaxRefusals = 32;
constexpr int kMaxBrokenConnections = 2;

model::Command command_of(model::AgentlessChange change) {
  return model::AgentlessCommand{std::make_shared<const model::AgentlessChange>(std::move(change))};
}

}  // namespace

void ChangeSender::Pending::end(const Status& status) {
  if (status.ok()) return done(Unit());
  if (!unknown.ok()) return done(unknown);
  // Clients match an agent's messages, which must not depend on the server that they reach.
  std::string text = status.message();
  while (status.code() != Code::kUnknownOutcome && text.starts_with(model::kRelayedFailure))
    text.erase(0, model::kRelayedFailure.size());
  done(base::reworded(status, std::move(text)));
}

ChangeSender::ChangeSender(env::Env& env, server::Server& server, model::Backend& backend, env::Loops& loops)
    : env_(env), server_(server), backend_(backend), loops_(loops) {}

void ChangeSender::send(model::AgentlessChange change, Call call, Done done) {
  if (lifetime_.token().expired()) return done(model::agent_stopped());
  const Duration deadline =
      call.timeout > Duration::zero() ? base::deadline_after(now(), call.timeout) : Duration::max();
  enqueue({std::move(change), std::move(call), std::move(done), deadline, now()});
}

void ChangeSender::stop() {
  lifetime_.end();
  for (Batch& batch : std::exchange(batches_, {})) {
    for (Pending& pending : batch.changes) pending.end(model::agent_stopped());
  }
}

void ChangeSender::enqueue(Pending pending) {
  if (!std::exchange(is_gathering_, true)) {
    batches_.push_back({env_.make_timer()});
    batches_.back().timer->start(kGatherDelay,
                                 [this, batch = std::prev(batches_.end())] { request_ticket(batch); });
  }
  Batch& batch = batches_.back();
  batch.began = std::min(batch.began, std::exchange(pending.attempt_began, now()));
  batch.changes.push_back(std::move(pending));
}

void ChangeSender::request_ticket(Batches::iterator batch) {
  is_gathering_ = false;
  server_.apply(command_of({ChangeVerb::kTicket}), {.token = server_.access().server_token()})
      .then(lifetime_.guard([this, batch](const Result<model::Outcome>& reply) { on_ticket(batch, reply); }));
}

void ChangeSender::on_ticket(Batches::iterator batch, const Result<model::Outcome>& reply) {
  model::WriteTicket ticket;
  const Status status = reply.ok() ? codec::from_msgpack(reply->id.view(), ticket) : reply.status();
  if (!status.ok()) {
    const base::Lifetime::Token life = lifetime_.token();
    for (Pending& pending : take(batch)) {
      const bool retries = !life.expired() && status.code() == Code::kUnknownOutcome &&
                           pending.broken_connections++ < kMaxBrokenConnections;
      retries ? enqueue(std::move(pending)) : pending.end(status);
    }
    return;
  }
  const auto forward_all = [this, batch, ticket] {
    const base::Lifetime::Token life = lifetime_.token();
    for (Pending& pending : take(batch))
      life.expired() ? pending.end(model::agent_stopped()) : forward(std::move(pending), ticket);
  };
  batch->timer->start(std::min((now() - batch->began) / kBacklogFraction, kMaxBacklogDelay),
                      [this, forward_all] { loops_.after_pending_input(lifetime_.guard(forward_all)); });
}

std::vector<ChangeSender::Pending> ChangeSender::take(Batches::iterator batch) {
  std::vector<Pending> changes = std::move(batch->changes);
  batches_.erase(batch);
  return changes;
}

void ChangeSender::forward(Pending pending, const model::WriteTicket& ticket) {
  // Not kCancelled, so that a client that has only closed its sending side gets this response.
  if (pending.call.stop.stop_requested()) {
    return pending.end({Code::kUnavailable,
                        "the caller stopped waiting or pipelined another request, so the write was dropped"});
  }
  if (now() >= pending.deadline) return pending.end({Code::kDeadlineExceeded, "the write timed out unsent"});
  pending.change.ticket = ticket;
  Call call = pending.call;
  call.stop = {};  // the ticket protects it from here on
  Async<model::Outcome> applied = backend_.apply(command_of(pending.change), std::move(call));
  applied.then([this, life = lifetime_.token(),
                pending = std::move(pending)](const Result<model::Outcome>& reply) mutable {
    if (!life.expired()) return on_reply(std::move(pending), reply);
    pending.end(reply.ok() && reply->id == kTicketRefused ? model::agent_stopped() : reply.status());
  });
}

void ChangeSender::on_reply(Pending pending, const Result<model::Outcome>& reply) {
  if (reply.ok() && reply->id == kTicketRefused) {
    if (++pending.refusals < kMaxRefusals) return enqueue(std::move(pending));
    return pending.end({Code::kResourceExhausted, "too many concurrent writes to this instance"});
  }
  const bool repeats = reply.status().code() == Code::kUnknownOutcome &&
                       pending.change.verb == ChangeVerb::kUpdateCheck &&
                       now() - pending.attempt_began < WriteOrder::kTicketLifetime &&
                       pending.broken_connections++ < kMaxBrokenConnections;
  if (!repeats) return pending.end(reply.status());
  pending.unknown = reply.status();
  enqueue(std::move(pending));
}

}  // namespace discovery::agentless
