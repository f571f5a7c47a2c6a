#include "lib/health/probe.h"

#include <algorithm>
#include <utility>

namespace discovery::health {

using model::CheckKind;

std::string_view to_string(Health health) {
  switch (health) {
    case Health::kPassing:
      return "passing";
    case Health::kWarning:
      return "warning";
    case Health::kCritical:
      break;
  }
  return "critical";
}

Status can_run(CheckKind kind) {
  if (kind != CheckKind::kOsService) return {};
  return {Code::kFailedPrecondition, "not implemented"};  // nor is it in Consul, but on Windows
}

std::unique_ptr<Probe> make_probe(ProbeWorld& world, const model::CheckSpec& spec, std::size_t max_output) {
  switch (spec.kind()) {
    case CheckKind::kHttp:
      return make_http_probe(world, spec, max_output);
    case CheckKind::kTcp:
      return make_tcp_probe(world, spec);
    case CheckKind::kUdp:
      return make_udp_probe(world, spec);
    case CheckKind::kH2Ping:
      return make_h2ping_probe(world, spec);
    case CheckKind::kGrpc:
      return make_grpc_probe(world, spec);
    case CheckKind::kScript:
      return make_script_probe(world, spec, max_output);
    case CheckKind::kDocker:
      return make_docker_probe(world, spec, max_output);
    case CheckKind::kTtl:
    case CheckKind::kAlias:
    case CheckKind::kOsService:
    case CheckKind::kMaintenance:
      break;
  }
  return nullptr;
}

// --- bounded probe -----------------------------------------------------------------------------------------

Opening::Opening(ProbeWorld& world, Route route, Duration timeout, Done done)
    : world_(world),
      route_(std::move(route)),
      deadline_(world.env.clock().monotonic() + timeout),
      done_(std::move(done)),
      attempt_(world.dialer.dial(route_.host, route_.port, timeout,
                                 [this](Result<std::unique_ptr<env::Stream>> stream) {
                                   has_dialed_ = stream.ok();
                                   if (!stream.ok() || !route_.tls) return end(std::move(stream));
                                   protect(*std::move(stream));
                                 })) {}

void Opening::protect(std::unique_ptr<env::Stream> stream) {
  const auto& context = route_.tls_skip_verify ? world_.tls_unverified : world_.tls;
  if (!context) return end(Status(Code::kUnavailable, "tls: there is no TLS here"));
  const std::string& name = route_.tls_server_name.empty() ? route_.host : route_.tls_server_name;
  const Duration left = std::max(deadline_ - world_.env.clock().monotonic(), Duration(1));
  handshake_ = tls::connect(world_.env, std::move(stream), context, {name, route_.protocol}, left,
                            [this](Result<std::unique_ptr<env::Stream>> safe) { end(std::move(safe)); });
}

void Opening::end(Result<std::unique_ptr<env::Stream>> result) {
  auto done = std::move(done_);
  done(std::move(result));  // may destroy this
}

}  // namespace discovery::health
