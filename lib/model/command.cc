#include "lib/model/command.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"

namespace discovery::model {
namespace {

Status validate_node(const RegisterCommand& command) {
  if (Status status = check_node(command.node, command.id); !status.ok()) return status;
  if (command.address.empty() && !command.skip_node_update) {
    return invalid_argument("Must provide address if SkipNodeUpdate is not set");
  }
  return {};
}

bool names_peer(const RegisterCommand& command) {
  const auto imported = [](const auto& part) { return !part.peer.empty(); };
  return imported(command) || (command.service && imported(*command.service)) ||
         (command.check && imported(*command.check)) ||
         std::any_of(command.checks.begin(), command.checks.end(), imported);
}

Status check_names(const RegisterCommand& command) {
  Status status = refuse_zero_bytes({command.node});
  if (status.ok() && command.service)
    status = refuse_zero_bytes({command.service->id, command.service->name});
  for (const HealthCheck& check : command.checks) {
    if (status.ok()) status = refuse_zero_bytes({check.check_id, check.service_id});
  }
  return status;
}

/// What a check is, by its definition, in Consul's order; empty if that does not tell.
std::string_view type_of(const CheckDefinition& definition) {
  const bool repeats = definition.interval > Duration::zero();
  const bool is_program = !definition.script_args.empty();
  const std::pair<bool, CheckKind> kinds[] = {
      {repeats && !definition.grpc.empty(), CheckKind::kGrpc},
      {repeats && !definition.http.empty(), CheckKind::kHttp},
      {definition.ttl > Duration::zero(), CheckKind::kTtl},
      {repeats && !definition.tcp.empty(), CheckKind::kTcp},
      {repeats && !definition.udp.empty(), CheckKind::kUdp},
      {!definition.alias_node.empty() || !definition.alias_service.empty(), CheckKind::kAlias},
      {repeats && is_program && !definition.docker_container_id.empty(), CheckKind::kDocker},
      {is_program, CheckKind::kScript},
      {repeats && !definition.h2ping.empty(), CheckKind::kH2Ping},
      {repeats && !definition.os_service.empty(), CheckKind::kOsService}};
  for (const auto& [is_it, kind] : kinds) {
    if (is_it) return type_name(kind);
  }
  return {};
}

Status complete_check_of(HealthCheck& check, const std::string& node) {
  complete_check(check);
  if (!check.node.empty() && !base::equal_ignoring_case(check.node, node)) {
    return invalid_argument("Node '" + check.node + "' for check '" + check.check_id +
                            "' doesn't match register request node '" + node + "'");
  }
  check.node = node;
  if (check.check_id.empty()) {  // nobody could name it to take it away
    return invalid_argument(
        "failed inserting check on node " + base::go_quote(node) +
        ": failed health check lookup: index error: object is missing a value for this index");
  }
  if (check.type.empty() && check.definition != nullptr) check.type = type_of(*check.definition);
  return {};
}

}  // namespace

Status validate(RegisterCommand& command) {
  if (names_peer(command)) return invalid_argument("cannot register requests with PeerName in them");
  if (Status status = validate_node(command); !status.ok()) return status;
  if (command.service) {
    ServiceInstance& service = *command.service;
    if (Status status = complete_service(service); !status.ok()) return status;
    if (Status status = validate_meta(service.meta, service.kind); !status.ok()) {
      return invalid_argument("failed inserting service: Invalid Service Meta for node " + command.node +
                              " and serviceID " + service.id + ": " + std::string(status.message()));
    }
  }
  if (command.check) {
    command.checks.push_back(std::move(*command.check));
    command.check.reset();
  }
  for (auto& check : command.checks) {
    if (Status status = complete_check_of(check, command.node); !status.ok()) return status;
  }
  return check_names(command);
}

Status validate(const DeregisterCommand& command) {
  if (!command.peer.empty()) return invalid_argument("cannot deregister records with a PeerName");
  return command.node.empty() ? invalid_argument("Must provide node") : Status();
}

namespace {

Status check_ttl(std::string_view text, Duration ttl_min) {
  if (text.empty()) return {};
  const auto ttl = base::parse_go_duration(text);
  if (!ttl.ok()) {
    return base::failure(
        Code::kInvalidArgument, base::Reason::kInvalidTtl,
        "Session TTL '" + std::string(text) + "' invalid: " + std::string(ttl.status().message()));
  }
  if (*ttl == Duration::zero() || (*ttl >= ttl_min && *ttl <= kMaxSessionTtl)) return {};
  return base::failure(Code::kInvalidArgument, base::Reason::kInvalidTtl,
                       "Invalid Session TTL '" + std::to_string(ttl->count()) + "', must be between [" +
                           base::format_go_duration(ttl_min) + "=" +
                           base::format_go_duration(kMaxSessionTtl) + "]");
}

Status check_session_names(const Session& session) {
  Status status = refuse_zero_bytes({session.node});
  for_each_check(session, [&](const Text& id) {
    if (status.ok()) status = refuse_zero_bytes({id});
  });
  return status;
}

}  // namespace

Status validate(SessionCommand& command, Duration ttl_min) {
  Session& session = command.session;
  if (command.verb == SessionVerb::kDestroy) {
    return session.id.empty() ? invalid_argument("Must provide ID") : Status();
  }
  if (session.node.empty()) return invalid_argument("Must provide Node");
  if (session.behavior.empty()) session.behavior = kReleaseKeys;
  if (session.behavior != kReleaseKeys && session.behavior != kDeleteKeys) {
    return invalid_argument("Invalid Behavior setting '" + session.behavior.str() + "'");
  }
  if (Status status = check_ttl(session.ttl, ttl_min); !status.ok()) return status;
  return check_session_names(session);
}

std::string datacenter_of(const Command& command) {
  return std::visit(
      [](const auto& kind) -> std::string {
        if constexpr (requires { kind.datacenter; }) {
          return kind.datacenter;
        } else {
          return {};
        }
      },
      command);
}

}  // namespace discovery::model
