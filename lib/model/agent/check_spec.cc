#include "lib/model/agent/check_spec.h"

namespace discovery::model {

CheckKind CheckSpec::kind() const {
  if (!alias_node.empty() || !alias_service.empty()) return CheckKind::kAlias;
  if (!http.empty()) return CheckKind::kHttp;
  if (!tcp.empty()) return CheckKind::kTcp;
  if (!udp.empty()) return CheckKind::kUdp;
  if (!grpc.empty()) return CheckKind::kGrpc;
  if (!args.empty()) return docker_container_id.empty() ? CheckKind::kScript : CheckKind::kDocker;
  if (!h2ping.empty()) return CheckKind::kH2Ping;
  if (!os_service.empty()) return CheckKind::kOsService;
  return CheckKind::kTtl;
}

bool CheckSpec::runs() const {
  return !args.empty() || !http.empty() || !tcp.empty() || !udp.empty() || !grpc.empty() || !h2ping.empty() ||
         !os_service.empty();
}

std::string_view type_name(CheckKind kind) {
  switch (kind) {
    case CheckKind::kTtl:
      return "ttl";
    case CheckKind::kHttp:
      return "http";
    case CheckKind::kTcp:
      return "tcp";
    case CheckKind::kUdp:
      return "udp";
    case CheckKind::kScript:
      return "script";
    case CheckKind::kDocker:
      return "docker";
    case CheckKind::kAlias:
      return "alias";
    case CheckKind::kGrpc:
      return "grpc";
    case CheckKind::kH2Ping:
      return "h2ping";
    case CheckKind::kOsService:
      return "os_service";
    case CheckKind::kMaintenance:
      return "maintenance";
  }
  return {};
}

Status validate_expected_response(const CheckSpec& spec) {
  if (spec.expected_status.empty() && spec.expected_body.empty()) return {};
  if (spec.kind() != CheckKind::kHttp)
    return invalid_argument("ExpectedStatus and ExpectedBody can only be set for HTTP checks");
  for (const std::int64_t status : spec.expected_status) {
    if (status < 200 || status > 599)
      return invalid_argument("ExpectedStatus must be between 200 and 599, not " + std::to_string(status));
  }
  if (spec.expected_body.empty()) return {};
  if (spec.method == "HEAD") return invalid_argument("ExpectedBody cannot be set with the method HEAD");
  return {};
}

}  // namespace discovery::model
