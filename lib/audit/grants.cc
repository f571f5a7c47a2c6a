#include "lib/audit/grants.h"

#include <utility>
#include <variant>
#include <vector>

#include "lib/model/acl/explain.h"
#include "lib/model/acl/subject.h"
#include "lib/net/tls/certificate.h"

namespace discovery::audit {
namespace {

void grant(Event& event, const std::string& kind, std::string name) {
  event.activity.changes.push_back({"grant." + kind, std::move(name)});
}

std::string link_name(const model::AclLink& link) { return link.name.empty() ? link.id : link.name; }

/// What tokens and roles have in common.
template <class Record>
void add_rights(const Record& record, Event& event) {
  for (const model::AclLink& policy : record.policies) grant(event, "policy", link_name(policy));
  for (const model::ServiceIdentity& one : record.service_identities) grant(event, "service", one.service);
  for (const model::NodeIdentity& one : record.node_identities) grant(event, "node", one.node);
  for (const model::TemplatedPolicy& one : record.templated_policies)
    grant(event, "templated-policy", one.template_name + (one.variables ? " " + one.variables->name : ""));
}

void add_grants(const model::AclTokenPtr& token, Event& event) {
  if (event.activity.target.empty()) event.activity.target = token->accessor;
  event.description = model::plain_description(*token);
  event.holder = model::login_subject(*token);
  add_rights(*token, event);
  for (const model::AclLink& role : token->roles) grant(event, "role", link_name(role));
}

void add_grants(const model::AclRolePtr& role, Event& event) { add_rights(*role, event); }

void add_grants(const model::AclPolicyPtr& policy, Event& event) {
  const Result<acl::Rules> rules = model::rules_of(std::vector{policy});
  if (!rules.ok()) return;
  for (const acl::Rule& rule : *rules) grant(event, "rule", acl::to_string(rule));
}

void add_grants(const model::BindingRulePtr& rule, Event& event) {
  if (event.activity.target.empty()) event.activity.target = rule->id;
  event.holder = rule->auth_method + (rule->selector.empty() ? "" : " where " + rule->selector);
  grant(event, rule->bind_type, rule->bind_name + (rule->bind_vars ? " " + rule->bind_vars->name : ""));
}

void add_grants(const model::AuthMethodPtr& method, Event& event) { grant(event, "login", method->type); }

}  // namespace

void describe_grants(const model::AclRecord& record, Event& event) {
  event.id = model::id_of(record);
  std::visit([&event](const auto& one) { add_grants(one, event); }, record);
}

void describe_certificate(const std::string& certificate, Event& event) {
  const Result<tls::CertificateFacts> facts = tls::inspect_certificate(certificate);
  if (!facts.ok() || facts->uris.empty()) return;
  (event.activity.target.empty() ? event.activity.target : event.holder) = facts->uris.front();
}

}  // namespace discovery::audit
