#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "lib/cluster/auth/methods.h"
#include "lib/cluster/server/leader/decisions.h"
#include "lib/cluster/state/acl.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/uuid.h"
#include "lib/foundation/env/random.h"
#include "lib/model/acl/acl.h"
#include "lib/model/acl/policy_templates.h"
#include "lib/model/acl/subject.h"

namespace discovery::server {
namespace {

using model::AclChange;
using model::AclKind;
using model::AclLink;
using model::AclPolicy;
using model::AclPolicyPtr;
using model::AclRole;
using model::AclToken;
using model::AclTokenPtr;
using model::AuthMethod;
using model::AuthMethodPtr;
using model::BindingRule;
using model::BindingRulePtr;
using std::chrono::nanoseconds;

constexpr Duration kShortestTtl = std::chrono::minutes(1);
/// IDs that begin so are for what every cluster has.
constexpr std::string_view kReserved = "00000000-0000-0000-0000-0000000000";
constexpr std::size_t kLongestRoleName = 256;
constexpr std::size_t kLongestMethodName = 128;

nanoseconds moment(const Deciding& known) { return known.now.time_since_epoch(); }

/// An ID that nothing of the kind has.
template <class Record>
std::string new_id(const Deciding& known) {
  while (true) {
    std::string id = env::random_uuid(known.random);
    if (!state::find_acl<Record>(known.state, id)) return id;
  }
}

bool is_taken(const Deciding& known, const std::string& id) {
  return state::find_acl<AclToken>(known.state, id) || state::find_token_by_secret(known.state, id);
}

/// One of the two IDs of a new token: made, or looked at.
Status settle_id(std::string& id, std::string_view name, const Deciding& known) {
  if (id.empty()) {
    do id = env::random_uuid(known.random);
    while (is_taken(known, id));
    return {};
  }
  const std::string prefix = "Invalid Token: " + std::string(name);
  if (id.starts_with(kReserved))
    return invalid_argument(prefix + " - UUIDs with the prefix " + base::go_quote(kReserved) +
                            " are reserved");
  if (!base::is_uuid(id)) return invalid_argument(prefix + " - not a valid UUID");
  if (is_taken(known, id)) return invalid_argument(prefix + " is already in use");
  return {};
}

/// Refers by IDs only, once to each. `must_exist`: also what is referred to by its ID.
template <class Record>
Status settle_links(std::vector<AclLink>& links, std::string_view what, bool must_exist,
                    const Deciding& known) {
  std::vector<AclLink> settled;
  for (const AclLink& link : links) {
    const std::string missing = "No such ACL " + std::string(what) + " with ";
    std::string id = link.id;
    if (id.empty()) {
      const auto named = state::find_acl_by_name<Record>(known.state, link.name);
      if (!named) return invalid_argument(missing + "name " + base::go_quote(link.name));
      id = named->id;
    } else if (must_exist && !state::find_acl<Record>(known.state, id)) {
      return invalid_argument(missing + "ID " + base::go_quote(id));
    }
    const auto is_known = [&](const AclLink& other) { return other.id == id; };
    if (std::none_of(settled.begin(), settled.end(), is_known)) settled.push_back({id, ""});
  }
  links = std::move(settled);
  return {};
}

/// `on` is what they belong to, as messages call it.
Status settle_identities(auto& record, std::string_view on, bool local) {
  constexpr std::string_view kNameRule = "Only lowercase alphanumeric characters, '-' and '_' are allowed";
  std::vector<model::ServiceIdentity> services;
  for (const model::ServiceIdentity& identity : record.service_identities) {
    if (identity.service.empty())
      return invalid_argument("Service identity is missing the service name field on this " +
                              std::string(on));
    const std::string named = "Service identity " + base::go_quote(identity.service);
    if (local && !identity.datacenters.empty())
      return invalid_argument(named + " cannot specify a list of datacenters on a local token");
    if (!model::is_identity_name(identity.service))
      return invalid_argument(named + " has an invalid name. " + std::string(kNameRule));
    const auto same = std::find_if(services.begin(), services.end(),
                                   [&](const auto& other) { return other.service == identity.service; });
    if (same == services.end()) {
      services.push_back(identity);
      continue;
    }
    for (const std::string& datacenter : identity.datacenters) {
      std::vector<std::string>& where = same->datacenters;
      if (std::find(where.begin(), where.end(), datacenter) == where.end()) where.push_back(datacenter);
    }
    std::sort(same->datacenters.begin(), same->datacenters.end());
  }
  record.service_identities = std::move(services);
  std::vector<model::NodeIdentity> nodes;
  for (const model::NodeIdentity& identity : record.node_identities) {
    const std::string missing = "Node identity is missing the ";
    if (identity.node.empty())
      return invalid_argument(missing + "node name field on this " + std::string(on));
    if (identity.datacenter.empty())
      return invalid_argument(missing + "datacenter field on this " + std::string(on));
    if (!model::is_identity_name(identity.node))
      return invalid_argument("Node identity has an invalid name. " + std::string(kNameRule));
    const auto is_same = [&](const model::NodeIdentity& other) {
      return other.node == identity.node && other.datacenter == identity.datacenter;
    };
    if (std::none_of(nodes.begin(), nodes.end(), is_same)) nodes.push_back(identity);
  }
  record.node_identities = std::move(nodes);
  return model::normalize(record.templated_policies);
}

/// A new token's times.
Status settle_lifetime(AclToken& token, const Deciding& known) {
  const nanoseconds now = moment(known);
  token.created_at = base::format_timestamp(now);
  if (token.ttl < Duration::zero()) {
    return invalid_argument("Token Expiration TTL '" + base::format_go_duration(token.ttl) +
                            "' should be > 0");
  }
  if (token.ttl > Duration::zero()) {
    if (!token.expires_at.empty())
      return invalid_argument("Token Expiration TTL and Expiration Time cannot both be set");
    token.expires_at = base::format_timestamp(now + std::min(token.ttl, nanoseconds::max() - now));
    token.ttl = {};
  }
  const auto end = base::parse_timestamp(token.expires_at);
  if (!end) return {};
  if (*end < now) return invalid_argument("ExpirationTime cannot be before CreateTime");
  if (*end - now < kShortestTtl) {
    return invalid_argument("ExpirationTime cannot be less than " + base::format_go_duration(kShortestTtl) +
                            " in the future (was " + base::format_go_duration(*end - now) + ")");
  }
  return {};
}

/// What of a token nobody may change.
Status check_unchanged(AclToken& token, const AclToken& before) {
  if (token.secret.empty()) token.secret = before.secret;
  if (token.secret != before.secret) return invalid_argument("Changing a token's SecretID is not permitted");
  if (token.local != before.local) return invalid_argument("Cannot toggle local mode of " + token.accessor);
  if (token.auth_method.empty()) token.auth_method = before.auth_method;
  if (token.auth_method != before.auth_method)
    return invalid_argument("Cannot change AuthMethod of " + token.accessor);
  model::set_login_subject(token, model::login_subject(before));
  const bool same_end = token.expires_at.empty() ||
                        base::parse_timestamp(token.expires_at) == base::parse_timestamp(before.expires_at);
  if (token.ttl != Duration::zero() || !same_end)
    return invalid_argument("Cannot change expiration time of " + token.accessor);
  token.expires_at = before.expires_at;
  token.created_at = before.created_at;
  return {};
}

Status settle_token(AclToken& token, const AclChange& change, const Deciding& known) {
  const bool from_login = change.allow_missing_links;
  Status status;
  if (token.accessor.empty() || change.creates) {
    status = settle_id(token.accessor, "AccessorID", known);
    if (status.ok()) status = settle_id(token.secret, "SecretID", known);
    if (status.ok()) status = settle_lifetime(token, known);
    if (!status.ok()) return status;
    if (!from_login && !token.auth_method.empty())
      return invalid_argument("AuthMethod field is disallowed outside of login");
  } else {
    if (!base::is_uuid(token.accessor)) return invalid_argument("AccessorID is not a valid UUID");
    const AclTokenPtr before = state::find_acl<AclToken>(known.state, token.accessor);
    if (!before || before->expired(moment(known)))
      return invalid_argument("Cannot find token " + base::go_quote(token.accessor));
    status = check_unchanged(token, *before);
  }
  if (status.ok()) status = settle_links<AclRole>(token.roles, "role", true, known);
  if (status.ok()) status = settle_links<AclPolicy>(token.policies, "policy", true, known);
  if (status.ok()) status = settle_identities(token, "token", token.local);
  set_hash(token);
  return status;
}

/// Whether a policy or a role may be set under its name.
template <class Record>
Status settle_name(Record& record, std::string_view kind, std::string_view title, const Deciding& known) {
  const std::string prefix = "Invalid " + std::string(title) + ": ";
  const auto named = state::find_acl_by_name<Record>(known.state, record.name);
  if (record.id.empty()) {
    record.id = new_id<Record>(known);
    if (named)
      return invalid_argument(prefix + "A " + std::string(title) + " with Name " +
                              base::go_quote(record.name) + " already exists");
    return {};
  }
  if (!base::is_uuid(record.id)) return invalid_argument(std::string(title) + " ID invalid UUID");
  const auto before = state::find_acl<Record>(known.state, record.id);
  if (!before) return invalid_argument("cannot find " + std::string(kind) + " " + record.id);
  if (before->name != record.name && named && named->id != record.id)
    return invalid_argument(prefix + "A " + std::string(kind) + " with name " + base::go_quote(record.name) +
                            " already exists");
  return {};
}

Status settle(AclPolicy& policy, const AclChange&, const Deciding& known) {
  if (policy.name.empty()) return invalid_argument("Invalid Policy: no Name is set");
  const bool is_management = policy.id == model::kGlobalManagement;
  const bool is_builtin = is_management || policy.id == model::kGlobalReadOnly;
  const AclPolicyPtr before = is_builtin ? state::find_acl<AclPolicy>(known.state, policy.id) : nullptr;
  if (!before || before->name != policy.name) {  // a name that it has already need not be good
    if (Status status = model::check_policy_name(policy.name); !status.ok()) return status;
  }
  if (Status status = settle_name(policy, "policy", "Policy", known); !status.ok()) return status;
  if (before) {
    const std::string name = is_management ? "global-management" : "builtin/global-read-only";
    if (!policy.datacenters.empty())
      return invalid_argument("Changing the Datacenters of the " + name + " policy is not permitted");
    if (policy.rules != before->rules)
      return invalid_argument("Changing the Rules for the builtin " + name + " policy is not permitted");
  }
  if (const auto checked = acl::check_rules(policy.rules); !checked.ok()) return checked.status();
  set_hash(policy);
  return {};
}

Status settle(AclRole& role, const AclChange&, const Deciding& known) {
  if (role.name.empty()) return invalid_argument("Invalid Role: no Name is set");
  if (!model::is_acl_name(role.name, kLongestRoleName))
    return invalid_argument(
        "Invalid Role: invalid Name. Only alphanumeric characters, '-' and '_' are allowed");
  Status status = settle_name(role, "role", "Role", known);
  if (status.ok()) status = settle_links<AclPolicy>(role.policies, "policy", false, known);
  if (status.ok()) status = settle_identities(role, "role", false);
  set_hash(role);
  return status;
}

Status settle(AclToken& token, const AclChange& change, const Deciding& known) {
  return settle_token(token, change, known);
}

Status settle(AuthMethod& method, const AclChange&, const Deciding& known) {
  const std::string prefix = "Invalid Auth Method: ";
  if (method.name.empty()) return invalid_argument(prefix + "no Name is set");
  if (!model::is_acl_name(method.name, kLongestMethodName))
    return invalid_argument(prefix + "invalid Name. Only alphanumeric characters, '-' and '_' are allowed");
  if (const AuthMethodPtr before = state::find_acl<AuthMethod>(known.state, method.name)) {
    if (method.type.empty()) method.type = before->type;
    if (method.type != before->type) return invalid_argument("the Type field of an Auth Method is immutable");
  }
  if (!auth::is_method_type(method.type))
    return invalid_argument(prefix + "Type should be one of: [aws-iam jwt kubernetes]");
  if (method.max_token_ttl != Duration::zero() && method.max_token_ttl < kShortestTtl) {
    return invalid_argument("MaxTokenTTL " + base::format_go_duration(method.max_token_ttl) +
                            " cannot be less than " + base::format_go_duration(kShortestTtl));
  }
  if (!method.token_locality.empty() && method.token_locality != "local" && method.token_locality != "global")
    return invalid_argument(prefix + "TokenLocality should be one of 'local' or 'global'");
  Status valid = auth::check_method(method);
  return valid.ok() ? valid : Status(valid.code(), prefix + std::string(valid.message()));
}

Status settle(BindingRule& rule, const AclChange&, const Deciding& known) {
  const std::string prefix = "Invalid Binding Rule: ";
  if (rule.id.empty()) {
    rule.id = new_id<BindingRule>(known);
  } else {
    if (!base::is_uuid(rule.id)) return invalid_argument("Binding Rule ID invalid UUID");
    const BindingRulePtr before = state::find_acl<BindingRule>(known.state, rule.id);
    if (!before) return invalid_argument("cannot find binding rule " + rule.id);
    if (rule.auth_method.empty()) rule.auth_method = before->auth_method;
    if (rule.auth_method != before->auth_method)
      return invalid_argument("the AuthMethod field of an Binding Rule is immutable");
  }
  if (rule.auth_method.empty()) return invalid_argument(prefix + "no AuthMethod is set");
  const AuthMethodPtr method = state::find_acl<AuthMethod>(known.state, rule.auth_method);
  if (!method)
    return invalid_argument("cannot find auth method with name " + base::go_quote(rule.auth_method));
  if (rule.bind_vars && rule.bind_type != model::kBindsTemplate)
    return invalid_argument(prefix + "BindVars needs the BindType templated-policy");
  return auth::check_rule(rule, *method);
}

/// What becomes of the deletion of one record.
Status check_deletion(AclKind kind, const std::string& id, const Deciding& known) {
  if (kind == AclKind::kToken) {
    if (!base::is_uuid(id)) return invalid_argument("Accessor ID is missing or an invalid UUID");
    if (id == acl::kAnonymous)
      return invalid_argument("Delete operation not permitted on the anonymous token");
  } else {
    if (Status status = state::check_acl_id(kind, id); !status.ok()) return status;
  }
  const model::AclRecords found = state::get_acl_record(known.state, {.kind = kind, .id = id});
  if (found.empty()) {
    return base::failure(Code::kNotFound, base::Reason::kAclNotFound,
                         std::string(to_string(kind)) + " does not exist: ACL not found");
  }
  if (id == model::kGlobalManagement)
    return invalid_argument("Delete operation not permitted on the builtin global-management policy");
  if (id == model::kGlobalReadOnly)
    return invalid_argument("Delete operation not permitted on the builtin builtin/global-read-only policy");
  return {};
}

/// A new token that may do everything, if there was none or it is allowed again.
Status settle_bootstrap(AclChange& change, const Deciding& known) {
  if (const Index done = state::acl_bootstrap_index(known.state); done != 0) {
    const std::string reset = "reset index: " + std::to_string(done) + ")";
    if (change.reset_index == 0)
      return {Code::kPermissionDenied, "Permission denied: ACL bootstrap no longer allowed (" + reset};
    if (change.reset_index != done)
      return invalid_argument("Invalid bootstrap reset index (specified " +
                              std::to_string(change.reset_index) + ", " + reset);
  }
  AclToken token;
  if (!change.records.empty()) token = *std::get<AclTokenPtr>(change.records.front());
  if (!token.secret.empty() && !base::is_uuid(token.secret))
    return invalid_argument("uuid string is wrong length");
  if (!token.secret.empty() && is_taken(known, token.secret))
    return invalid_argument("Provided token cannot be used because a token with that secret already exists.");
  if (token.secret.empty()) (void)settle_id(token.secret, "SecretID", known);
  (void)settle_id(token.accessor, "AccessorID", known);
  if (token.description.empty()) token.description = "Bootstrap Token (Global Management)";
  token.policies = {{std::string(model::kGlobalManagement), ""}};
  token.created_at = base::format_timestamp(moment(known));
  set_hash(token);
  change.records = {std::make_shared<const AclToken>(std::move(token))};
  return {};
}

/// A token like another one, but with IDs of its own.
Status settle_clone(AclChange& change, const Deciding& known) {
  const AclTokenPtr model_token =
      change.ids.empty() ? nullptr : state::find_acl<AclToken>(known.state, change.ids.front());
  if (!model_token)
    return base::failure(Code::kUnauthenticated, base::Reason::kAclNotFound,
                         "token does not exist: ACL not found");
  if (model_token->expired(moment(known)))
    return base::failure(Code::kUnauthenticated, base::Reason::kAclNotFound,
                         "token is expired: ACL not found");
  if (!model_token->auth_method.empty())
    return invalid_argument("Cannot clone a token created from an auth method");
  AclToken token = *model_token;
  token.accessor.clear();
  token.secret.clear();
  if (!change.records.empty()) {
    const AclToken& asked = *std::get<AclTokenPtr>(change.records.front());
    if (!asked.description.empty()) token.description = asked.description;
  }
  change.verb = model::AclVerb::kSet;
  change.ids.clear();
  change.records = {std::make_shared<const AclToken>(std::move(token))};
  return {};
}

}  // namespace

Decision complete(model::AclCommand& command, const Deciding& known) {
  if (command.change->settled) return std::optional<model::Outcome>();
  auto change = std::make_shared<AclChange>(*command.change);
  Status status;
  if (change->verb == model::AclVerb::kClone) status = settle_clone(*change, known);
  if (change->verb == model::AclVerb::kBootstrap) {
    status = settle_bootstrap(*change, known);
  } else if (change->verb == model::AclVerb::kDelete) {
    for (const std::string& id : change->ids) {
      if (status.ok()) status = check_deletion(change->kind, id, known);
    }
  } else if (!change->from_replication) {
    for (model::AclRecord& record : change->records) {
      if (!status.ok()) break;
      std::visit(
          [&](auto& one) {
            auto settled = std::make_shared<std::remove_cvref_t<decltype(*one)>>(*one);
            status = settle(*settled, *change, known);
            one = std::move(settled);
          },
          record);
    }
  }
  if (!status.ok()) return status;
  command.change = std::move(change);
  return std::optional<model::Outcome>();
}

}  // namespace discovery::server
