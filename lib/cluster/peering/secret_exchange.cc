#include "lib/cluster/peering/secret_exchange.h"

#include <utility>

#include "lib/cluster/peering/messages.h"

namespace discovery::peering {

SecretExchange::SecretExchange(env::Env& env, model::Peering peering, model::Names gateways,
                               model::Names addresses, std::string secret, Done done)
    : env_(env),
      peering_(std::move(peering)),
      gateways_(std::move(gateways)),
      addresses_(std::move(addresses)),
      secret_(std::move(secret)),
      done_(std::move(done)) {
  attempt();
}

SecretExchange::~SecretExchange() {
  finish(Status(Code::kUnknownOutcome, "leadership was lost while the peering was being established"));
}

void SecretExchange::attempt() {
  const model::Names& addresses = gateways_.empty() ? addresses_ : gateways_;
  call_ = std::make_unique<OutgoingCall>(env_, peering_, addresses[attempts_++ % addresses.size()],
                                         kExchangeMethod);
  call_->set_handler(this);
  call_->send(encode_exchange(peering_.peer_id, secret_));
  call_->finish_sending();
}

void SecretExchange::on_message(std::string_view message) {
  const Result<model::Names> secret = decode_names(message);
  if (secret.ok() && secret->size() == 1 && !secret->front().empty()) return finish(secret->front());
  finish(Status(Code::kInternal, "failed to exchange peering secret: the response is malformed"));
}

void SecretExchange::on_end(grpc::StatusCode code, std::string_view message) {
  if (code == grpc::StatusCode::kPermissionDenied)
    return finish(Status(Code::kPermissionDenied,
                         "a new peering token must be generated: invalid peering establishment secret"));
  const Duration now = env_.clock().monotonic();
  if (gateways_.empty()) {
    if (attempts_ <= addresses_.size()) errors_.append(errors_.empty() ? "" : "; ").append(message);
    if (now - began_ >= (attempts_ < addresses_.size() ? kTimeout : kRetryFor))
      return finish(Status(Code::kInternal, "failed to exchange peering secret: " + errors_));
  } else if (now - began_ >= kRetryFor) {
    gateways_.clear();
    attempts_ = 0;
    began_ = now;
  }
  retry_->start(kRetryFor / 20, [this] { attempt(); });
}

void SecretExchange::finish(Result<std::string> result) {
  call_->close(grpc::StatusCode::kOk, {});
  if (done_) std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace discovery::peering
