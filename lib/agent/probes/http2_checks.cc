#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "lib/agent/health/probe.h"
#include "lib/agent/probes/bounded_probe.h"
#include "lib/agent/probes/grpc_health.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/dial/url.h"
#include "lib/net/http2/client.h"

namespace discovery::health {

/// A probe that says something in HTTP/2 over a connection of its own.
class Http2Probe : public BoundedProbe {
 protected:
  /// How far a run has come.
  enum class Step : std::uint8_t { kDial, kHandshake, kOpen };

  /// `address` is "host:port"; what else there is to know of TLS comes from the definition.
  Http2Probe(ProbeWorld& world, const model::CheckSpec& spec, std::string address, bool tls,
             const http2::Limits& limits = {});

  /// Says what there is to say, and calls end() or fail() when there is an answer.
  virtual void speak(http2::ClientConnection& connection) = 0;
  /// What is shown when there is no connection.
  virtual std::string not_connected(Step step, const Status& why) const = 0;
  /// What is shown when there is no answer in time.
  virtual std::string no_answer() const = 0;
  /// Whether HTTPS_PROXY applies. In Go it does to gRPC, with or without TLS.
  virtual bool uses_proxy() const { return false; }

  const std::string& address() const noexcept { return address_; }
  const std::string& tls_server_name() const noexcept { return tls_server_name_; }
  bool tls() const noexcept { return tls_; }

 private:
  void run() final;
  void rest() final;
  void open(std::unique_ptr<env::Stream> stream);

  const std::string address_;
  const std::string tls_server_name_;
  const bool tls_;
  const bool tls_skip_verify_;
  const http2::Limits limits_;
  std::unique_ptr<Opening> opening_;
  std::unique_ptr<http2::ClientConnection> connection_;
};

Http2Probe::Http2Probe(ProbeWorld& world, const model::CheckSpec& spec, std::string address, bool tls,
                       const http2::Limits& limits)
    : BoundedProbe(world, timeout_of(spec)),
      address_(std::move(address)),
      tls_server_name_(spec.tls_server_name),
      tls_(tls),
      tls_skip_verify_(spec.tls_skip_verify),
      limits_(limits) {}

void Http2Probe::run() {
  const auto target = split_host_service(address_, "tcp");
  if (!target.ok()) {
    const Status why = invalid_argument("dial tcp: " + std::string(target.status().message()));
    return fail_soon(not_connected(Step::kDial, why));
  }
  Route route{target->first, target->second, tls_, tls_skip_verify_, tls_server_name_, http2::kProtocol};
  route.refused = refused();
  if (uses_proxy()) {
    auto proxy = http1::select_proxy(world().proxies, true, route.host, route.port);
    if (!proxy.ok()) return fail_soon(not_connected(Step::kDial, proxy.status()));
    route.proxy = *std::move(proxy);
  }
  opening_ =
      open_target(world(), std::move(route), timeout(), [this](Result<std::unique_ptr<env::Stream>> stream) {
        if (stream.ok()) return open(*std::move(stream));
        fail(not_connected(opening_->has_dialed() ? Step::kHandshake : Step::kDial, stream.status()));
      });
}

void Http2Probe::open(std::unique_ptr<env::Stream> stream) {
  auto connection = http2::ClientConnection::open(world().env, std::move(stream), limits_);
  if (!connection.ok()) return fail(not_connected(Step::kOpen, connection.status()));
  connection_ = *std::move(connection);
  end_after(left(), {Health::kCritical, 0, no_answer()});
  speak(*connection_);
}

void Http2Probe::rest() {
  connection_.reset();
  opening_.reset();
}

// H2PING checks: whether a server answers a ping of HTTP/2
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#h2ping-checks).

namespace {

class H2PingProbe final : public Http2Probe {
 public:
  H2PingProbe(ProbeWorld& world, const model::CheckSpec& spec)
      : Http2Probe(world, spec, spec.h2ping, spec.h2ping_use_tls) {}

 private:
  void speak(http2::ClientConnection& connection) override {
    connection.ping([this](const Status& status) {
      if (status.ok()) return end({Health::kPassing, 0, "HTTP2 ping was successful"});
      // Go reads on for the rest of what it takes for a frame.
      const bool foreign = status.code() == Code::kFailedPrecondition;
      fail("HTTP2 ping failed: " + (foreign ? "unexpected EOF" : std::string(status.message())));
    });
  }
  std::string not_connected(Step step, const Status& why) const override {
    const std::string what =
        step == Step::kOpen ? "Failed to create client connection " : "Failed to dial to " + address() + ": ";
    return what + std::string(why.message());
  }
  std::string no_answer() const override { return "HTTP2 ping failed: context deadline exceeded"; }
};

}  // namespace

std::unique_ptr<Probe> make_h2ping_probe(ProbeWorld& world, const model::CheckSpec& spec) {
  return std::make_unique<H2PingProbe>(world, spec);
}

// gRPC checks: what a server says of itself or of one of its services
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#grpc-checks).

namespace {

/// An answer has a few bytes.
constexpr http2::Limits kLimits{.max_field_bytes = 1U << 20, .max_body_bytes = 4096};

std::string unavailable(const std::string& why) {
  return grpc_error("Unavailable", "connection error: desc = " + base::go_quote(why));
}

class GrpcProbe final : public Http2Probe {
 public:
  /// The target is "host:port/service".
  GrpcProbe(ProbeWorld& world, const model::CheckSpec& spec)
      : Http2Probe(world, spec, spec.grpc.substr(0, spec.grpc.find('/')), spec.grpc_use_tls, kLimits),
        target_(spec.grpc) {}

 private:
  std::string_view service() const {
    return std::string_view(target_).substr(std::min(address().size() + 1, target_.size()));
  }

  void speak(http2::ClientConnection& connection) override {
    http2::Request request = grpc_health_request(service());
    request.scheme = tls() ? "https" : "http";
    request.authority = tls() && !tls_server_name().empty() ? tls_server_name() : address();
    connection.ask(std::move(request), [this](const Result<http2::Response>& response) {
      if (response.ok()) return judge(grpc_serving_status(*response));
      if (response.status().code() == Code::kFailedPrecondition)
        return fail(unavailable("error reading server preface: http2: frame too large"));
      fail(grpc_error("Unavailable",
                      "error reading from server: " + std::string(response.status().message())));
    });
  }

  void judge(const Result<std::string>& status) {
    if (!status.ok()) return fail(std::string(status.status().message()));
    if (*status != "SERVING") return fail("gRPC " + target_ + " serving status: " + *status);
    end({Health::kPassing, 0, "gRPC check " + target_ + ": success"});
  }

  std::string not_connected(Step step, const Status& why) const override {
    if (why.code() == Code::kDeadlineExceeded) return no_answer();
    const std::string what = step == Step::kDial        ? "transport: Error while dialing: "
                             : step == Step::kHandshake ? "transport: authentication handshake failed: "
                                                        : "transport: ";
    return unavailable(what + std::string(why.message()));
  }
  std::string no_answer() const override {
    return grpc_error("DeadlineExceeded", "context deadline exceeded");
  }
  bool uses_proxy() const override { return true; }

  const std::string target_;
};

}  // namespace

std::unique_ptr<Probe> make_grpc_probe(ProbeWorld& world, const model::CheckSpec& spec) {
  return std::make_unique<GrpcProbe>(world, spec);
}

}  // namespace discovery::health
