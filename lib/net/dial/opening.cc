#include "lib/net/dial/opening.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/reason.h"
#include "lib/net/http1/normalize.h"

namespace discovery::health {
namespace {

constexpr std::size_t kMaxTunnelResponse = std::size_t{16} << 10;

std::string connect_request(const Route& route) {
  const std::string host = base::percent_encode(route.host, ":");
  const std::string target =
      (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" + std::to_string(route.port);
  std::string request = "CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\n";
  if (!route.proxy->authorization.empty())
    request += "Proxy-Authorization: " + route.proxy->authorization + "\r\n";
  return request + "\r\n";
}

Status check_tunnel_response(std::string_view bytes) {
  const std::string normalized = http1::normalize_response_head(bytes);
  http1::ResponseHead head;
  if (http1::parse_response_head(normalized, true, head) != http1::HeadError::kNone)
    return {Code::kUnavailable, "the proxy's response is not HTTP"};
  if (head.status / 100 == 2) return {};
  return {Code::kUnavailable, std::to_string(head.status) + " " + std::string(head.reason)};
}

}  // namespace

Opening::Opening(env::Env& env, Dialer& dialer, std::shared_ptr<const tls::Context> context, Route route,
                 Duration timeout, Done done)
    : env_(env),
      context_(std::move(context)),
      route_(std::move(route)),
      deadline_(env.clock().monotonic() + timeout),
      done_(std::move(done)),
      attempt_(dialer.dial(route_.proxy ? route_.proxy->host : route_.host,
                           route_.proxy ? route_.proxy->port : route_.port, timeout,
                           then(&Opening::on_dialed), route_.refused)) {}

Opening::Done Opening::then(Step next) {
  return [this, next](Result<std::unique_ptr<env::Stream>> stream) {
    if (!stream.ok()) return fail(stream.status());
    stream_ = *std::move(stream);
    (this->*next)();
  };
}

void Opening::on_dialed() {
  if (!route_.proxy) return on_target_reached();
  if (route_.proxy->tls) return start_tls({route_.proxy->host}, &Opening::open_tunnel);
  open_tunnel();
}

void Opening::open_tunnel() {
  if (!route_.tls && route_.protocol.empty()) return on_target_reached();
  tunnel_ = std::make_unique<Tunnel>();
  tunnel_->timer = env_.make_timer();
  tunnel_->timer->start(left(), [this] { fail({Code::kDeadlineExceeded, "i/o timeout"}); });
  tunnel_->request = connect_request(route_);
  const std::string_view piece = tunnel_->request;
  stream_->write({&piece, 1},
                 [this](const Status& status) { status.ok() ? read_tunnel_response() : fail(status); });
}

/// Reads byte by byte, since whatever follows the head belongs to the target.
void Opening::read_tunnel_response() {
  stream_->read_some({&tunnel_->byte, 1}, [this](const Result<std::size_t>& size) {
    if (!size.ok()) return fail(size.status());
    if (*size == 0) return fail({Code::kUnavailable, "unexpected EOF"});
    tunnel_->response += tunnel_->byte;
    if (tunnel_->response.size() > kMaxTunnelResponse)
      return fail({Code::kUnavailable, "the proxy's response is too long"});
    if (tunnel_->scanner.scan(tunnel_->response) == http1::HeadScanner::Result::kNeedMore)
      return read_tunnel_response();
    const Status status = check_tunnel_response(tunnel_->response);
    tunnel_.reset();
    status.ok() ? on_target_reached() : fail(status);
  });
}

void Opening::on_target_reached() {
  has_dialed_ = true;
  if (!route_.tls) return succeed();
  start_tls({route_.tls_server_name.empty() ? route_.host : route_.tls_server_name, route_.protocol},
            &Opening::succeed);
}

void Opening::start_tls(tls::Server server, Step next) {
  if (!context_) return fail({Code::kUnavailable, "tls: TLS is not available"});
  handshake_ = tls::connect(env_, std::move(stream_), context_, std::move(server), left(), then(next));
}

void Opening::succeed() {
  Done done = std::move(done_);
  done(std::move(stream_));  // may destroy this
}

void Opening::fail(const Status& why) {
  const Status status =
      base::reworded(why, (route_.proxy && !has_dialed_ ? "proxyconnect tcp: " : "") + why.message());
  stream_.reset();
  tunnel_.reset();
  Done done = std::move(done_);
  done(status);  // may destroy this
}

Duration Opening::left() const { return std::max(deadline_ - env_.clock().monotonic(), Duration(1)); }

}  // namespace discovery::health
