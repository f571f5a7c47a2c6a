#pragma once

/// \file
/// Who may do what: tokens, the policies and roles that they carry, and the ways to get one by logging in
/// (https://developer.hashicorp.com/consul/docs/security/acl). Names are those of Consul's log and API.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/acl/rules.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"

namespace discovery::model {

/// The secret of the anonymous token.
inline constexpr std::string_view kAnonymousSecret = "anonymous";
/// What is shown instead of a secret to who may not change ACLs.
inline constexpr std::string_view kHiddenSecret = "<hidden>";

/// What a token or a role refers to. The log has only the ID, since things may be renamed.
struct AclLink {
  std::string id{};
  std::string name{};
};

/// Stands for a policy that lets a service and its proxy register, and find others.
struct ServiceIdentity {
  std::string service{};
  std::vector<std::string> datacenters{};  ///< where it counts; none: everywhere
};
/// Stands for a policy that lets an agent register its node, and find others.
struct NodeIdentity {
  std::string node{};
  std::string datacenter{};  ///< where it counts
};

/// What is filled into a policy template.
struct TemplateVariables {
  std::string name{};
};
/// Stands for the policy that a built-in template yields; see lib/model/acl/policy_templates.h.
struct TemplatedPolicy {
  std::string template_id{};
  std::string template_name{};
  std::optional<TemplateVariables> variables{};
  std::vector<std::string> datacenters{};  ///< where it applies; none: everywhere
};

struct AclPolicy {
  std::string id{};
  std::string name{};
  std::string description{};
  std::string rules{};                     ///< see lib/model/acl/rules.h
  std::vector<std::string> datacenters{};  ///< where it counts; none: everywhere
  std::string hash{};                      ///< 32 bytes, equal for equal contents
  RaftIndexes index{};
};

/// \name Policies that every cluster has
/// Their rules cannot be changed.
/// @{
inline constexpr std::string_view kGlobalManagement = "00000000-0000-0000-0000-000000000001";
inline constexpr std::string_view kGlobalReadOnly = "00000000-0000-0000-0000-000000000002";
AclPolicy global_management();
AclPolicy global_read_only();
/// @}

struct AclRole {
  std::string id{};
  std::string name{};
  std::string description{};
  std::vector<AclLink> policies{};
  std::vector<ServiceIdentity> service_identities{};
  std::vector<NodeIdentity> node_identities{};
  std::vector<TemplatedPolicy> templated_policies{};
  std::string hash{};
  RaftIndexes index{};
};

struct AclToken {
  std::string accessor{};
  std::string secret{};
  std::string description{};
  std::vector<AclLink> policies{};
  std::vector<AclLink> roles{};
  std::vector<ServiceIdentity> service_identities{};
  std::vector<NodeIdentity> node_identities{};
  std::vector<TemplatedPolicy> templated_policies{};
  bool local = false;         ///< counts in this datacenter only
  std::string auth_method{};  ///< that it came from; empty: somebody made it
  std::string expires_at{};   ///< RFC 3339; empty: never
  Duration ttl{};             ///< asked for instead of the former; never stored
  std::string created_at{};   ///< RFC 3339
  std::string hash{};
  RaftIndexes index{};

