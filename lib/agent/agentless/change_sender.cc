#include "lib/agent/agentless/change_sender.h"

#include <chrono>
#include <iterator>
#include <string>
#include <utility>

#include "lib/agent/agentless/write_order.h"
#include "lib/foundation/base/deadline.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/errors.h"

namespace discovery::agentless {
namespace {

using ChangeVerb = model::AgentlessChange::Verb;

/// Limits the rate of ticket requests.
constexpr Duration kGatherDelay = std::chrono::milliseconds(1);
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

ChangeSender::ChangeSender(env::Env& env, server::Server& server, model::Backend& backend)
    : env_(env), server_(server), backend_(backend) {}

void ChangeSender::send(model::AgentlessChange change, model::WaitingCall call, Done done) {
  if (lifetime_.token().expired()) return done(base::agent_stopped());
  const Duration deadline =
      call.timeout > Duration::zero() ? base::deadline_after(now(), call.timeout) : Duration::max();
  enqueue({std::move(change), std::move(call), std::move(done), deadline, now()});
}

void ChangeSender::stop() {
  lifetime_.end();
  for (Batch& batch : std::exchange(batches_, {})) {
    for (Pending& pending : batch.changes) pending.end(base::agent_stopped());
  }
  for (Pending& pending : std::exchange(confirming_, {})) pending.end(base::agent_stopped());
}

void ChangeSender::enqueue(Pending pending) {
  if (!std::exchange(is_gathering_, true)) {
    batches_.push_back({env_.make_timer()});
    batches_.back().timer->start(kGatherDelay,
                                 [this, batch = std::prev(batches_.end())] { request_ticket(batch); });
  }
  pending.attempt_began = now();
  batches_.back().changes.push_back(std::move(pending));
}

void ChangeSender::request_ticket(Batches::iterator batch) {
  is_gathering_ = false;
  server_.apply(command_of({ChangeVerb::kTicket}), {.token = server_.access().server_token()})
      .then(lifetime_.guard([this, batch](const Result<model::Outcome>& reply) { on_ticket(batch, reply); }));
}

void ChangeSender::on_ticket(Batches::iterator batch, const Result<model::Outcome>& reply) {
  model::WriteTicket ticket;
  const Status status = reply.ok() ? codec::from_msgpack(reply->id.view(), ticket) : reply.status();
  std::vector<Pending> changes = std::move(batch->changes);
  batches_.erase(batch);
  const base::Lifetime::Token life = lifetime_.token();
  for (Pending& pending : changes) {
    if (life.expired()) {
      pending.end(base::agent_stopped());
    } else if (status.ok()) {
      pending.change.ticket = ticket;
      confirm_caller(std::move(pending));
    } else if (status.code() == Code::kUnknownOutcome &&
               pending.broken_connections++ < kMaxBrokenConnections) {
      enqueue(std::move(pending));
    } else {
      pending.end(status);
    }
  }
}

void ChangeSender::confirm_caller(Pending pending) {
  const auto confirm = pending.call.confirm_caller;  // a copy, because the reply may come at once
  if (!confirm) return forward(std::move(pending), true);
  const auto place = confirming_.insert(confirming_.end(), std::move(pending));
  confirm(lifetime_.guard([this, place](bool is_waiting) {
    Pending confirmed = std::move(*place);
    confirming_.erase(place);
    forward(std::move(confirmed), is_waiting);
  }));
}

void ChangeSender::forward(Pending pending, bool is_caller_waiting) {
  // Not kCancelled, so that a client that has only closed its sending side gets this response.
  if (!is_caller_waiting || pending.call.stop.stop_requested()) {
    return pending.end(
        {Code::kUnavailable,
         "the caller stopped waiting or pipelined too many requests, so the write was dropped"});
  }
  if (now() >= pending.deadline) return pending.end({Code::kDeadlineExceeded, "the write timed out unsent"});
  Call call = static_cast<const Call&>(pending.call);
  call.stop = {};  // the ticket protects it from here on
  Async<model::Outcome> applied = backend_.apply(command_of(pending.change), std::move(call));
  applied.then([this, life = lifetime_.token(),
                pending = std::move(pending)](const Result<model::Outcome>& reply) mutable {
    if (!life.expired()) return on_reply(std::move(pending), reply);
    pending.end(reply.ok() && reply->id == kTicketRefused ? base::agent_stopped() : reply.status());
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
