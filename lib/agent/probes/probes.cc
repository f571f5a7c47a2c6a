#include "lib/agent/probes/probes.h"

namespace discovery::health {

using model::CheckKind;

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

}  // namespace discovery::health
