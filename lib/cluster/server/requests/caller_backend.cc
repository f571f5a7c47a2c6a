#include "lib/cluster/server/requests/caller_backend.h"

#include <utility>

#include "lib/model/command_rules.h"
#include "lib/model/permission_watch.h"

namespace discovery::server {
namespace {

/// Looks the token up, and continues with `next(share)`.
template <class T, class Next>
Async<T> with_share(model::Backend& backend, const std::string& token, Next next) {
  model::Read read;
  read.call.token = token;
  auto held = std::make_unique<std::pair<Async<model::Answer>, Next>>(
      backend.query(model::GetIdentity{}, std::move(read)), std::move(next));
  return Async<T>::pending([held = std::move(held)](typename Async<T>::Callback done) mutable {
    Async<model::Answer> lookup = std::move(held->first);
    lookup.then([held = std::move(held), done = std::move(done)](const Result<model::Answer>& who) mutable {
      if (who.status().code() == Code::kCancelled) return done(who.status());
      held->second(who.ok() ? acl::share_for(model::identity_in(*who)) : acl::Share::kOpenHalf)
          .then(std::move(done));
    });
  });
}

Async<model::Outcome> tracked_write(Gate* gate, Async<model::Outcome> outcome) {
  return gate == nullptr ? std::move(outcome) : gate->track(std::move(outcome));
}

Async<model::Answer> gated_read(Gate* gate, Async<model::Answer> answer) {
  if (gate == nullptr || answer.ready()) return answer;
  if (Status status = gate->admit(); !status.ok()) return status;  // a pending operation has not started yet
  return gate->track(std::move(answer));
}

}  // namespace

using model::LoadControl;

Async<model::Outcome> CallerBackend::apply(model::Command command, Call call) {
  const LoadControl control = model::load_control_of(command);
  const bool sheds = limits_.admission != nullptr && control == LoadControl::kShed;
  Gate* const gate = sheds ? limits_.admission->write_gate(call) : nullptr;
  if (gate != nullptr) {
    if (Status status = gate->admit(); !status.ok()) return status;
  }
  if (limits_.limiter == nullptr || control == LoadControl::kNone || limits_.limiter->try_write())
    return tracked_write(gate, backend_.apply(std::move(command), std::move(call)));
  return with_share<model::Outcome>(
      backend_, call.token,
      [this, gate, command = std::move(command), call](acl::Share share) mutable -> Async<model::Outcome> {
        if (Status status = limits_.limiter->admit_write(share); !status.ok()) return status;
        return tracked_write(gate, backend_.apply(std::move(command), std::move(call)));
      });
}

Async<model::Answer> CallerBackend::query(model::Query query, model::Read read) {
  const LoadControl control = model::serving_of(query).load;
  const bool sheds = limits_.admission != nullptr && control == LoadControl::kShed;
  Gate* const gate = sheds ? limits_.admission->read_gate(read) : nullptr;
  if (limits_.limiter == nullptr || control == LoadControl::kNone || limits_.limiter->try_read())
    return gated_read(gate, backend_.query(std::move(query), std::move(read)));
  return with_share<model::Answer>(
      backend_, read.call.token,
      [this, gate, query = std::move(query), read](acl::Share share) mutable -> Async<model::Answer> {
        if (Status status = limits_.limiter->admit_read(share); !status.ok()) return status;
        return gated_read(gate, backend_.query(std::move(query), std::move(read)));
      });
}

Async<model::SessionPtr> CallerBackend::renew_session(std::string id, Call call) {
  if (limits_.limiter == nullptr || limits_.limiter->try_write())
    return backend_.renew_session(std::move(id), std::move(call));
  return with_share<model::SessionPtr>(
      backend_, call.token, [this, id = std::move(id), call](acl::Share share) -> Async<model::SessionPtr> {
        if (Status status = limits_.limiter->admit_write(share); !status.ok()) return status;
        return backend_.renew_session(id, call);
      });
}

std::unique_ptr<model::WatchHandle> CallerBackend::watch(model::Query query, model::Read read,
                                                         model::Sink& sink) {
  return backend_.watch(std::move(query), std::move(read), sink);
}

}  // namespace discovery::server
