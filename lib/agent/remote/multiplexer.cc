#include "lib/agent/remote/multiplexer.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "lib/foundation/base/backoff.h"
#include "lib/net/http1/header_fields.h"
#include "lib/net/http1/server_state.h"
#include "lib/net/http2/client.h"

namespace discovery::remote {
namespace {

constexpr std::size_t kMaxSharedRequestBytes = 16U << 10;
/// How much of a large response can be ahead of a small one.
constexpr std::int32_t kSharedWindowBytes = 1 << 20;
/// A NAT or firewall may have forgotten a connection that was idle for longer.
constexpr Duration kMaxSharedIdle = std::chrono::seconds(30);
/// A connection that has answered no request for this long may be dead, and gets no more.
constexpr Duration kMaxSharedSilence = std::chrono::seconds(1);
constexpr Duration kReconnectPause = std::chrono::milliseconds(100);
constexpr base::Backoff kRejectionBackoff{std::chrono::seconds(2), std::chrono::minutes(1), 0.5};

http2::Request to_http2(const http1::ClientRequest& request, const ServerUrl& url) {
  http2::Request converted{.method = request.method,
                           .scheme = url.tls ? "https" : "http",
                           .authority = url.authority,
                           .path = url.prefix + request.target,
                           .body = request.body};
  http1::for_each_field(request.headers, [&](std::string_view name, std::string_view value) {
    converted.fields.push_back({std::string(name), std::string(value)});  // nghttp2 lowers the name
  });
  // Consul checks its size limits against this field.
  if (!request.body.empty())
    converted.fields.push_back({"content-length", std::to_string(request.body.size())});
  return converted;
}

http1::ClientResponse to_http1(http2::Response&& response) {
  http1::ClientResponse converted{.status = response.status,
                                  .reason = std::string(http1::reason_phrase(response.status)),
                                  .body = std::move(response.body)};
  converted.body_size = converted.body.size();
  converted.headers.reserve(response.fields.size());
  for (http2::Field& field : response.fields)
    converted.headers.emplace_back(std::move(field.name), std::move(field.value));
  return converted;
}

}  // namespace

struct Multiplexer::Connection {
  std::unique_ptr<http2::ClientConnection> http2;
  std::optional<Duration> unanswered_since;
  Duration used_at{};
  bool failed = false;  // a stream has, which may happen to the next one too
};

Multiplexer::Stream::~Stream() {
  if (connection_) connection_->http2->cancel(id_);
}

Multiplexer::Multiplexer(env::Env& env, const Limits& limits, Connector& connector,
                         std::function<void()> on_change, std::function<bool(const std::string&)> on_reached)
    : env_(env),
      limits_(limits),
      connector_(connector),
      on_change_(std::move(on_change)),
      on_reached_(std::move(on_reached)),
      timer_(env.make_timer()) {}

bool Multiplexer::can_carry(const http1::ClientRequest& request) {
  const std::string_view lines = request.headers.lines();
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  return request.target.size() + lines.size() + request.body.size() <= kMaxSharedRequestBytes &&
         (request.method == "GET" || request.method == "PUT" || request.method == "DELETE") &&
         request.target.starts_with('/') &&
         std::all_of(request.target.begin(), request.target.end(), is_visible) &&
         std::all_of(lines.begin(), lines.end(),
                     [&](char c) { return is_visible(c) || c == ' ' || c == '\r' || c == '\n'; });
}

void Multiplexer::connect(const ServerUrl& url, const health::Preference& preference) {
  if (connection_ || !std::exchange(may_connect_, false)) return;
  url_ = &url;
  attempt_ = connector_.connect(url, preference, "h2,http/1.1", limits_.connect_timeout,
                                std::bind_front(&Multiplexer::on_connected, this));
}

void Multiplexer::on_connected(Result<std::unique_ptr<env::Stream>> stream) {
  if (!stream.ok() || !on_reached_((*stream)->remote().address)) return end_attempt(kReconnectPause);
  if (url_->tls && tls::negotiated_protocol(**stream) != http2::kProtocol) return on_rejected();
  auto opened = http2::ClientConnection::open(env_, *std::move(stream),
                                              {.max_body_bytes = limits_.max_answer_bytes,
                                               .window_bytes = kSharedWindowBytes,
                                               .max_large_responses = limits_.max_connections,
                                               .first_setting = http1::kCleartextSetting});
  if (!opened.ok()) return end_attempt(kReconnectPause);
  candidate_ = std::make_shared<Connection>();
  candidate_->http2 = *std::move(opened);
  timer_->start(limits_.connect_timeout, [this] { on_rejected(); });
  candidate_->http2->ping([this](const Status& status) {
    if (!status.ok()) return on_rejected();
    connection_ = candidate_;
    connection_->used_at = env_.clock().monotonic();
    rejections_ = 0;
    end_attempt(kReconnectPause);
  });
}

void Multiplexer::on_rejected() { end_attempt(kRejectionBackoff.jittered(rejections_++, env_.random())); }

void Multiplexer::end_attempt(Duration pause) {
  attempt_.reset();
  candidate_.reset();
  timer_->start(pause, [this] {
    may_connect_ = true;
    on_change_();
  });
  on_change_();
}

void Multiplexer::reset() {
  timer_->cancel();
  attempt_.reset();
  candidate_.reset();
  connection_.reset();
  rejections_ = 0;
  may_connect_ = true;
}

std::size_t Multiplexer::capacity(Duration now) {
  if (connection_ && (connection_->failed || !connection_->http2->accepts_requests() ||
                      now - connection_->unanswered_since.value_or(now) > kMaxSharedSilence ||
                      now - connection_->used_at > kMaxSharedIdle))
    connection_.reset();
  return connection_ ? connection_->http2->stream_limit() : 0;
}

void Multiplexer::send(Stream& stream, const http1::ClientRequest& request, std::function<void()> on_sent,
                       Done done) {
  if (!connection_->unanswered_since)
    connection_->unanswered_since = connection_->used_at = env_.clock().monotonic();
  http2::Request converted = to_http2(request, *url_);
  converted.on_sent = std::move(on_sent);
  auto on_response = [&connection = *connection_,
                      done = std::move(done)](Result<http2::Response>&& response) mutable {
    connection.unanswered_since.reset();
    if (response.ok()) return done(to_http1(*std::move(response)));
    if (response.status().code() != Code::kResourceExhausted) connection.failed = true;
    done(response.status());
  };
  stream.connection_ = connection_;
  stream.id_ = connection_->http2->ask(std::move(converted), stream.lifetime_.guard(std::move(on_response)));
}

}  // namespace discovery::remote