  bool expired(std::chrono::nanoseconds now) const;
};

/// The type of auth methods with a browser and a provider of OpenID Connect.
inline constexpr std::string_view kOidc = "oidc";

/// A way to get a token for a proof that somebody else gave.
struct AuthMethod {
  std::string name{};
  std::string type{};
  std::string display_name{};
  std::string description{};
  Duration max_token_ttl{};
  std::string token_locality{};  ///< "local" or "global"; empty: the former
  codec::Opaque config{};        ///< what follows from the type
  RaftIndexes index{};
};

/// What somebody who has logged in gets, if he is as the selector says.
struct BindingRule {
  std::string id{};
  std::string description{};
  std::string auth_method{};
  std::string selector{};
  std::string bind_type{};  ///< "service", "node", "role", kBindsPolicy or kBindsTemplate
  std::string bind_name{};  ///< of it; a template
  RaftIndexes index{};
  std::optional<TemplateVariables> bind_vars{};  ///< of kBindsTemplate; interpolated like `bind_name`
};
inline constexpr std::string_view kBindsPolicy = "policy";
inline constexpr std::string_view kBindsTemplate = "templated-policy";

template <class Record>
inline constexpr AclKind kAclKind = AclKind::kToken;
template <>
inline constexpr AclKind kAclKind<AclPolicy> = AclKind::kPolicy;
template <>
inline constexpr AclKind kAclKind<AclRole> = AclKind::kRole;
template <>
inline constexpr AclKind kAclKind<AuthMethod> = AclKind::kAuthMethod;
template <>
inline constexpr AclKind kAclKind<BindingRule> = AclKind::kBindingRule;
inline AclKind kind_of(const AclRecord& record) { return static_cast<AclKind>(record.index()); }
/// What messages call it: "token", "policy", "role", "auth method", "binding rule".
std::string_view to_string(AclKind kind);
/// The ID of a record, which of an auth method is its name.
const std::string& id_of(const AclRecord& record);

enum class AclVerb : std::uint8_t {
  kSet,
  kDelete,     ///< by `ids`
  kBootstrap,  ///< the first token, which may do everything; once, or with the index that resets it
  /// \name What the leader is asked for, and makes one of the others
  /// @{
  kLogin,       ///< a token for a proof
  kBeginLogin,  ///< the outcome's id is the URL at which a provider of OpenID Connect gives a proof
  kLogout,      ///< the end of the caller's own token
  kClone,       ///< a new token like that of ids.front(), with the description of the one in `records`
  /// @}
};

/// A change of who may do what. The records are all of one kind.
struct AclChange {
  AclVerb verb = AclVerb::kSet;
  AclKind kind = AclKind::kToken;
  std::vector<AclRecord> records{};
  std::vector<std::string> ids{};
  Index reset_index = 0;
  bool if_index = false;               ///< tokens are set only if their index is still what they say
  bool allow_missing_links = false;    ///< tokens and roles may refer to what is not there (yet)
  bool prohibit_unprivileged = false;  ///< no token is made that could do nothing
  bool from_replication = false;
  /// \name Of a request, not of the log
  /// @{
  bool creates = false;        ///< the ID that is named must be new
  bool settled = false;        ///< the leader's own words: nothing is to be completed
  std::string bearer{};        ///< of kLogin: the proof
  Labels meta{};               ///< likewise: what the token's description will tell
  std::string redirect_uri{};  ///< of kBeginLogin: where the provider is to send the browser
  std::string state{};         ///< of kLogin behind it: what came there with the proof
  std::string client_nonce{};  ///< of both: what shows that they come from the same client
                               /// @}
};

/// Whether a change is for the log, and not for the leader to carry out.
constexpr bool is_logged(AclVerb verb) { return verb < AclVerb::kLogin; }

/// Fills in the hash of a record's contents.
void set_hash(AclPolicy& policy);
void set_hash(AclRole& role);
void set_hash(AclToken& token);

/// \name Whether a name may be given
/// @{
/// kInvalidArgument with Consul's text.
Status check_policy_name(std::string_view name);
/// Letters, digits, '-' and '_', at most `longest`.
bool is_acl_name(std::string_view name, std::size_t longest);
/// The same in lower case only, beginning and ending with neither '-' nor '_'.
bool is_identity_name(std::string_view name);
/// @}

/// A policy that is derived and not stored. Its ID is the one that Consul shows: the rules in hexadecimal,
/// and the FNV-1a hash of nothing.
AclPolicyPtr synthetic_policy(std::string description, std::string rules,
                              std::vector<std::string> datacenters);

/// The rules that an identity stands for.
std::string rules_of(const ServiceIdentity& identity);
std::string rules_of(const NodeIdentity& identity);
/// Those of several policies. kPermissionDenied: nobody gets a right because what forbids it cannot be read.
Result<acl::Rules> rules_of(const std::vector<AclPolicyPtr>& policies);
/// The policies among the records that count in a datacenter.
std::vector<AclPolicyPtr> policies_in(const std::vector<AclRecord>& records, std::string_view datacenter);
/// Those of an agent's recovery token.
acl::Rules recovery_rules(const std::string& node);

template <class Archive, codec::Described<AclLink> R>
void describe(Archive& archive, R& link) {
  archive.field("ID", link.id);
  archive.field("Name", link.name);
}
template <class Archive, codec::Described<ServiceIdentity> R>
void describe(Archive& archive, R& identity) {
  archive.field("ServiceName", identity.service);
  archive.field("Datacenters", identity.datacenters, {.omit_empty = true});
}
template <class Archive, codec::Described<NodeIdentity> R>
void describe(Archive& archive, R& identity) {
  archive.field("NodeName", identity.node);
  archive.field("Datacenter", identity.datacenter);
}

template <class Archive, codec::Described<TemplateVariables> R>
void describe(Archive& archive, R& variables) {
  // Consul has "name" in JSON and "Name" in MessagePack, which is case-sensitive. 0.2 wrote "name" in both.
  constexpr bool kWritesMsgpack = std::is_const_v<R> && codec::TellsNone<Archive>;
  archive.field(kWritesMsgpack ? "Name" : "name", variables.name, {.omit_empty = true});
  if constexpr (!std::is_const_v<R>) archive.field("Name", variables.name);
}
template <class Archive, codec::Described<TemplatedPolicy> R>
void describe(Archive& archive, R& policy) {
  archive.field("TemplateID", policy.template_id, {.omit_empty = true});
  archive.field("TemplateName", policy.template_name, {.omit_empty = true});
  archive.field("TemplateVariables", policy.variables, {.omit_empty = true});
  archive.field("Datacenters", policy.datacenters, {.omit_empty = true});
}

template <class Archive, codec::Described<AclPolicy> R>
void describe(Archive& archive, R& policy) {
  archive.field("ID", policy.id);
  archive.field("Name", policy.name);
  archive.field("Description", policy.description);
  archive.field("Rules", policy.rules);
  archive.field("Datacenters", policy.datacenters, {.omit_empty = true});
  archive.bytes("Hash", policy.hash, {.null_if_empty = true});
  archive.field("CreateIndex", policy.index.create);
  archive.field("ModifyIndex", policy.index.modify);
}

/// What tokens and roles have in common.
template <class Archive>
void describe_rights(Archive& archive, auto& record) {
  archive.field("ServiceIdentities", record.service_identities, {.omit_empty = true});
  archive.field("NodeIdentities", record.node_identities, {.omit_empty = true});
  archive.field("TemplatedPolicies", record.templated_policies, {.omit_empty = true});
}

template <class Archive, codec::Described<AclRole> R>
void describe(Archive& archive, R& role) {
  archive.field("ID", role.id);
  archive.field("Name", role.name);
  archive.field("Description", role.description);
  archive.field("Policies", role.policies, {.omit_empty = true});
  describe_rights(archive, role);
  archive.bytes("Hash", role.hash, {.null_if_empty = true});
  archive.field("CreateIndex", role.index.create);
  archive.field("ModifyIndex", role.index.modify);
}

template <class Archive, codec::Described<AclToken> R>
void describe(Archive& archive, R& token) {
  archive.field("AccessorID", token.accessor);
  archive.field("SecretID", token.secret);
  archive.field("Description", token.description);
  archive.field("Policies", token.policies, {.omit_empty = true});
  archive.field("Roles", token.roles, {.omit_empty = true});
  describe_rights(archive, token);
  archive.field("Local", token.local);
  archive.field("AuthMethod", token.auth_method, {.omit_empty = true});
  // Go's zero time would be another thing than none.
  if (!std::is_const_v<R> || !token.expires_at.empty()) archive.time("ExpirationTime", token.expires_at);
  archive.duration("ExpirationTTL", token.ttl, {.omit_empty = true});
  archive.time("CreateTime", token.created_at);
  archive.bytes("Hash", token.hash, {.null_if_empty = true});
  archive.field("CreateIndex", token.index.create);
  archive.field("ModifyIndex", token.index.modify);
}

template <class Archive, codec::Described<AuthMethod> R>
void describe(Archive& archive, R& method) {
  archive.field("Name", method.name);
  archive.field("Type", method.type);
  archive.field("DisplayName", method.display_name, {.omit_empty = true});
  archive.field("Description", method.description, {.omit_empty = true});
  archive.duration("MaxTokenTTL", method.max_token_ttl, {.omit_empty = true});
  archive.field("TokenLocality", method.token_locality, {.omit_empty = true});
  archive.field("Config", method.config);
  archive.field("CreateIndex", method.index.create);
  archive.field("ModifyIndex", method.index.modify);
}

template <class Archive, codec::Described<BindingRule> R>
void describe(Archive& archive, R& rule) {
  archive.field("ID", rule.id);
  archive.field("Description", rule.description);
  archive.field("AuthMethod", rule.auth_method);
  archive.field("Selector", rule.selector);
  archive.field("BindType", rule.bind_type);
  archive.field("BindName", rule.bind_name);
  archive.field("BindVars", rule.bind_vars, {.omit_empty = true});
  archive.field("CreateIndex", rule.index.create);
  archive.field("ModifyIndex", rule.index.modify);
}

/// What a login begins with, or ends with, as HTTP and RPC have it.
struct LoginRequest {
  /// A proof in hand; or the two steps of OpenID Connect.
  enum class Step : std::uint8_t { kPlain, kAuthUrl, kCallback };
  Step step = Step::kPlain;
  AclChange change{.verb = step == Step::kAuthUrl ? AclVerb::kBeginLogin : AclVerb::kLogin, .ids = {""}};
};
template <class Archive, codec::Described<LoginRequest> R>
void describe(Archive& archive, R& login) {
  using Step = LoginRequest::Step;
  archive.field("AuthMethod", login.change.ids.front());
  if (login.step == Step::kPlain) archive.field("BearerToken", login.change.bearer);
  if (login.step != Step::kPlain) archive.field("ClientNonce", login.change.client_nonce);
  if (login.step == Step::kAuthUrl) archive.field("RedirectURI", login.change.redirect_uri);
  if (login.step != Step::kCallback) return archive.field("Meta", login.change.meta);
  archive.field("Code", login.change.bearer);
  archive.field("State", login.change.state);
}

/// \name Records in lists, which say less
/// @{
struct PolicyRow {
  const AclPolicy& policy;
};
template <class Archive>
void describe(Archive& archive, const PolicyRow& row) {
  archive.field("ID", row.policy.id);
  archive.field("Name", row.policy.name);
  archive.field("Description", row.policy.description);
  archive.field("Datacenters", row.policy.datacenters, {.null_if_empty = true});
  archive.bytes("Hash", row.policy.hash, {.null_if_empty = true});
  archive.field("CreateIndex", row.policy.index.create);
  archive.field("ModifyIndex", row.policy.index.modify);
}
struct MethodRow {
  const AuthMethod& method;
};
template <class Archive>
void describe(Archive& archive, const MethodRow& row) {
  const codec::FieldOptions optional{.omit_empty = true};
  archive.field("Name", row.method.name);
  archive.field("Type", row.method.type);
  archive.field("DisplayName", row.method.display_name, optional);
  archive.field("Description", row.method.description, optional);
  archive.duration("MaxTokenTTL", row.method.max_token_ttl, optional);
  archive.field("TokenLocality", row.method.token_locality, optional);
  archive.field("CreateIndex", row.method.index.create);
  archive.field("ModifyIndex", row.method.index.modify);
}
inline PolicyRow row_of(const AclPolicy& policy) { return {policy}; }
inline MethodRow row_of(const AuthMethod& method) { return {method}; }
template <class Record>
const Record& row_of(const Record& record) {
  return record;
}
/// @}

}  // namespace discovery::model
