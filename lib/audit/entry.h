#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/audit/event.h"
#include "lib/audit/log.h"
#include "lib/model/backend.h"

namespace discovery::audit {

/// Where a request comes from. The views are copied when an Entry is made, except `interface`, a literal.
struct Origin {
  Log* log = nullptr;          ///< null: nothing is recorded
  std::string_view interface;  ///< "http", "rpc", "grpc" or "cpp"
  std::string_view source{};   ///< the caller's IP address
  std::string_view request{};  ///< the route or method
};

/// One request on its way into the audit log. It is recorded once, at the first finish(): always if it was
/// described and is not routine, and otherwise only if it was refused. A described request that never
/// finishes has the result "unknown". Threads: one at a time. Blocks: never.
class Entry {
 public:
  /// REQUIRES: `origin.log` is not null. Without a token, the line has no accessor.
  Entry(const Origin& origin, std::optional<std::string> token, std::string datacenter = {});
  ~Entry();
  Entry(const Entry&) = delete;
  Entry& operator=(const Entry&) = delete;

  /// Call it before the request runs.
  void describe(model::Activity activity);
  /// What is known of the request. A read that was not described may be given a target.
  model::Activity& activity() { return event_.activity; }
  /// A new entry with the same origin and token, for one of several things that a request does.
  std::shared_ptr<Entry> sibling(model::Activity activity) const;
  /// Marks it as something that the agent does without a caller, such as a reload after a signal.
  void disown();
  /// Names the identity in a PEM certificate that the request has issued.
  void note_certificate(const std::string& certificate);
  bool finished() const { return finished_; }

  void finish(const Status& status);
  void finish(const Result<model::Outcome>& outcome);
  void finish(const Result<model::Answer>& answer);
  template <class T>
  void finish(const Result<T>& result) {
    finish(result.status());
  }
  /// `error` is a code, never a message.
  void finish_as(std::string_view result, std::string error);
  /// `message` is searched for the lacking permission, and is not recorded.
  void refuse(std::string_view message, std::string error);

 private:
  void identify();
  bool refuse_transaction(const model::SharedAnswer* details);

  const std::shared_ptr<Log> log_;
  std::optional<std::string> token_;
  std::shared_ptr<Log::Caller> caller_;
  Event event_;
  bool finished_ = false;
};

/// A described entry; null if `origin` has no log.
std::shared_ptr<Entry> begin(const Origin& origin, const Call& call, model::Activity activity);

/// The same operation, whose result finishes `entry` unless that is null.
template <class T>
Async<T> recorded(std::shared_ptr<Entry> entry, Async<T> operation) {
  if (!entry) return operation;
  if (operation.ready()) {
    std::optional<Result<T>> result;
    operation.then([&result](Result<T> ready) { result = std::move(ready); });
    entry->finish(*result);
    return *std::move(result);
  }
  return Async<T>::pending([entry = std::move(entry),
                            begun = std::make_unique<Async<T>>(std::move(operation))](auto done) mutable {
    begun->then([entry = std::move(entry), done = std::move(done)](Result<T> result) mutable {
      entry->finish(result);
      done(std::move(result));
    });
  });
}

/// Runs `start()` as `activity`, and records its result. `start` may consume `call`.
template <class Start>
auto perform(const Origin& origin, const Call& call, model::Activity activity, Start start) {
  std::shared_ptr<Entry> entry = begin(origin, call, std::move(activity));
  return recorded(std::move(entry), start());
}

}  // namespace discovery::audit
