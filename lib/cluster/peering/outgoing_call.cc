#include "lib/cluster/peering/outgoing_call.h"

#include <utility>

#include "lib/cluster/peering/messages.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::peering {

OutgoingCall::OutgoingCall(env::Env& env, const model::Peering& peering, std::string address,
                           std::string_view method)
    : env_(env), address_(std::move(address)) {
  if (const Status status = connect(peering, method); !status.ok())
    fail_in(Duration::zero(), status.message());
}

Status OutgoingCall::connect(const model::Peering& peering, std::string_view method) {
  const auto target = base::split_host_port(address_);
  if (!target.ok()) return target.status();
  tls::Context::Options trust{.valid_at = env_.clock().wall()};
  for (const std::string& pem : peering.peer_ca_pems) trust.ca_text += pem + "\n";
  const bool secure = !trust.ca_text.empty();
  const auto context = secure ? tls::Context::create(trust) : std::shared_ptr<const tls::Context>();
  if (!context.ok()) return context.status();
  const health::Route route{.host = target->first,
                            .port = target->second,
                            .tls = secure,
                            .tls_server_name = peering.peer_server_name,
                            .protocol = "h2"};
  const grpc::CallOptions options{.authority = address_,
                                  .path = std::string(method),
                                  .secure = secure,
                                  .max_message_bytes = kMaxMessageBytes};
  opening_ =
      std::make_unique<health::Opening>(env_, dialer_, *context, route, kConnectTimeout,
                                        [this, options](Result<std::unique_ptr<env::Stream>> stream) {
                                          if (!stream.ok())
                                            return fail_in(Duration::zero(), stream.status().message());
                                          fail_in(kResponseTimeout, "no response");
                                          call_ = grpc::start_call(env_, *std::move(stream), options, *this);
                                          for (const std::string& message : std::exchange(unsent_, {}))
                                            call_->send(message);
                                          if (sent_all_) call_->half_close();
                                        });
  return {};
}

void OutgoingCall::send(std::string_view message) {
  if (call_) return call_->send(message);
  unsent_.emplace_back(message);
}

void OutgoingCall::finish_sending() {
  sent_all_ = true;
  if (call_) call_->half_close();
}

void OutgoingCall::set_paused(bool paused) {
  if (call_) call_->set_paused(paused);
}

void OutgoingCall::close(grpc::StatusCode /*code*/, std::string_view /*reason*/) {
  timeout_->cancel();
  opening_.reset();
  call_.reset();
}

void OutgoingCall::fail_in(Duration delay, std::string reason) {
  timeout_->start(delay,
                  [this, reason = std::move(reason)] { on_end(grpc::StatusCode::kUnavailable, reason); });
}

void OutgoingCall::on_message(std::string_view message) {
  timeout_->cancel();
  if (handler() != nullptr) handler()->on_message(message);
}

void OutgoingCall::on_writable() {
  if (handler() != nullptr) handler()->on_writable();
}

void OutgoingCall::on_end(grpc::StatusCode code, std::string_view message) {
  const std::string reason =
      address_ + ": " + std::string(message.empty() ? "the stream was closed" : message);
  close(code, reason);
  if (handler() != nullptr) handler()->on_end(code, reason);
}

}  // namespace discovery::peering
