#include "lib/node/serving/local_request.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/foundation/base/lifetime.h"

namespace discovery::node {
namespace {

/// Keeps itself alive until the handler has ended it.
class LocalExchange final : public http1::Exchange, public std::enable_shared_from_this<LocalExchange> {
 public:
  LocalExchange(env::Env& env, std::size_t max_stream_bytes, UniqueFunction<void(http1::Response)> done)
      : env_(env), max_stream_bytes_(max_stream_bytes), done_(std::move(done)) {}

  void start(http1::Handler& handler, http1::Request& request, const std::stop_token& stop) {
    self_ = shared_from_this();
    on_stop_.emplace(stop, [this] { disconnect(); });
    handler.handle(request, http1::Responder(*this));
  }

  void send(http1::Response&& response) override {
    const auto self = std::move(self_);
    lifetime_.end();
    on_disconnect_ = nullptr;
    deliver(std::move(response));
  }
  void start_stream(http1::Response&& head) override {
    streamed_ = head.body.view();
    head_ = std::move(head);
  }
  void write(http1::Body&& piece, UniqueFunction<void(Status)> written) override {
    streamed_ += piece.view();
    env_.post(lifetime_.guard([this, written = std::move(written)]() mutable {
      const auto self = self_;
      if (streamed_.size() > max_stream_bytes_)
        deliver(http1::text_response(413, "the response is too large"));
      if (self_)
        written(disconnected() ? Status(Code::kUnavailable, "the caller has disconnected") : Status());
    }));
  }
  void finish() override {
    head_.body = std::move(streamed_);
    send(std::move(head_));
  }
  void abandon() noexcept override { send({.status = 500}); }
  void on_disconnect(UniqueFunction<void()> callback) override {
    on_disconnect_ = std::move(callback);
    if (disconnected()) env_.post(lifetime_.guard([this] { disconnect(); }));
  }
  bool on_connection_end(std::weak_ptr<http1::EndListener>) override { return false; }
  bool disconnected() const noexcept override { return !done_; }

 private:
  void deliver(http1::Response response) {
    if (done_) std::exchange(done_, nullptr)(std::move(response));
  }
  void disconnect() {
    const auto self = self_;
    done_ = nullptr;
    if (on_disconnect_) std::exchange(on_disconnect_, nullptr)();
  }

  env::Env& env_;
  const std::size_t max_stream_bytes_;
  UniqueFunction<void(http1::Response)> done_;
  UniqueFunction<void()> on_disconnect_;
  http1::Response head_;
  std::string streamed_;
  std::shared_ptr<LocalExchange> self_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
  base::Lifetime lifetime_;
};

}  // namespace

void request_locally(env::Env& env, http1::Handler& handler, http1::Request& request,
                     std::size_t max_stream_bytes, const std::stop_token& stop,
                     UniqueFunction<void(http1::Response)> done) {
  request.content_length = request.body.size();
  request.body_too_large = !request.body.empty() && request.body.size() > handler.body_limit(request);
  if (request.body_too_large) request.body.clear();
  std::make_shared<LocalExchange>(env, max_stream_bytes, std::move(done))->start(handler, request, stop);
}

}  // namespace discovery::node
