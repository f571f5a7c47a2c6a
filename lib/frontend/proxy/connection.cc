#include "lib/frontend/proxy/connection.h"

#include <algorithm>
#include <utility>

#include "lib/agent/proxycfg/authorize.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::proxy {
namespace {

/// A SPIFFE certificate has exactly one URI. Empty for any other.
std::string spiffe_id_of(const env::Stream& stream) {
  std::vector<std::string> uris = tls::peer_uris(stream);
  return uris.size() == 1 ? std::move(uris.front()) : std::string();
}

}  // namespace

Connection::Connection(ProxyState& proxy, std::shared_ptr<const ListenerState> listener,
                       std::unique_ptr<env::Stream> accepted)
    : proxy_(proxy),
      listener_(std::move(listener)),
      name_(listener_->plan.name),
      client_(accepted->remote()),
      accepted_(std::move(accepted)) {}

Connection::~Connection() { release_endpoint(); }

void Connection::start(Done done) {
  done_ = std::move(done);
  const ListenerPlan& plan = listener_->plan;
  if (!plan.refusal.empty()) return finish(Level::kWarn, "refused: " + plan.refusal);
  if (!plan.local) {
    if (!proxy_.config->denial.empty()) return finish(Level::kWarn, "refused: " + proxy_.config->denial);
    choose_route();
    const std::string& peer = route_->targets.front().peer;
    return dial_upstream(peer.empty()
                             ? "no healthy instance"
                             : "peer " + base::go_quote(peer) +
                                   (route_->targets.front().uris.empty()
                                        ? " does not export the service, or its trust bundle cannot be read"
                                        : " exports no healthy instance"));
  }
  if (!proxy_.tls.server()) return finish(Level::kWarn, "refused: the TLS configuration cannot be used");
  handshake_ = tls::accept(proxy_.env, std::move(accepted_), proxy_.tls.server(), plan.handshake_timeout,
                           [this](Opened stream) { on_client_secured(std::move(stream)); });
}

void Connection::on_client_secured(Opened stream) {
  if (!stream.ok()) {
    // TCP health checks connect and hang up.
    const Status& cause = stream.status();
    const bool hung_up = cause.code() == Code::kUnavailable && !base::is_tls_failure(cause);
    return finish(hung_up ? Level::kDebug : Level::kWarn, cause.message());
  }
  accepted_ = *std::move(stream);
  const std::string peer = spiffe_id_of(*accepted_);
  const proxycfg::Decision decision = proxycfg::authorize(*proxy_.config, peer);
  if (!decision.allowed)
    return finish(Level::kWarn, "denied " + base::go_quote(peer) + ": " + decision.reason);
  const LocalService& local = *listener_->plan.local;
  dial(local.address.address, local.address.port, local.connect_timeout, &Connection::on_local_dialed);
}

void Connection::on_local_dialed(Opened stream) {
  if (!stream.ok())
    return finish(Level::kWarn, "cannot reach the local service: " + stream.status().message());
  dialed_ = *std::move(stream);
  // Sockets delay the last ACK of the TCP handshake until their first write, but the service may speak first.
  dialed_->write({}, [this](const Status&) { relay(); });
}

void Connection::choose_route() {
  constexpr std::uint64_t kHundredthsOfPercent = 10000;
  const std::vector<Route>& routes = listener_->plan.routes;
  double point =
      routes.size() == 1 ? 0 : static_cast<double>(proxy_.env.random().below(kHundredthsOfPercent)) / 100;
  for (const Route& route : routes) {
    route_ = &route;
    point -= route.weight;
    if (point < 0) return;
  }
}

bool Connection::pick_endpoint() {
  for (const Target& target : route_->targets) {
    const std::shared_ptr<SharedBalancer>& balancer = listener_->balancers.at({target.id, target.policy});
    const std::optional<Pick> pick = balancer->pick(target.endpoints, {.avoid = tried_});
    if (!pick) continue;
    if (std::find(tried_.begin(), tried_.end(), pick->ticket) != tried_.end()) {
      balancer->release(pick->ticket);
      continue;
    }
    tried_.push_back(pick->ticket);
    balancer_ = balancer;
    target_ = &target;
    endpoint_ = pick->instance;
    return true;
  }
  return false;
}

void Connection::release_endpoint() {
  if (balancer_) std::exchange(balancer_, nullptr)->release(tried_.back());
}

void Connection::dial_upstream(const std::string& last_failure) {
  release_endpoint();
  if (tried_.size() == kMaxAttempts || !pick_endpoint()) return finish(Level::kWarn, last_failure);
  dial(endpoint_->address, endpoint_->port, target_->connect_timeout, &Connection::on_upstream_dialed);
}

void Connection::on_upstream_dialed(Opened stream) {
  if (!stream.ok()) return dial_upstream(stream.status().message());
  const std::shared_ptr<const tls::Context> context = proxy_.tls.client(target_->peer);
  if (!context) return finish(Level::kWarn, "refused: the TLS configuration cannot be used");
  handshake_ = tls::connect(proxy_.env, *std::move(stream), context, {target_->sni}, target_->connect_timeout,
                            [this](Opened secured) { on_upstream_secured(std::move(secured)); });
}

void Connection::on_upstream_secured(Opened stream) {
  const auto fail = [this](const std::string& reason) {
    finish(Level::kWarn, "instance " + base::go_quote(endpoint_->id) + ": " + reason);
  };
  if (!stream.ok()) return fail(stream.status().message());
  dialed_ = *std::move(stream);
  const std::string peer = spiffe_id_of(*dialed_);
  std::set<std::string> expected = target_->uris;
  if (target_->peer.empty())
    expected = {
        model::service_uri(proxy_.config->authority->trust_domain(), endpoint_->datacenter, endpoint_->name)};
  const auto matches = [&](const std::string& uri) {
    return peer == uri || proxycfg::same_service(peer, uri);
  };
  if (std::none_of(expected.begin(), expected.end(), matches))
    return fail("its certificate is for " + base::go_quote(peer) + ", not " +
                base::go_quote(*expected.begin()));
  relay();
}

void Connection::dial(const std::string& host, std::uint16_t port, Duration timeout,
                      void (Connection::*next)(Opened)) {
  dialing_ = proxy_.dialer.dial(host, port, timeout, [this, next](Opened stream) {
    if (stream.ok()) return (this->*next)(std::move(stream));
    // A cached lookup failure arrives inside dial().
    proxy_.env.post(lifetime_.guard([this, next, failure = stream.status()] { (this->*next)(failure); }));
  });
}

void Connection::relay() {
  relay_.emplace(proxy_.env, std::move(accepted_), std::move(dialed_), listener_->plan.idle_timeout,
                 [this](const Status& status) {
                   // With TLS 1.3, a client learns only now that its certificate was refused.
                   finish(base::is_tls_failure(status) ? Level::kWarn : Level::kDebug,
                          status.ok() ? "closed" : status.message());
                 });
  handshake_.reset();
  dialing_.reset();
  listener_.reset();
}

void Connection::finish(Level level, const std::string& reason) {
  const std::string line =
      proxy_.env.log().wants(level) ? name_ + ": connection from " + client_.to_string() + ": " + reason : "";
  std::exchange(done_, nullptr)(level, line);
}

}  // namespace discovery::proxy
