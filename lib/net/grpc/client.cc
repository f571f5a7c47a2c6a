#include "lib/net/grpc/client.h"

#include <optional>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/net/grpc/client_protocol.h"

namespace discovery::grpc {
namespace {

constexpr std::size_t kMaxUnsentBytes = std::size_t{64} << 20;

class StreamingCall final : public ClientCall, private http2::StreamObserver {
 public:
  StreamingCall(env::Env& env, std::unique_ptr<env::Stream> stream, const CallOptions& options,
                ClientHandler& handler)
      : env_(env), handler_(handler), max_message_bytes_(options.max_message_bytes) {
    auto opened = http2::ClientConnection::open(env, std::move(stream), limits_for(options));
    if (!opened.ok()) {
      env_.post(lifetime_.guard([this, failure = opened.status()] { on_response(failure); }));
      return;
    }
    connection_ = *std::move(opened);
    id_ = connection_->ask(
        request_for(options), [this](const Result<http2::Response>& response) { on_response(response); },
        this);
  }

  void send(std::string_view message) override {
    if (!connection_) return;
    if (connection_->unsent(id_) + message.size() > kMaxUnsentBytes)
      return connection_->fail({Code::kResourceExhausted, "more than 64 MiB of messages are unsent"});
    connection_->write(id_, frame(message), false);
    congested_ = congested_ || connection_->unsent(id_) >= kWritableBelowBytes;
  }

  bool writable() const override { return connection_ && !congested_; }

  void half_close() override {
    if (connection_) connection_->write(id_, {}, true);
  }

  void set_paused(bool paused) override {
    if (std::exchange(paused_, paused) && !paused) env_.post(lifetime_.guard([this] { deliver(); }));
  }

 private:
  void on_data(std::string_view data) override {
    input_ += data;
    unconsumed_ += data.size();
    deliver();
  }

  void on_drained() override {
    if (connection_->unsent(id_) < kWritableBelowBytes && std::exchange(congested_, false))
      handler_.on_writable();
  }

  /// The server's status waits for the messages before it; a failure of the transport does not.
  void on_response(const Result<http2::Response>& response) {
    if (!response.ok()) {
      const bool exhausted = response.status().code() == Code::kResourceExhausted;
      return end({exhausted ? StatusCode::kResourceExhausted : StatusCode::kUnavailable,
                  response.status().message()});
    }
    status_ = status_of(*response);
    connection_.reset();
    deliver();
  }

  void deliver() {
    if (ended_) return;
    const auto alive = lifetime_.token();
    // On the stack, so that a message stays valid for a handler that destroys the call.
    std::string input = std::exchange(input_, {});
    while (!paused_) {
      const std::string_view rest = std::string_view(input).substr(delivered_);
      const std::optional<Prefix> prefix = read_prefix(rest);
      if (!prefix) break;
      const std::size_t size = prefix->message_bytes;
      if (prefix->compressed) return end({StatusCode::kInternal, "compressed messages are not supported"});
      if (size > max_message_bytes_) {
        return end({StatusCode::kResourceExhausted, "a message of " + std::to_string(size) +
                                                        " bytes exceeds the limit of " +
                                                        std::to_string(max_message_bytes_)});
      }
      if (rest.size() - Prefix::kBytes < size) break;
      delivered_ += Prefix::kBytes + size;
      handler_.on_message(rest.substr(Prefix::kBytes, size));
      if (alive.expired()) return;
    }
    input_ = delivered_ > input.size() / 2 ? input.substr(std::exchange(delivered_, 0)) : std::move(input);
    if (paused_) return;
    if (connection_) connection_->consume(id_, std::exchange(unconsumed_, 0));
    if (!status_) return;
    const bool truncated = status_->code == StatusCode::kOk && !input_.empty();
    end(truncated ? CallStatus{StatusCode::kInternal, "the last message is truncated"} : *status_);
  }

  /// May destroy this.
  void end(CallStatus&& status) {
    ended_ = true;
    connection_.reset();
    handler_.on_end(status.code, status.message);
  }

  env::Env& env_;
  ClientHandler& handler_;
  const std::size_t max_message_bytes_;
  std::unique_ptr<http2::ClientConnection> connection_;  // null once the response has ended
  std::int32_t id_ = 0;
  std::string input_;
  std::size_t delivered_ = 0;   // bytes at the start of input_
  std::size_t unconsumed_ = 0;  // received, and not yet returned to the server's window
  std::optional<CallStatus> status_;
  bool congested_ = false;
  bool paused_ = false;
  bool ended_ = false;
  base::Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<ClientCall> start_call(env::Env& env, std::unique_ptr<env::Stream> stream,
                                       const CallOptions& options, ClientHandler& handler) {
  return std::make_unique<StreamingCall>(env, std::move(stream), options, handler);
}

}  // namespace discovery::grpc
