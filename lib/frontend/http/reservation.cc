#include "lib/frontend/http/reservation.h"

#include <utility>

#include "lib/frontend/http/context.h"
#include "lib/frontend/http/relayed_exchange.h"

namespace discovery::http {
namespace {

class ReservedExchange final : public RelayedExchange {
 public:
  ReservedExchange(Context& context, std::string token, http1::Responder responder)
      : RelayedExchange(std::move(responder)), reservation_(context, std::move(token), [this] {
          lost_ = true;
          cancel();
        }) {}

  void send(http1::Response&& response) override {
    RelayedExchange::send(lost_ ? http1::text_response(403, "ACL not found") : std::move(response));
  }
  void on_disconnect(UniqueFunction<void()> callback) override {
    cancel_ = std::move(callback);
    RelayedExchange::on_disconnect([this] { cancel(); });
  }

 private:
  /// May destroy this.
  void cancel() {
    if (cancel_) std::exchange(cancel_, nullptr)();
  }

  UniqueFunction<void()> cancel_;
  bool lost_ = false;
  Reservation reservation_;
};

}  // namespace

Reservation::Reservation(Context& context, std::string token, UniqueFunction<void()> lost)
    : token_(std::move(token)), lost_(std::move(lost)), timer_(context.env.make_timer()) {
  timer_->start(kGrace, [this, &context] {
    watch_.emplace(context.backend, token_, [this](const Result<acl::IdentityPtr>& caller) {
      if (caller.ok() || !acl::is_denial(caller.status())) return;
      timer_->start(kGrace, [this] { std::exchange(lost_, nullptr)(); });
      watch_.reset();
    });
  });
}

http1::Responder while_token_valid(Context& context, std::string token, http1::Responder responder) {
  return http1::Responder(*new ReservedExchange(context, std::move(token), std::move(responder)));
}

}  // namespace discovery::http
