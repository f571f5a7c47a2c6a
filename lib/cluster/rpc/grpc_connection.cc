#include "lib/cluster/rpc/grpc_connection.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/rpc/grpc_metadata.h"
#include "lib/cluster/rpc/port.h"
#include "lib/net/grpc/client_protocol.h"

namespace discovery::rpc {

class GrpcConnection::UnaryCall final : public ServerConnection::Ticket {
 public:
  UnaryCall(GrpcConnection& owner, http2::Request request, Duration timeout, ServerConnection::Done done)
      : owner_(owner),
        number_(++owner.last_number_),
        request_(std::move(request)),
        done_(std::move(done)),
        timer_(owner.env_.make_timer()) {
    owner_.calls_.emplace(number_, this);
    owner_.idle_->cancel();
    timer_->start(timeout, [this] { fail({Code::kDeadlineExceeded, "i/o timeout"}); });
  }
  ~UnaryCall() override { detach(); }

  void send() {
    id_ = owner_.connection_->ask(
        std::move(request_), lifetime_.guard([this](const Result<http2::Response>& response) {
          response.ok() ? end(parse_grpc_response(*response)) : fail(response.status());
        }));
  }

  void fail(const Status& why) { end({.reply = why, .sent = id_ != 0}); }

 private:
  void end(Ending ending) {
    detach();
    timer_->start(Duration::zero(), [done = std::move(done_), ending = std::move(ending)]() mutable {
      done(std::move(ending));
    });
  }

  /// From here on the owner may be gone.
  void detach() {
    if (std::exchange(detached_, true)) return;
    lifetime_.end();
    if (owner_.connection_) owner_.connection_->cancel(id_);
    owner_.calls_.erase(number_);
    if (owner_.calls_.empty())
      owner_.idle_->start(owner_.limits_.idle, [&owner = owner_] { owner.connection_.reset(); });
  }

  GrpcConnection& owner_;
  const std::uint64_t number_;
  http2::Request request_;
  ServerConnection::Done done_;
  const std::unique_ptr<env::Timer> timer_;
  std::int32_t id_ = 0;  // 0: not sent
  bool detached_ = false;
  base::Lifetime lifetime_;
};

GrpcConnection::GrpcConnection(env::Env& env, const ServerConnection::Dial& dial, std::string address,
                               const ServerConnection::Limits& limits)
    : env_(env), dial_(dial), address_(std::move(address)), limits_(limits), idle_(env.make_timer()) {}

std::unique_ptr<ServerConnection::Ticket> GrpcConnection::call(std::string path,
                                                               std::vector<http2::Field> metadata,
                                                               std::string_view message, Duration timeout,
                                                               ServerConnection::Done done) {
  if (connection_ && !connection_->accepts_requests()) close({Code::kUnavailable, "EOF"});
  const bool printable = std::all_of(metadata.begin(), metadata.end(), [](const http2::Field& field) {
    return std::all_of(field.value.begin(), field.value.end(), [](char c) { return c >= ' ' && c <= '~'; });
  });
  http2::Request request =
      grpc::request_for({.authority = address_, .path = std::move(path), .metadata = std::move(metadata)});
  request.body = grpc::frame(message);
  auto started = std::make_unique<UnaryCall>(*this, std::move(request), timeout, std::move(done));
  if (!printable) {
    started->fail(invalid_argument("the ACL token contains characters that are not printable ASCII"));
  } else if (connection_) {
    started->send();
  } else if (!dialing_) {
    dial();
  }
  return started;
}

void GrpcConnection::dial() {
  dialing_ = true;
  dial_(address_, lifetime_.guard([this](Result<std::unique_ptr<env::Stream>> opened) {
    static constexpr char kGreeting = static_cast<char>(Protocol::kGrpc);
    if (!opened.ok())
      return close({Code::kUnavailable, "rpc error getting client: " + opened.status().message()});
    stream_ = *std::move(opened);
    const std::string_view pieces[] = {{&kGreeting, 1}};
    stream_->write(pieces, [this](const Status& written) { written.ok() ? on_greeted() : close(written); });
  }));
}

void GrpcConnection::on_greeted() {
  grpc::CallOptions options;
  options.max_message_bytes = std::min(limits_.max_reply_bytes, kMaxWholeReplyBytes);
  auto opened = http2::ClientConnection::open(env_, std::move(stream_), grpc::limits_for(options));
  if (!opened.ok()) return close(opened.status());
  dialing_ = false;
  connection_ = *std::move(opened);
  for (const auto& [number, waiting] : calls_) waiting->send();
}

void GrpcConnection::close(const Status& why) {
  dialing_ = false;
  connection_.reset();
  while (!calls_.empty()) calls_.begin()->second->fail(why);
  stream_.reset();
}

}  // namespace discovery::rpc
