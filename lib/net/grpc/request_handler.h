#pragma once

#include <chrono>
#include <cstddef>
#include <memory>

#include "lib/foundation/env/env.h"
#include "lib/net/grpc/call.h"

namespace discovery::grpc {

/// Serves a call whose client sends exactly one message, and bounds its size and the wait for it.
class RequestHandler : public CallHandler {
 public:
  static constexpr Duration kTimeout = std::chrono::seconds(10);
  static constexpr std::size_t kMaxBytes = std::size_t{64} << 10;

  RequestHandler(env::Env& env, ServerCall& call) : call_(call), waiting_(env.make_timer()) {
    waiting_->start(kTimeout,
                    [this] { call_.finish(StatusCode::kDeadlineExceeded, "no request has arrived"); });
  }

  void on_message(std::string_view message) final {
    if (!waiting_) return call_.finish(StatusCode::kInvalidArgument, "the method takes one request");
    waiting_.reset();
    if (message.size() > kMaxBytes)
      return call_.finish(StatusCode::kInvalidArgument, "the request is too large");
    call_.set_retained_bytes(message.size());
    on_request(message);
  }
  void on_half_close() final {
    if (waiting_) call_.finish(StatusCode::kInvalidArgument, "the request is missing");
  }

 protected:
  virtual void on_request(std::string_view message) = 0;
  ServerCall& call() const { return call_; }

 private:
  ServerCall& call_;
  std::unique_ptr<env::Timer> waiting_;
};

}  // namespace discovery::grpc
