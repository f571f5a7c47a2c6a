#pragma once

/// \file
/// Queries and their results, between the public types and the model's.

#include <memory>
#include <utility>

#include "lib/sdk/api/agent_core.h"

namespace discovery::api {

/// A public read as the model has it.
inline model::Read to_model(Read read) {
  model::Read result;
  result.consistency = read.consistency;
  result.filter = std::move(read.filter);
  result.call = std::move(read.call);
  return result;
}

/// The metadata of a result, as the host sees it.
inline Meta meta_of(const model::Answer& answer) {
  Meta meta = answer.meta;
  meta.filtered_by_acls = meta.filtered_by_acls || answer.shared->filtered();
  return meta;
}

/// A result whose server reports it as outdated is not live.
void set_liveness(Meta& meta, Clock& clock);

/// Sends a query to the backend, with saved views as a fallback where `read` accepts that. Threads: the
/// loop's.
void start_read(AgentCore& core, model::Query query, model::Read read, Async<model::Answer>::Callback done);

/// Runs a query once. `convert` turns the model::Answer into a Result<T>, on the loop. Threads: any.
template <class T, class Convert>
Async<T> read_once(AgentCore& core, model::Query query, model::Read read, Convert convert) {
  const Call call = read.call;
  // An outage fills the queue, and must not keep a lookup from its saved view.
  const bool may_queue = !read.accept_last_known || read.consistency == Consistency::kConsistent;
  auto work = [&core, query = std::make_unique<model::Query>(std::move(query)), read = std::move(read),
               convert](const AgentCore::Parts& parts, Completion<T> done) mutable {
    read.call.stop = done.stop_token();
    read.call.timeout -= done.waited();
    start_read(
        core, std::move(*query), std::move(read),
        [convert, &clock = parts.env->clock(), done = std::move(done)](Result<model::Answer> answer) mutable {
          if (answer.ok()) set_liveness(answer->meta, clock);
          answer.ok() ? done(convert(*answer)) : done(answer.status());
        });
  };
  return core.ask<T>(call, CallKind::kRead, std::move(work), CallBudget::kOverhead, may_queue);
}

/// The same as a view. `convert` turns the model::Value into a shared_ptr<const T>.
template <class T, class Convert>
Async<View<T>> read_view(AgentCore& core, model::Query query, model::Read read, Convert convert) {
  return read_once<View<T>>(core, std::move(query), std::move(read), [convert](const model::Answer& answer) {
    return View<T>{meta_of(answer), convert(answer.value())};
  });
}

}  // namespace discovery::api
