#include "lib/cluster/state/acl.h"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <variant>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/uuid.h"
#include "lib/model/acl/policy_templates.h"

namespace discovery::state {
namespace {

using model::AclChange;
using model::AclKind;
using model::AclLink;
using model::AclPolicy;
using model::AclPolicyPtr;
using model::AclRecord;
using model::AclRecords;
using model::AclRole;
using model::AclRolePtr;
using model::AclToken;
using model::AclTokenPtr;
using model::AuthMethod;
using model::BindingRule;

/// The row that says when the first token was made that may do everything.
constexpr std::string_view kBootstrapRow = "acl-token-bootstrap";

std::string prefix_of(AclKind kind) { return {static_cast<char>('0' + static_cast<int>(kind)), '\0'}; }
std::string row_key(AclKind kind, std::string_view id) { return prefix_of(kind) + lower(id); }

/// Secrets are told apart by each letter.
std::string secret_key(std::string_view secret) { return prefix_of(AclKind::kToken) + std::string(secret); }

/// \name When tokens expire
/// In the table of names, in the order of time.
/// @{
constexpr std::string_view kExpirations{"expires\0", 8};
constexpr int kDigits = 20;
std::string expiration_key(std::chrono::nanoseconds when, std::string_view accessor) {
  const std::string number = std::to_string(std::max<std::int64_t>(when.count(), 0));
  std::string key(kExpirations);
  key.append(static_cast<std::size_t>(kDigits) - number.size(), '0').append(number);
  return key.append(1, '\0').append(accessor);
}
std::chrono::nanoseconds expiration_of(std::string_view key) {
  return std::chrono::nanoseconds(std::stoll(std::string(key.substr(kExpirations.size(), kDigits))));
}
/// @}

/// What other names a record is found by.
std::vector<std::string> names_of(const AclRecord& record) {
  if (const auto* token = std::get_if<AclTokenPtr>(&record)) {
    std::vector<std::string> names{secret_key((*token)->secret)};
    if (const auto end = base::parse_timestamp((*token)->expires_at))
      names.push_back(expiration_key(*end, (*token)->accessor));
    return names;
  }
  if (const auto* policy = std::get_if<AclPolicyPtr>(&record))
    return {row_key(AclKind::kPolicy, (*policy)->name)};
  if (const auto* role = std::get_if<AclRolePtr>(&record)) return {row_key(AclKind::kRole, (*role)->name)};
  return {};
}

/// The stored record, with the links that it was written with. `state` is a transaction or a snapshot.
template <class Record, class State>
std::shared_ptr<const Record> find_stored(const State& state, std::string_view id) {
  const auto* leaf = state.template table<AclTable>().find(row_key(model::kAclKind<Record>, id));
  return leaf == nullptr ? nullptr : std::get<std::shared_ptr<const Record>>(leaf->value());
}

template <class Record, class State>
std::shared_ptr<const Record> find_named(const State& state, const std::string& name) {
  const auto* leaf = state.template table<AclNameTable>().find(name);
  return leaf == nullptr ? nullptr : find_stored<Record>(state, leaf->value());
}

void touch(Transaction& tx, AclKind kind) {
  tx.bump(acl_row(kind));
  tx.touched().add(Topic::kAcl);
}

void erase(Transaction& tx, const AclRecord& record) {
  for (const std::string& name : names_of(record)) tx.erase<AclNameTable>(name);
  tx.erase<AclTable>(row_key(kind_of(record), id_of(record)));
  tx.touched().add(Topic::kAclRecord, base::to_lower(id_of(record)));
}

/// Takes the place of `before`, if that is there.
template <class Record>
AclRecord store(Transaction& tx, Record record, const std::shared_ptr<const Record>& before) {
  record.index = {before ? before->index.create : tx.index(), tx.index()};
  if (before) erase(tx, before);
  AclRecord stored = std::make_shared<const Record>(std::move(record));
  put_back(tx, stored);
  touch(tx, kind_of(stored));
  if (!before) tx.touched().add(Topic::kAclRecord, base::to_lower(id_of(stored)));
  return stored;
}

/// Links whose ends are there. Without `allow_missing` a missing one is refused.
template <class Record>
Result<std::size_t> count_links(const Transaction& tx, const std::vector<AclLink>& links,
                                bool allow_missing) {
  std::size_t valid = 0;
  for (const AclLink& link : links) {
    if (link.id.empty())
      return refused("Encountered a Token with " + std::string(to_string(model::kAclKind<Record>)) +
                     " linked by Name in the state store");
    if (find_stored<Record>(tx, link.id)) {
      ++valid;
    } else if (!allow_missing) {
      return refused("No such " + std::string(to_string(model::kAclKind<Record>)) + " with ID: " + link.id);
    }
  }
  return valid;
}

Status check_identities(const auto& record) {
  for (const model::ServiceIdentity& identity : record.service_identities) {
    if (identity.service.empty())
      return refused("Encountered an empty service identity name in the state store");
  }
  for (const model::NodeIdentity& identity : record.node_identities) {
    if (identity.node.empty() || identity.datacenter.empty())
      return refused("Encountered an incomplete node identity in the state store");
  }
  return {};
}

/// Sets one record. Empty: its comparison lost.
Result<std::optional<AclRecord>> set(Transaction& tx, const AclTokenPtr& token, const AclChange& change) {
  if (token->secret.empty()) return refused("Missing ACL Token SecretID");
  if (token->accessor.empty()) return refused("Missing ACL Token AccessorID");
  if (change.from_replication && token->local) return refused("Cannot replicate local tokens");
  const AclTokenPtr before = find_stored<AclToken>(tx, token->accessor);
  if (change.if_index && token->index.modify != (before ? before->index.modify : 0))
    return std::optional<AclRecord>();
  const auto policies = count_links<AclPolicy>(tx, token->policies, change.allow_missing_links);
  if (!policies.ok()) return policies.status();
  const auto roles = count_links<AclRole>(tx, token->roles, change.allow_missing_links);
  if (!roles.ok()) return roles.status();
  if (!token->auth_method.empty() && !change.from_replication &&
      !find_stored<AuthMethod>(tx, token->auth_method))
    return refused("No such auth method with Name: " + token->auth_method);
  if (Status status = check_identities(*token); !status.ok()) return status;
  const bool privileged = *policies + *roles + token->service_identities.size() +
                              token->node_identities.size() + token->templated_policies.size() >
                          0;
  if (change.prohibit_unprivileged && !privileged) return refused("Token has no privileges");
  if (before && before->secret != token->secret) return refused("The ACL Token SecretID field is immutable");
  return std::optional(store(tx, *token, before));
}

template <class Record>
Status check_name(const Transaction& tx, const Record& record, const std::shared_ptr<const Record>& before) {
  if (record.id.empty() || record.name.empty())
    return refused("Missing ID or Name of an ACL " + std::string(to_string(model::kAclKind<Record>)));
  const auto named = find_named<Record>(tx, row_key(model::kAclKind<Record>, record.name));
  if (named && named->id != record.id && (!before || lower(before->name) != lower(record.name))) {
    return refused("A " + std::string(to_string(model::kAclKind<Record>)) + " with name " +
                   base::go_quote(record.name) + " already exists");
  }
  return {};
}

Result<std::optional<AclRecord>> set(Transaction& tx, const AclPolicyPtr& policy, const AclChange&) {
  const AclPolicyPtr before = find_stored<AclPolicy>(tx, policy->id);
  if (Status status = check_name(tx, *policy, before); !status.ok()) return status;
  return std::optional(store(tx, *policy, before));
}

Result<std::optional<AclRecord>> set(Transaction& tx, const AclRolePtr& role, const AclChange& change) {
  const AclRolePtr before = find_stored<AclRole>(tx, role->id);
  if (Status status = check_name(tx, *role, before); !status.ok()) return status;
  const auto policies = count_links<AclPolicy>(tx, role->policies, change.allow_missing_links);
  if (!policies.ok()) return policies.status();
  if (Status status = check_identities(*role); !status.ok()) return status;
  return std::optional(store(tx, *role, before));
}

Result<std::optional<AclRecord>> set(Transaction& tx, const model::AuthMethodPtr& method, const AclChange&) {
  if (method->name.empty() || method->type.empty()) return refused("Missing ACL Auth Method Name or Type");
  return std::optional(store(tx, *method, find_stored<AuthMethod>(tx, method->name)));
}

Result<std::optional<AclRecord>> set(Transaction& tx, const model::BindingRulePtr& rule, const AclChange&) {
  if (rule->id.empty()) return refused("Missing ACL Binding Rule ID");
  if (!find_stored<AuthMethod>(tx, rule->auth_method))
    return refused("failed inserting acl binding rule: auth method not found");
  return std::optional(store(tx, *rule, find_stored<BindingRule>(tx, rule->id)));
}

/// What came from an auth method goes with it. Tokens of the other locality stay: they may be those of the
/// primary datacenter's method of the same name.
template <class Record>
void erase_from_method(Transaction& tx, const AuthMethod& method) {
  AclRecords doomed;
  tx.table<AclTable>().scan(prefix_of(model::kAclKind<Record>), [&](const AclTable::Leaf& leaf) {
    const Record& record = *std::get<std::shared_ptr<const Record>>(leaf.value());
    if constexpr (requires { record.local; }) {
      if (record.local == (method.token_locality == "global")) return;
    }
    if (lower(record.auth_method) == lower(method.name)) doomed.push_back(leaf.value());
  });
  for (const AclRecord& record : doomed) erase(tx, record);
  if (!doomed.empty()) touch(tx, model::kAclKind<Record>);
}

Status erase(Transaction& tx, AclKind kind, const std::string& id) {
  const auto* leaf = tx.table<AclTable>().find(row_key(kind, id));
  if (leaf == nullptr) return {};
  if (kind == AclKind::kToken && id == acl::kAnonymous)
    return refused("Deletion of the builtin anonymous token is not permitted");
  if (kind == AclKind::kPolicy && (id == model::kGlobalManagement || id == model::kGlobalReadOnly))
    return refused("Deletion of the builtin global policies is not permitted");
  const AclRecord doomed = leaf->value();
  erase(tx, doomed);
  touch(tx, kind);
  if (const auto* method = std::get_if<model::AuthMethodPtr>(&doomed)) {
    erase_from_method<BindingRule>(tx, **method);
    erase_from_method<AclToken>(tx, **method);
  }
  return {};
}

/// With the names that the things have now.
template <class Record, class State>
void refresh(const State& state, std::vector<AclLink>& links) {
  std::vector<AclLink> fresh;
  for (AclLink& link : links) {
    if (const auto end = find_stored<Record>(state, link.id))
      fresh.push_back({std::move(link.id), end->name});
  }
  links = std::move(fresh);
}

template <class Record, class State>
std::shared_ptr<const Record> refreshed(const State& state, std::shared_ptr<const Record> record) {
  if constexpr (requires { record->policies; }) {
    if (!record) return record;
    auto copy = std::make_shared<Record>(*record);
    refresh<AclPolicy>(state, copy->policies);
    if constexpr (requires { copy->roles; }) refresh<AclRole>(state, copy->roles);
    return copy;
  } else {
    return record;
  }
}

}  // namespace

std::string_view acl_row(AclKind kind) {
  constexpr std::array<std::string_view, 5> kRows = {"acl-tokens", "acl-policies", "acl-roles",
                                                     "acl-auth-methods", "acl-binding-rules"};
  return kRows.at(static_cast<std::size_t>(kind));
}

Result<AclRecords> change_acl(Transaction& tx, const AclChange& change) {
  if (change.verb == model::AclVerb::kDelete) {
    for (const std::string& id : change.ids) {
      if (Status status = erase(tx, change.kind, id); !status.ok()) return status;
    }
    return AclRecords();
  }
  if (change.verb == model::AclVerb::kBootstrap) {
    const Index done = tx.index(kBootstrapRow);
    if (done != 0 && change.reset_index == 0) return refused("ACL bootstrap no longer allowed");
    if (done != 0 && change.reset_index != done) return refused("Invalid ACL bootstrap reset index");
    tx.bump(kBootstrapRow);
  }
  AclRecords stored;
  for (const AclRecord& record : change.records) {
    auto one = std::visit([&](const auto& kind) { return set(tx, kind, change); }, record);
    if (!one.ok()) return one.status();
    if (*one) stored.push_back(**std::move(one));
  }
  for (AclRecord& record : stored)
    std::visit([&](auto& one) { one = refreshed(tx, std::move(one)); }, record);
  return stored;
}

template <class Record>
std::shared_ptr<const Record> find_acl(const Snapshot& snapshot, std::string_view id) {
  return refreshed(snapshot, find_stored<Record>(snapshot, id));
}
template AclTokenPtr find_acl<AclToken>(const Snapshot&, std::string_view);
template AclPolicyPtr find_acl<AclPolicy>(const Snapshot&, std::string_view);
template AclRolePtr find_acl<AclRole>(const Snapshot&, std::string_view);
template model::AuthMethodPtr find_acl<AuthMethod>(const Snapshot&, std::string_view);
template model::BindingRulePtr find_acl<BindingRule>(const Snapshot&, std::string_view);

template <class Record>
std::shared_ptr<const Record> find_acl_by_name(const Snapshot& snapshot, std::string_view name) {
  return refreshed(snapshot, find_named<Record>(snapshot, row_key(model::kAclKind<Record>, name)));
}
template AclPolicyPtr find_acl_by_name<AclPolicy>(const Snapshot&, std::string_view);
template AclRolePtr find_acl_by_name<AclRole>(const Snapshot&, std::string_view);

AclTokenPtr find_token_by_secret(const Snapshot& snapshot, std::string_view secret) {
  return refreshed(snapshot, find_named<AclToken>(snapshot, secret_key(secret)));
}

std::vector<std::string> records_behind(const Snapshot& snapshot, const AclToken& token) {
  std::vector<std::string> ids{base::to_lower(token.accessor)};
  const auto add = [&](const std::vector<AclLink>& links) {
    for (const AclLink& link : links) ids.push_back(base::to_lower(link.id));
  };
  add(token.policies);
  add(token.roles);
  for (const AclLink& link : token.roles) {
    if (const AclRolePtr role = find_stored<AclRole>(snapshot, link.id)) add(role->policies);
  }
  return ids;
}

std::vector<AclPolicyPtr> policies_of(const Snapshot& snapshot, const AclToken& token,
                                      std::string_view datacenter) {
  std::vector<AclPolicyPtr> policies;
  // Synthetic policies for different datacenters share an ID.
  std::set<std::pair<std::string_view, std::vector<std::string>>> known;
  const auto add = [&](const AclPolicyPtr& policy) {
    if (!policy) return;
    const std::vector<std::string>& where = policy->datacenters;
    const bool counts = datacenter.empty() || where.empty() ||
                        std::find(where.begin(), where.end(), datacenter) != where.end();
    if (counts && known.emplace(policy->id, where).second) policies.push_back(policy);
  };
  const auto add_links = [&](const auto& record) {
    for (const AclLink& link : record.policies) add(find_stored<AclPolicy>(snapshot, link.id));
  };
  const auto add_identities = [&](const auto& record) {
    for (const model::ServiceIdentity& identity : record.service_identities)
      add(model::synthetic_policy("synthetic policy for service identity " + base::go_quote(identity.service),
                                  rules_of(identity), identity.datacenters));
    for (const model::NodeIdentity& identity : record.node_identities)
      add(model::synthetic_policy("synthetic policy for node identity " + base::go_quote(identity.node),
                                  rules_of(identity), {identity.datacenter}));
    for (const model::TemplatedPolicy& policy : record.templated_policies) add(render(policy));
  };
  std::vector<AclRolePtr> roles;
  for (const AclLink& link : token.roles) {
    if (AclRolePtr role = find_stored<AclRole>(snapshot, link.id)) roles.push_back(std::move(role));
  }
  add_links(token);
  for (const AclRolePtr& role : roles) add_links(*role);
  add_identities(token);
  for (const AclRolePtr& role : roles) add_identities(*role);
  return policies;
}

Index acl_bootstrap_index(const Snapshot& snapshot) { return snapshot.index(kBootstrapRow); }

std::vector<std::string> expired_tokens(const Snapshot& snapshot, std::chrono::nanoseconds now,
                                        std::size_t most) {
  std::vector<std::string> expired;
  snapshot.table<AclNameTable>().scan(kExpirations, [&](const AclNameTable::Leaf& leaf) {
    if (expired.size() == most || expiration_of(leaf.key()) > now) return false;
    expired.push_back(leaf.value());
    return true;
  });
  return expired;
}

std::optional<std::chrono::nanoseconds> next_expiration(const Snapshot& snapshot) {
  std::optional<std::chrono::nanoseconds> next;
  snapshot.table<AclNameTable>().scan(kExpirations, [&](const AclNameTable::Leaf& leaf) {
    next = expiration_of(leaf.key());
    return false;
  });
  return next;
}

Status check_acl_id(AclKind kind, std::string_view id) {
  Status status = kind == AclKind::kAuthMethod ? Status() : base::check_uuid_key(id);
  if (status.ok()) return status;
  return invalid_argument("failed acl " + std::string(to_string(kind)) +
                          " lookup: " + std::string(status.message()));
}

AclRecords get_acl_record(const Snapshot& snapshot, const model::GetAclRecord& query) {
  AclRecords found;
  const auto take = [&](const auto& record) {
    if (record) found.emplace_back(record);
  };
  switch (query.kind) {
    case AclKind::kToken:
      take(query.secret.empty() ? find_acl<AclToken>(snapshot, query.id)
                                : find_token_by_secret(snapshot, query.secret));
      break;
    case AclKind::kPolicy:
      take(query.name.empty() ? find_acl<AclPolicy>(snapshot, query.id)
                              : find_acl_by_name<AclPolicy>(snapshot, query.name));
      break;
    case AclKind::kRole:
      take(query.name.empty() ? find_acl<AclRole>(snapshot, query.id)
                              : find_acl_by_name<AclRole>(snapshot, query.name));
      break;
    case AclKind::kAuthMethod:
      take(find_acl<AuthMethod>(snapshot, query.id));
      break;
    case AclKind::kBindingRule:
      take(find_acl<BindingRule>(snapshot, query.id));
      break;
  }
  if (!query.expanded || found.empty() || query.kind != AclKind::kToken) return found;
  const AclTokenPtr token = std::get<AclTokenPtr>(found.front());
  for (const AclPolicyPtr& policy : policies_of(snapshot, *token, "")) take(policy);
  for (const AclLink& link : token->roles) take(find_acl<AclRole>(snapshot, link.id));
  return found;
}

AclRecords list_acl_records(const Snapshot& snapshot, const model::ListAclRecords& query) {
  AclRecords found;
  const auto links_to = [](const std::vector<AclLink>& links, const std::string& id) {
    return id.empty() ||
           std::any_of(links.begin(), links.end(), [&](const AclLink& link) { return link.id == id; });
  };
  const auto is_wanted = [&](const auto& record) {
    if constexpr (requires { record.policies; }) {
      if (!links_to(record.policies, query.policy_id)) return false;
    }
    if constexpr (requires { record.roles; }) {
      if (!links_to(record.roles, query.role_id) || (query.global_only && record.local)) return false;
      const auto is_named = [&](const auto& identity) { return identity.service == query.service; };
      const auto is_templated = [&](const model::TemplatedPolicy& policy) {
        return policy.template_name == model::kServiceTemplate && policy.variables &&
               policy.variables->name == query.service;
      };
      if (!query.service.empty() &&
          std::none_of(record.templated_policies.begin(), record.templated_policies.end(), is_templated) &&
          std::none_of(record.service_identities.begin(), record.service_identities.end(), is_named))
        return false;
    }
    if constexpr (requires { record.auth_method; }) {
      if (!query.auth_method.empty() && lower(record.auth_method) != lower(query.auth_method)) return false;
    }
    return true;
  };
  const auto take = [&](const AclRecord& record) {
    std::visit(
        [&](const auto& one) {
          if (is_wanted(*one)) found.emplace_back(refreshed(snapshot, one));
        },
        record);
  };
  const bool has_names = query.kind == AclKind::kPolicy || query.kind == AclKind::kRole;
  if (!query.ids.empty()) {
    for (const std::string& id : query.ids) {
      if (const auto* row = snapshot.table<AclTable>().find(row_key(query.kind, id))) take(row->value());
    }
  } else if (has_names) {
    snapshot.table<AclNameTable>().scan(prefix_of(query.kind), [&](const AclNameTable::Leaf& leaf) {
      if (const auto* row = snapshot.table<AclTable>().find(row_key(query.kind, leaf.value()));
          row != nullptr)
        take(row->value());
    });
  } else {
    snapshot.table<AclTable>().scan(prefix_of(query.kind),
                                    [&](const AclTable::Leaf& leaf) { take(leaf.value()); });
  }
  return found;
}

void put_back(Transaction& tx, const AclRecord& record) {
  for (const std::string& name : names_of(record)) tx.put<AclNameTable>(name, id_of(record));
  tx.put<AclTable>(row_key(kind_of(record), id_of(record)), record);
}

}  // namespace discovery::state
