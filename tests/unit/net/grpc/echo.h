#pragma once

#include "lib/net/grpc/call.h"

namespace discovery::grpc {

/// Returns each message, and reads only as fast as the client does.
class Echo final : public CallHandler {
 public:
  explicit Echo(ServerCall& call) : call_(call) {}

  void on_message(std::string_view message) override {
    call_.send(message);
    call_.set_paused(!call_.writable());
  }
  void on_half_close() override { call_.finish(StatusCode::kOk, {}); }
  void on_writable() override { call_.set_paused(false); }

 private:
  ServerCall& call_;
};

}  // namespace discovery::grpc
