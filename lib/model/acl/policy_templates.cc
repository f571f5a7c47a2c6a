#include "lib/model/acl/policy_templates.h"

#include <algorithm>
#include <array>
#include <set>
#include <tuple>
#include <utility>

#include <absl/strings/str_replace.h>

#include "lib/foundation/base/strings.h"

namespace discovery::model {
namespace {

constexpr const char* kNameVariable = "{{.Name}}";
constexpr std::string_view kGatewayTemplate = "builtin/api-gateway";

std::string template_rule(const std::string& kind, const std::string& name, const std::string& level) {
  return "\n" + kind + " \"" + name + "\" {\n\tpolicy = \"" + level + "\"\n}";
}

std::string reads_all(const std::string& resource) { return template_rule(resource + "_prefix", "", "read"); }

std::string nomad_rules() {
  return reads_all("agent") + reads_all("node") + template_rule("service_prefix", "", "write");
}

/// The name is pasted into rules, so it must not be able to end the label.
bool is_safe_label(std::string_view name) {
  return std::all_of(name.begin(), name.end(),
                     [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '$'; });
}

}  // namespace

std::string_view PolicyTemplate::schema() const {
  if (rules.find(kNameVariable) == std::string::npos) return {};
  return R"({"type":"object","properties":{"name":{"type":"string","minLength":1}},"required":["name"]})";
}

std::span<const PolicyTemplate> policy_templates() {
  static const std::array<PolicyTemplate, 6> templates{{
      {kGatewayTemplate, "00000000-0000-0000-0000-000000000008",
       "Lets an API gateway register itself and read the catalog and the mesh configuration.",
       "mesh = \"read\"" + reads_all("node") + reads_all("service") +
           template_rule("service", kNameVariable, "write")},
      {"builtin/dns", "00000000-0000-0000-0000-000000000005",
       "Lets DNS look up nodes, services and prepared queries.",
       reads_all("node") + reads_all("service") + reads_all("query")},
      {"builtin/node", "00000000-0000-0000-0000-000000000004",
       "Lets an agent register its node and discover services.",
       rules_of(NodeIdentity{.node = kNameVariable})},
      {"builtin/nomad-client", "00000000-0000-0000-0000-000000000009",
       "Lets a Nomad client register services and read keys.", nomad_rules() + reads_all("key")},
      {"builtin/nomad-server", "00000000-0000-0000-0000-000000000006",
       "Lets a Nomad server register services and manage ACLs.", "acl = \"write\"" + nomad_rules()},
      {kServiceTemplate, "00000000-0000-0000-0000-000000000003",
       "Lets a service and its sidecar proxy register and discover other services.",
       rules_of(ServiceIdentity{.service = kNameVariable})},
  }};
  return templates;
}

const PolicyTemplate* find_policy_template(std::string_view name) {
  for (const PolicyTemplate& source : policy_templates()) {
    if (source.name == name) return &source;
  }
  return nullptr;
}

Status validate(const TemplatedPolicy& policy) {
  if (policy.template_name.empty())
    return invalid_argument("templated policy is missing the template name field");
  const std::string quoted = base::go_quote(policy.template_name);
  const PolicyTemplate* const source = find_policy_template(policy.template_name);
  if (source == nullptr) return invalid_argument("no such ACL templated policy with Name " + quoted);
  if (source->schema().empty()) return {};
  const std::string prefix = "validation error for templated policy " + quoted + ": ";
  if (!policy.variables || policy.variables->name.empty())
    return invalid_argument(prefix + "name is required");
  const std::string& name = policy.variables->name;
  const bool is_gateway = source->name == kGatewayTemplate;
  if (is_gateway ? is_safe_label(name) : is_identity_name(name)) return {};
  return invalid_argument(prefix + "invalid name " + base::go_quote(name) +
                          (is_gateway ? ". Use printable ASCII without quotes, backslashes and '$'"
                                      : ". Only lowercase alphanumeric characters, '-' and '_' are allowed"));
}

Status normalize(std::vector<TemplatedPolicy>& policies) {
  std::set<std::tuple<std::string, std::string, std::vector<std::string>>> seen;
  std::vector<TemplatedPolicy> distinct;
  for (const TemplatedPolicy& policy : policies) {
    if (Status status = validate(policy); !status.ok()) return status;
    if (!seen.emplace(policy.template_name, policy.variables ? policy.variables->name : "",
                      policy.datacenters)
             .second)
      continue;
    distinct.emplace_back(policy).template_id = find_policy_template(policy.template_name)->id;
  }
  policies = std::move(distinct);
  return {};
}

AclPolicyPtr render(const TemplatedPolicy& policy) {
  if (!validate(policy).ok()) return nullptr;
  std::string rules = find_policy_template(policy.template_name)->rules;
  if (policy.variables) rules = absl::StrReplaceAll(rules, {{kNameVariable, policy.variables->name}});
  return synthetic_policy("synthetic policy generated from templated policy: " + policy.template_name,
                          std::move(rules), policy.datacenters);
}

}  // namespace discovery::model
