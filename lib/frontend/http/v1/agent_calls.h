#pragma once

/// \file
/// What the agent's endpoints have in common.

#include <memory>
#include <utility>

#include <discovery/async.h>

#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/write.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::http::v1 {

/// The agent finds wrong what the request says.
inline constexpr FailureStatus kBadRequest{.invalid_argument = 400};

inline void send_outcome(Reply reply, const Status& status, const FailureStatus& statuses) {
  if (status.code() == Code::kConflict) return std::move(reply).text(409, status.message());
  if (!status.ok()) return std::move(reply).fail(status, statuses);
  std::move(reply).empty();
}

/// Answers without a body once the agent has done it.
inline void finish(Reply reply, Async<Unit> done, const FailureStatus& statuses = {}) {
  std::move(done).then([reply = std::move(reply), statuses](const Result<Unit>& result) mutable {
    send_outcome(std::move(reply), result.status(), statuses);
  });
}

/// Who asks; the agent is this one whatever `?dc` says.
inline Call caller(const Request& request) { return {.token = request.token()}; }

/// The client of a write to a service or a check. A write that goes to the cluster is dropped if it has left.
class WaitingClient {
 public:
  WaitingClient(const Request& request, Reply reply)
      : request_(request), reply_(std::make_shared<Reply>(std::move(reply))) {}

  model::WaitingCall call() const {
    model::WaitingCall call = caller(request_);
    call.confirm_caller = [weak = std::weak_ptr(reply_)](model::WaitingCall::Confirmed done) {
      const std::shared_ptr<Reply> reply = weak.lock();
      reply ? reply->confirm_client(std::move(done)) : done(false);
    };
    return call;
  }

  /// As v1::finish(). The last call.
  void finish(Async<Unit> done, const FailureStatus& statuses = {}) {
    std::move(done).then([reply = std::move(reply_), statuses](const Result<Unit>& result) mutable {
      send_outcome(std::move(*std::exchange(reply, nullptr)), result.status(), statuses);
    });
  }

 private:
  const Request& request_;
  std::shared_ptr<Reply> reply_;
};

/// Refuses namespaces with 400; returns whether there was one.
inline bool refuse_namespace(const Request& request, Reply& reply) {
  const Status status = check_namespace(request);
  if (!status.ok()) std::move(reply).refuse(status);
  return !status.ok();
}

/// Decodes the body, or answers what is wrong with it; returns whether it could.
template <class T>
bool read_body(const Request& request, Reply& reply, T& body) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return false;
  if (refuse_namespace(request, reply)) return false;
  const Status status = decode_body(request, body);
  if (!status.ok()) std::move(reply).refuse(status);
  return status.ok();
}

}  // namespace discovery::http::v1
