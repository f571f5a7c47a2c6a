#include "lib/model/commands/catalog_permissions.h"

#include <string>
#include <string_view>

#include "lib/foundation/base/reason.h"

namespace discovery::model::commands {
namespace {

using acl::Resource;

constexpr std::string_view kGetVerb = "get";

const Text& id_of(const ServiceInstance& service) { return service.id.empty() ? service.name : service.id; }
const Text& id_of(const HealthCheck& check) { return check.check_id.empty() ? check.name : check.check_id; }

bool changes_node(const RegisterCommand& command, const Node& node) {
  if (command.skip_node_update) return false;
  return command.id != node.id || command.node != node.name || command.address != node.address ||
         command.tagged_addresses != node.tagged_addresses || command.node_meta != node.meta ||
         !same_locality(command.locality, node.locality);
}

/// An instance or a check is concealed with its node, except from a caller who may write its service.
bool hides_on(std::string_view node, std::string_view service, const WriteCheck& check) {
  if (service.empty()) return check.hides(Resource::kNode, node);
  return check.hides(Resource::kService, service) ||
         (check.hides(Resource::kNode, node) &&
          !check.caller.rights->allows(Resource::kService, acl::Access::kWrite, service));
}

/// Agents treat this error as a completed deregistration.
Status unknown_id(const std::string& what, const std::string& id) {
  return base::failure(Code::kInvalidArgument,
                       what == "check" ? base::Reason::kUnknownCheck : base::Reason::kUnknownService,
                       "Unknown " + what + " ID '" + id + "'");
}

/// Applies to the name "consul" too, which Consul's transactions exempt. A proxy also needs the permission
/// for its destination.
Status write_service(const ServiceInstance& instance, const WriteCheck& check) {
  if (Status status = check.write(Resource::kService, instance.name); !status.ok()) return status;
  if (instance.kind != kConnectProxy || !instance.proxy) return {};
  return check.write(Resource::kService, instance.proxy->destination_service_name);
}

Status write_owner(const HealthCheck& health, const WriteCheck& check) {
  return health.service_id.empty() ? check.write(Resource::kNode, health.node)
                                   : check.write(Resource::kService, health.service_name);
}

/// Overwriting an ID needs the permission for the stored record, whatever name the change gives it.
Status overwrite_service(std::string_view node, std::string_view id, const WriteCheck& check) {
  const ServicePtr stored = check.state.service(node, id);
  return !stored || check.write(Resource::kService, stored->name).ok() ? Status() : acl::permission_denied();
}

Status overwrite_check(std::string_view node, std::string_view id, const WriteCheck& check) {
  const CheckPtr stored = check.state.check(node, id);
  if (!stored || write_owner(*stored, check).ok() || check.write(Resource::kNode, node).ok()) return {};
  return acl::permission_denied();
}

Status register_check(const RegisterCommand& command, const HealthCheck& health, const WriteCheck& check) {
  if (health.service_id.empty()) return check.write(Resource::kNode, command.node);
  Status overwrites = overwrite_check(command.node, id_of(health), check);
  // With concealment, only a caller who may register the check learns that its ID is taken.
  if (!overwrites.ok() && !check.conceal) return overwrites;
  if (command.service && id_of(*command.service) == health.service_id) return overwrites;
  const ServicePtr service = check.state.service(command.node, health.service_id);
  if (!service || hides_on(command.node, service->name, check)) {
    return base::failure(
        Code::kInvalidArgument, base::Reason::kUnknownService,
        "Unknown service ID '" + health.service_id + "' for check ID '" + health.check_id + "'");
  }
  const Status status = check.write(Resource::kService, service->name);
  return status.ok() ? overwrites : status;
}

Status register_contents(const RegisterCommand& command, const WriteCheck& check) {
  if (command.service) {
    if (Status status = overwrite_service(command.node, id_of(*command.service), check); !status.ok())
      return status;
  }
  for (const HealthCheck& health : command.checks) {
    if (Status status = register_check(command, health, check); !status.ok()) return status;
  }
  return command.check ? register_check(command, *command.check, check) : Status();
}

}  // namespace

Status permit_registration(const RegisterCommand& command, const WriteCheck& check) {
  if (command.service) {
    if (Status status = write_service(*command.service, check); !status.ok()) return status;
  }
  if (const NodePtr node = check.state.node(command.node); !node || changes_node(command, *node)) {
    if (Status status = check.write(Resource::kNode, command.node); !status.ok()) return status;
  }
  Status status = register_contents(command, check);
  // Only a caller who registers a service or check on a concealed node learns that the node exists.
  const bool has_contents = command.service || command.check || !command.checks.empty();
  if (check.hides(Resource::kNode, command.node) && !(status.ok() && has_contents))
    return check.write(Resource::kNode, command.node);
  return status;
}

Status permit_deregistration(const DeregisterCommand& command, const WriteCheck& check) {
  Status by_node = check.write(Resource::kNode, command.node);
  if (by_node.ok()) return {};
  if (!command.service_id.empty()) {
    const ServicePtr service = check.state.service(command.node, command.service_id);
    if (!service || hides_on(command.node, service->name, check))
      return unknown_id("service", command.service_id);
    return check.write(Resource::kService, service->name);
  }
  if (command.check_id.empty()) return by_node;
  const CheckPtr health = check.state.check(command.node, command.check_id);
  if (!health || hides_on(command.node, health->service_name, check))
    return unknown_id("check", command.check_id);
  return health->service_id.empty() ? by_node : check.write(Resource::kService, health->service_name);
}

Status permit_operation(const NodeOperation& operation, const WriteCheck& check) {
  return operation.verb == kGetVerb ? Status() : check.write(Resource::kNode, operation.node.name);
}

Status permit_operation(const ServiceOperation& operation, const WriteCheck& check) {
  if (operation.verb == kGetVerb) return {};
  if (Status status = write_service(operation.service, check); !status.ok()) return status;
  return overwrite_service(operation.node, id_of(operation.service), check);
}

Status permit_operation(const CheckOperation& operation, const WriteCheck& check) {
  if (operation.verb == kGetVerb) return {};
  const HealthCheck& health = operation.check;
  Status status = write_owner(health, check);
  if (status.ok()) status = overwrite_service(health.node, health.service_id, check);
  return status.ok() ? overwrite_check(health.node, id_of(health), check) : status;
}

}  // namespace discovery::model::commands
