#include "lib/model/catalog/agentless.h"

#include "lib/model/agent/agent_terms.h"

namespace discovery::model {
namespace {

/// The members that CheckSpec and CheckDefinition have in common.
template <class To, class From>
To copy_probe(const From& from) {
  To to;
  to.http = from.http;
  to.header = from.header;
  to.method = from.method;
  to.body = from.body;
  to.disable_redirects = from.disable_redirects;
  to.tls_server_name = from.tls_server_name;
  to.tls_skip_verify = from.tls_skip_verify;
  to.tcp = from.tcp;
  to.tcp_use_tls = from.tcp_use_tls;
  to.udp = from.udp;
  to.os_service = from.os_service;
  to.h2ping = from.h2ping;
  to.grpc = from.grpc;
  to.grpc_use_tls = from.grpc_use_tls;
  to.docker_container_id = from.docker_container_id;
  to.alias_node = from.alias_node;
  to.alias_service = from.alias_service;
  to.output_max_size = from.output_max_size;
  to.ttl = from.ttl;
  to.interval = from.interval;
  to.timeout = from.timeout;
  to.deregister_critical_service_after = from.deregister_critical_service_after;
  to.h2ping_use_tls = from.h2ping_use_tls && !from.h2ping.empty();
  return to;
}

}  // namespace

bool marks_external(const Labels& node_meta) {
  const Text* const mark = node_meta.find(kExternalNodeKey);
  return mark != nullptr && *mark == "true";
}

CheckDefinition to_definition(const CheckSpec& spec) {
  auto definition = copy_probe<CheckDefinition>(spec);
  definition.script_args = spec.args;
  return definition;
}

CheckSpec to_check_spec(const CheckDefinition& definition) {
  auto spec = copy_probe<CheckSpec>(definition);
  spec.args = definition.script_args;
  return spec;
}

bool has_target(const CheckSpec& spec) {
  return !spec.http.empty() || !spec.tcp.empty() || !spec.udp.empty() || !spec.grpc.empty() ||
         !spec.h2ping.empty();
}

Status AgentlessChange::not_found() const {
  if (names_check()) return unknown_check(id);
  return verb == Verb::kRegisterCheck ? unknown_service_of_check(id) : unknown_service(id);
}

Status validate(const AgentlessChange& change) {
  using Kind = AgentlessChange::Verb;
  const bool is_complete = change.verb != Kind::kUnknown &&
                           change.service.has_value() == (change.verb == Kind::kRegisterService) &&
                           change.report.has_value() == (change.verb == Kind::kReport) &&
                           (change.registers() || change.checks.empty());
  if (is_complete) return {};
  return invalid_argument("malformed agentless request: " + std::string(change.verb_name()));
}

}  // namespace discovery::model
