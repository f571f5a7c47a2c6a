#include "lib/frontend/proxy/proxy.h"

#include <algorithm>
#include <utility>

namespace discovery::proxy {
namespace {

BalancerPtr make_balancer(std::string_view policy, std::uint64_t seed) {
  if (policy == "random") return weighted_random({.seed = seed});
  if (policy == "least_request") return least_loaded({.seed = seed});
  return smooth_weighted({.seed = seed});
}

}  // namespace

Proxy::Proxy(env::Env& env, std::function<void(const Status&)> failed, std::size_t loops)
    : loops_(env, loops), state_{env}, failed_(std::move(failed)), by_loop_(loops + 1) {
  loops_.set_up_each([this](env::Loop& loop) {
    ProxyState& state = (by_loop_[loop.number()] = std::make_unique<PerLoop>(loop))->state;
    state.tls = state_.tls;
    state.config = state_.config;
  });
}

void Proxy::share_config(PerLoop& with) {
  with.loop.send([&with, tls = state_.tls, config = state_.config] {
    with.state.tls = tls;
    with.state.config = config;
  });
}

void Proxy::apply(const proxycfg::Snapshot& snapshot) {
  const bool first = !state_.config;
  if (snapshot.config != state_.config) {
    const Status status = state_.tls.update(*snapshot.config);
    if (!status.ok() && first) return failed_(status);
    if (!status.ok())
      log(Level::kError, "refusing the connections that need this TLS configuration: " + status.message());
    state_.config = snapshot.config;
    for (const auto& each : by_loop_) {
      if (each) share_config(*each);
    }
  }
  Plan plan = make_plan(snapshot, endpoints_);
  for (const std::string& warning : plan.warnings) {
    if (!warnings_.contains(warning)) log(Level::kWarn, warning);
  }
  warnings_ = std::move(plan.warnings);
  std::erase_if(ports_, [&](const auto& port) {
    const ListenerPlan& old = port.second.state->plan;
    const auto next = plan.listeners.find(port.first);
    if (next != plan.listeners.end() && next->second.socket_mode == old.socket_mode) return false;
    log(Level::kInfo, old.name + ": stopped listening on " + port.first);
    return true;
  });
  for (auto& [address, listener] : plan.listeners) {
    const auto [found, added] = ports_.try_emplace(address);
    Port& port = found->second;
    configure(port, std::move(listener));
    if (!added) continue;
    port.required = first && port.state->plan.local;
    port.retry = state_.env.make_timer();
    open(port);
  }
}

void Proxy::configure(Port& port, ListenerPlan plan) {
  auto next = std::make_shared<ListenerState>(ListenerState{std::move(plan)});
  for (const Route& route : next->plan.routes) {
    for (const Target& target : route.targets) {
      const std::pair key(target.id, target.policy);
      const bool known = port.state && port.state->balancers.contains(key);
      next->balancers[key] =
          known ? port.state->balancers.at(key)
                : std::make_shared<SharedBalancer>(make_balancer(target.policy, state_.env.random().next()));
    }
  }
  port.state = std::move(next);
}

void Proxy::open(Port& port) {
  const auto found = [this, &port](const Result<health::Dialer::Addresses>& addresses) {
    const Status status = addresses.ok() ? listen(port, *addresses) : addresses.status();
    if (status.ok()) return;
    const std::string failure = port.state->plan.name + ": " + status.message();
    if (port.required) return failed_({status.code(), failure});
    if (std::exchange(port.failure, failure) != failure) log(Level::kError, failure + "; retrying");
    port.retry->start(kListenRetry, [this, &port] { open(port); });
  };
  port.lookup = state_.dialer.find(port.state->plan.bind.address, kDefaultConnectTimeout, found);
}

Status Proxy::listen(Port& port, const health::Dialer::Addresses& addresses) {
  const ListenerPlan& plan = port.state->plan;
  const auto ipv4 = std::find_if(addresses.begin(), addresses.end(), [](const std::string& address) {
    return address.find(':') == std::string::npos;
  });
  const env::Endpoint at{ipv4 == addresses.end() ? addresses.front() : *ipv4, plan.bind.port};
  auto socket = state_.env.listen(at, {.unix_mode = plan.socket_mode});
  if (!socket.ok()) return socket.status();
  port.socket = *std::move(socket);
  port.socket->start([this, &port](std::unique_ptr<env::Stream> stream) { accept(port, std::move(stream)); });
  log(Level::kInfo, plan.name + ": listening on " + at.to_string());
  return {};
}

void Proxy::accept(Port& port, std::unique_ptr<env::Stream> stream) {
  const ListenerPlan& plan = port.state->plan;
  if (std::cmp_greater(port.open.use_count(), plan.max_connections))
    return log_connection(Level::kWarn, plan.name + ": refused a connection: the limit of " +
                                            std::to_string(plan.max_connections) + " is reached");
  dealer_.deal(std::move(stream),
               [this, listener = port.state, count = port.open](env::Loop& loop, auto dealt) {
                 PerLoop& here = *by_loop_[loop.number()];
                 const auto connection =
                     here.connections.emplace(here.connections.end(), here.state, listener, std::move(dealt));
                 connection->start([this, &here, connection, count](Level level, const std::string& line) {
                   if (!line.empty())
                     here.loop.send_to_main([this, level, line] { log_connection(level, line); });
                   here.connections.erase(connection);
                 });
               });
}

void Proxy::log(Level level, const std::string& line) { state_.env.log().write(level, "proxy", line); }

void Proxy::log_connection(Level level, const std::string& line) {
  if (level < Level::kWarn) return log(level, line);
  const Duration now = state_.env.clock().monotonic();
  if (connection_warnings_.allow(now)) return log(level, line);
  log(Level::kDebug, line);
  if (suppression_notices_.allow(now))
    log(level, "suppressing further connection warnings; set the log level to debug to see them all");
}

}  // namespace discovery::proxy
