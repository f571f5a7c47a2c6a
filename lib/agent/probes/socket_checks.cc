#include <algorithm>
#include <memory>
#include <utility>

#include "lib/agent/health/probe.h"
#include "lib/agent/probes/bounded_probe.h"
#include "lib/foundation/base/text.h"
#include "lib/net/dial/url.h"

namespace discovery::health {

// TCP checks: whether something accepts connections, and speaks TLS if it should
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#tcp-checks).

namespace {

class TcpProbe final : public BoundedProbe {
 public:
  TcpProbe(ProbeWorld& world, const model::CheckSpec& spec)
      : BoundedProbe(world, timeout_of(spec)),
        target_(spec.tcp),
        tls_server_name_(spec.tls_server_name),
        tls_(spec.tcp_use_tls),
        tls_skip_verify_(spec.tls_skip_verify) {}

 private:
  void run() override {
    const auto target = split_host_service(target_.view(), "tcp");
    if (!target.ok()) return fail_soon("dial tcp: " + std::string(target.status().message()));
    Route route{target->first, target->second, tls_, tls_skip_verify_, tls_server_name_.str()};
    route.refused = refused();
    opening_ = open_target(
        world(), std::move(route), timeout(), [this](const Result<std::unique_ptr<env::Stream>>& stream) {
          if (!stream.ok()) return fail(std::string(stream.status().message()));
          end({Health::kPassing, 0,
               (tls_ ? "TCP+TLS connect " : "TCP connect ") + target_.str() + ": Success"});
        });
  }
  void rest() override { opening_.reset(); }

  const base::Text target_;
  const base::Text tls_server_name_;
  const bool tls_;
  const bool tls_skip_verify_;
  std::unique_ptr<Opening> opening_;
};

}  // namespace

std::unique_ptr<Probe> make_tcp_probe(ProbeWorld& world, const model::CheckSpec& spec) {
  return std::make_unique<TcpProbe>(world, spec);
}

// UDP checks: whether something answers an empty datagram
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#udp-checks).

namespace {

class UdpProbe final : public BoundedProbe {
 public:
  UdpProbe(ProbeWorld& world, const model::CheckSpec& spec)
      : BoundedProbe(world, timeout_of(spec)), target_(spec.udp) {}

 private:
  void run() override {
    const auto target = split_host_service(target_, "udp");
    if (!target.ok()) return fail_soon("dial udp: " + std::string(target.status().message()));
    // Silence has no words: neither has Consul's, which then waits on for ever.
    end_after(timeout(), {Health::kCritical, 0, {}});
    finding_ = world().dialer.find(
        target->first, timeout(),
        [this, port = target->second](const Result<Dialer::Addresses>& addresses) {
          if (!addresses.ok()) return fail_soon("dial udp: " + std::string(addresses.status().message()));
          // Only one address is tried, and the system may list ::1 first for "localhost".
          const bool local = std::count(addresses->begin(), addresses->end(), "127.0.0.1") > 0;
          ask({local ? "127.0.0.1" : addresses->front(), port});
        },
        refused());
  }

  void ask(const env::Endpoint& target) {
    const bool v6 = target.address.find(':') != std::string::npos;
    auto socket = world().env.bind({v6 ? "::" : "0.0.0.0", 0}, {.peer = target});
    if (!socket.ok()) return fail_soon("dial udp: " + std::string(socket.status().message()));
    socket_ = *std::move(socket);
    socket_->start([this](const env::Datagram&) {
      end({Health::kPassing, 0, "UDP connect " + target_ + ": Success"});
    });
    socket_->on_refused([this, target] {
      fail("read udp " + socket_->local().to_string() + "->" + target.to_string() +
           ": read: connection refused");
    });
    socket_->send(target, {});
  }

  void rest() override {
    finding_.reset();
    socket_.reset();
  }

  const std::string target_;
  std::unique_ptr<Dialer::Attempt> finding_;
  std::unique_ptr<env::DatagramSocket> socket_;
};

}  // namespace

std::unique_ptr<Probe> make_udp_probe(ProbeWorld& world, const model::CheckSpec& spec) {
  return std::make_unique<UdpProbe>(world, spec);
}

}  // namespace discovery::health
