// /v1/acl and /v1/agent/token: tokens, policies, roles and logins. All answer 401 if ACLs are disabled.

#include "lib/model/acl/acl.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/cluster_replies.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/acl/policy_templates.h"
#include "lib/model/acl/subject.h"

namespace discovery::http::v1 {
namespace {

using model::AclChange;
using model::AclKind;
using model::AclRecord;
using model::AclRecords;

/// A record as Consul shows it: a token's description does not have the subject of its login.
AclRecord without_subject(const AclRecord& record) {
  const auto* token = std::get_if<model::AclTokenPtr>(&record);
  if (token == nullptr || model::login_subject(**token).empty()) return record;
  auto shown = std::make_shared<model::AclToken>(**token);
  model::set_login_subject(*shown, {});
  return model::AclTokenPtr(std::move(shown));
}

/// How messages speak of a kind of records.
struct Wording {
  std::string_view body;      ///< "Policy decoding failed"
  std::string_view missing;   ///< "Missing policy ID"
  std::string_view mismatch;  ///< "Policy ID in URL and payload do not match"
};
/// By AclKind.
constexpr std::array<Wording, 5> kWordings{{
    {"Token", "Missing token AccessorID", "Token Accessor ID in URL and payload do not match"},
    {"Policy", "Missing policy ID", "Policy ID in URL and payload do not match"},
    {"Role", "Missing role ID", "Role ID in URL and payload do not match"},
    {"AuthMethod", "Missing auth method name", "AuthMethod Name in URL and payload do not match"},
    {"BindingRule", "Missing binding rule ID", "BindingRule ID in URL and payload do not match"},
}};
const Wording& wording(AclKind kind) { return kWordings.at(static_cast<std::size_t>(kind)); }

/// Answers where there are no ACLs; returns whether it did.
bool refuse_without_acls(const Request& request, Reply& reply) {
  if (request.context.options.acl_enabled) return false;
  std::move(reply).text(401, "ACL support disabled");
  return true;
}

void render_list(std::string& out, const model::Value& value, codec::JsonStyle style) {
  codec::JsonWriter writer(out, style);
  writer.begin_array();
  if (const auto* records = std::get_if<AclRecords>(&value)) {
    for (const AclRecord& record : *records) {
      writer.element();
      std::visit([&](const auto& one) { writer.value(model::row_of(*one)); }, without_subject(record));
    }
  }
  writer.end_array();
}

std::string to_json(const AclRecord& record, codec::JsonStyle style) {
  return std::visit([&](const auto& one) { return codec::to_json(*one, style); }, without_subject(record));
}

void render_one(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto* records = std::get_if<AclRecords>(&value);
  if (records != nullptr && !records->empty()) out += to_json(records->front(), style);
}

bool is_empty(const model::Value& value) {
  const auto* records = std::get_if<AclRecords>(&value);
  return records == nullptr || records->empty();
}

constexpr View kList{.render = render_list, .shows_consistency = false};
constexpr View kRecord{
    .render = render_one, .is_missing = is_empty, .meta_when_missing = false, .shows_consistency = false};

/// Reads what shapes a read; returns whether it could.
bool read_params(const Request& request, Reply& reply, ReadParams& params) {
  Status status = check_namespace(request);
  if (status.ok()) status = parse_read(request, params);
  if (!status.ok()) std::move(reply).refuse(status);
  return status.ok();
}

void list(Request& request, Reply reply, model::ListAclRecords query) {
  if (refuse_without_acls(request, reply)) return;
  ReadParams params;
  if (!read_params(request, reply, params)) return;
  params.read.filter.clear();
  show(request, std::move(reply), std::move(query), std::move(params), kList);
}

/// A record that is not a token; those are told of otherwise.
void show_one(Request& request, Reply reply, model::GetAclRecord query) {
  ReadParams params;
  if (!read_params(request, reply, params)) return;
  const std::string refusal =
      "Requested " + std::string(to_string(query.kind)) + " does not exist: ACL not found";
  const Request& asked = request;
  params.read.filter.clear();
  request.note_read(query);
  ask(asked.context, std::move(reply), std::move(query), params.read,
      [refusal](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return fail_with_meta(std::move(held), answer.status());
        if (is_empty(answer->value())) return std::move(held).text(404, refusal);
        const auto& records = std::get<AclRecords>(answer->value());
        std::string json = to_json(records.front(), held.style());
        send_json(std::move(held), answer->meta, std::move(json));
      });
}

/// A token with all that it refers to.
void write_expanded(codec::JsonWriter& writer, const AclRecords& records, const Options& options) {
  const auto write_all = [&]<class Record>(std::string_view name, const std::shared_ptr<const Record>&) {
    writer.key(name);
    const auto is_one = [](const AclRecord& record) {
      return std::holds_alternative<std::shared_ptr<const Record>>(record);
    };
    if (std::none_of(records.begin() + 1, records.end(), is_one)) return writer.null();
    writer.begin_array();
    for (const AclRecord& record : records) {
      if (!is_one(record)) continue;
      writer.element();
      writer.value(*std::get<std::shared_ptr<const Record>>(record));
    }
    writer.end_array();
  };
  writer.begin_object();
  describe(writer, *std::get<model::AclTokenPtr>(without_subject(records.front())));
  write_all("ExpandedPolicies", model::AclPolicyPtr());
  write_all("ExpandedRoles", model::AclRolePtr());
  writer.key("NamespaceDefaultPolicyIDs");
  writer.null();
  writer.key("NamespaceDefaultRoleIDs");
  writer.null();
  writer.field("AgentACLDefaultPolicy", std::string_view(options.acls_default_allow() ? "allow" : "deny"));
  writer.field("AgentACLDownPolicy", options.acl_down_policy);
  writer.field("ResolvedByAgent", options.node_name);
  writer.end_object();
}

void show_token(Request& request, Reply reply, model::GetAclRecord query) {
  ReadParams params;
  if (!read_params(request, reply, params)) return;
  const Status missing(Code::kUnauthenticated, "token does not exist: ACL not found");
  if (query.id.empty() && query.secret.empty()) return fail_with_meta(std::move(reply), missing);
  const bool expanded = query.expanded;
  params.read.filter.clear();
  request.note_read(query);
  ask(request.context, std::move(reply), std::move(query), params.read,
      [missing, expanded, &context = request.context](Reply held, const Result<model::Answer>& answer) {
        if (!answer.ok()) return fail_with_meta(std::move(held), answer.status());
        if (is_empty(answer->value())) return fail_with_meta(std::move(held), missing);
        const auto& records = std::get<AclRecords>(answer->value());
        std::string json;
        if (expanded) {
          codec::JsonWriter writer(json, held.style());
          write_expanded(writer, records, context.options);
        } else {
          json = to_json(records.front(), held.style());
        }
        send_json(std::move(held), answer->meta, std::move(json));
      });
}

template <class T>
void send_value(Reply reply, const T& value) {
  std::string json = codec::to_json(value, reply.style());
  std::move(reply).json(std::move(json));
}

/// Has a change made, and shows the record that came of it, if there is one.
void change(const Request& request, Reply reply, AclChange asked) {
  const AclKind kind = asked.kind;
  const bool deletes = asked.verb == model::AclVerb::kDelete;
  const bool bootstraps = asked.verb == model::AclVerb::kBootstrap;
  const bool directs = asked.verb == model::AclVerb::kBeginLogin;
  model::AclCommand command{std::make_shared<const AclChange>(std::move(asked))};
  request.apply(std::move(command), request.call())
      .then([reply = std::move(reply), kind, deletes, directs,
             bootstraps](const Result<model::Outcome>& outcome) mutable {
        if (!outcome.ok()) {
          if (!deletes || outcome.status().code() != Code::kNotFound)
            return std::move(reply).fail(outcome.status());
          return std::move(reply).text(404, "Cannot find " + std::string(to_string(kind)) + " to delete");
        }
        if (directs) return send_value(std::move(reply), model::Labels{{"AuthURL", outcome->id}});
        const auto* records =
            outcome->details ? std::get_if<AclRecords>(&outcome->details->value()) : nullptr;
        if (records == nullptr || records->empty()) return std::move(reply).json("true");
        std::string json = to_json(records->front(), reply.style());
        if (bootstraps) {
          json.clear();
          codec::JsonWriter writer(json, reply.style());
          const model::AclToken& token = *std::get<model::AclTokenPtr>(records->front());
          writer.begin_object();
          writer.field("ID", token.secret);
          describe(writer, token);
          writer.end_object();
        }
        std::move(reply).json(std::move(json));
      });
}

/// What a record is called by: its ID, or its name.
std::string& key_of(model::AclToken& token) { return token.accessor; }
std::string& key_of(model::AuthMethod& method) { return method.name; }
std::string& key_of(auto& other) { return other.id; }

/// Decodes a body, or answers what is wrong with it; returns whether it could.
template <class Body>
bool read_acl_body(Request& request, Reply& reply, std::string_view prefix, Body& body) {
  if (refuse_large_body(request, reply, request.context.options.max_body_size)) return false;
  Status status = check_namespace(request);
  if (status.ok()) {
    const Status decoded = codec::from_json(request.message.body, body);
    if (!decoded.ok()) {
      std::string text = std::string(prefix) + ": " + std::string(decoded.message());
      if (decoded.message() == "json: unknown field \"Namespace\"")
        text += " - Namespaces are a Consul Enterprise feature";
      status = invalid_argument(std::move(text));
    }
  }
  if (!status.ok()) std::move(reply).refuse(status);
  return status.ok();
}

/// `creates`: the path names no record.
template <class Record>
void set(Request& request, Reply reply, bool creates) {
  constexpr AclKind kKind = model::kAclKind<Record>;
  auto record = std::make_shared<Record>();
  if (!read_acl_body(request, reply, std::string(wording(kKind).body) + " decoding failed", *record)) return;
  if constexpr (kKind == AclKind::kToken) {
    // Further on, what is no moment counts as none: the token would be good for ever.
    const std::string& end = record->expires_at;
    if (!end.empty() && end != "0001-01-01T00:00:00Z" && !base::parse_timestamp(end))
      return std::move(reply).text(400, "Token decoding failed: ExpirationTime is not an RFC 3339 time");
  }
  std::string& key = key_of(*record);
  const bool names_itself = kKind == AclKind::kAuthMethod && request.tail.empty();
  if (kKind == AclKind::kPolicy && creates && !key.empty())
    return std::move(reply).text(400, "Cannot specify the ID when creating a new policy");
  const bool may_choose = names_itself || (kKind == AclKind::kToken && creates);
  if (!may_choose) {
    if (!key.empty() && key != request.tail)
      return std::move(reply).text(400, std::string(wording(kKind).mismatch));
    key = request.tail;
  }
  AclChange asked;
  asked.kind = kKind;
  asked.creates = creates;
  asked.records = {std::shared_ptr<const Record>(std::move(record))};
  change(request, std::move(reply), std::move(asked));
}

template <class Record>
void create(Request& request, Reply reply) {
  if (!refuse_without_acls(request, reply)) set<Record>(request, std::move(reply), true);
}

/// GET, PUT and DELETE of one record.
template <class Record>
void one(Request& request, Reply reply) {
  constexpr AclKind kKind = model::kAclKind<Record>;
  if (refuse_without_acls(request, reply)) return;
  if (request.method == Method::kPut) return set<Record>(request, std::move(reply), false);
  if (request.tail.empty()) return std::move(reply).text(400, std::string(wording(kKind).missing));
  if (request.method == Method::kDelete) {
    if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
    AclChange asked;
    asked.verb = model::AclVerb::kDelete;
    asked.kind = kKind;
    asked.ids = {std::string(request.tail)};
    return change(request, std::move(reply), std::move(asked));
  }
  model::GetAclRecord query{.kind = kKind, .id = std::string(request.tail)};
  if (kKind != AclKind::kToken) return show_one(request, std::move(reply), std::move(query));
  query.expanded = request.params.has("expanded");
  show_token(request, std::move(reply), std::move(query));
}

void by_name(Request& request, Reply reply, AclKind kind) {
  if (refuse_without_acls(request, reply)) return;
  if (request.tail.empty())
    return std::move(reply).text(400, "Missing " + std::string(to_string(kind)) + " Name");
  show_one(request, std::move(reply), {.kind = kind, .name = std::string(request.tail)});
}

struct BootstrapBody {
  std::string secret;
};
template <class Archive, codec::Described<BootstrapBody> R>
void describe(Archive& archive, R& body) {
  archive.field("BootstrapSecret", body.secret);
}

void login(Request& request, Reply reply, model::LoginRequest::Step step) {
  if (refuse_without_acls(request, reply)) return;
  model::LoginRequest body{step};
  if (read_acl_body(request, reply, "Failed to decode request body", body))
    change(request, std::move(reply), std::move(body.change));
}

struct Authorization {
  std::string resource, segment, access;
  bool allow = false;
};
template <class Archive, codec::Described<Authorization> R>
void describe(Archive& archive, R& asked) {
  archive.field("Resource", asked.resource);
  archive.field("Segment", asked.segment, {.omit_empty = true});
  archive.field("Access", asked.access);
  if constexpr (std::is_const_v<R>) archive.field("Allow", asked.allow);
}

/// Whether somebody may do what a question names. kInvalidArgument: it names nothing.
Result<bool> decide(const acl::Identity& who, const Authorization& asked) {
  const acl::Access access = acl::to_access(asked.access);
  for (std::size_t at = 0; at < acl::kResources; ++at) {
    const auto known = static_cast<acl::Resource>(at);
    if (!base::equal_ignoring_case(to_string(known), asked.resource)) continue;
    const bool is_key = known == acl::Resource::kKey;
    if (is_key && base::equal_ignoring_case(asked.access, "write-prefix"))
      return who.allows_keys_below(acl::Access::kWrite, asked.segment);
    if (access == acl::Access::kRead || access == acl::Access::kWrite ||
        (is_key && access == acl::Access::kList))
      return who.allows(known, access, asked.segment);
    return invalid_argument("Invalid access level for " + asked.resource + " resource: " + asked.access);
  }
  return invalid_argument("Invalid ACL resource requested: " + base::go_quote(asked.resource));
}

/// PUT /v1/acl/bootstrap: the first token, which may do everything.
void acl_bootstrap(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  BootstrapBody body;
  const bool has_body = !request.message.body.empty();
  if (has_body && !read_acl_body(request, reply, "Request decoding failed", body)) return;
  AclChange asked;
  asked.verb = model::AclVerb::kBootstrap;
  auto token = std::make_shared<model::AclToken>();
  token->secret = std::move(body.secret);
  asked.records = {model::AclTokenPtr(std::move(token))};
  change(request, std::move(reply), std::move(asked));
}

/// POST /v1/acl/login: a token for a proof that somebody else gave.
void acl_login(Request& request, Reply reply) {
  login(request, std::move(reply), model::LoginRequest::Step::kPlain);
}
/// POST /v1/acl/oidc/auth-url
void acl_oidc_auth_url(Request& request, Reply reply) {
  login(request, std::move(reply), model::LoginRequest::Step::kAuthUrl);
}
/// POST /v1/acl/oidc/callback
void acl_oidc_callback(Request& request, Reply reply) {
  login(request, std::move(reply), model::LoginRequest::Step::kCallback);
}

/// POST /v1/acl/logout: the end of the token that it is asked with.
void acl_logout(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  if (request.token().empty()) return std::move(reply).text(401, "Supplied token does not exist");
  AclChange asked;
  asked.verb = model::AclVerb::kLogout;
  change(request, std::move(reply), std::move(asked));
}

/// GET /v1/acl/replication: how a datacenter follows the one that leads all others.
void acl_replication(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  model::AgentControl* const control = request.context.around.control;
  auto send = [reply = std::move(reply)](Result<model::ReplicationStatus> status) mutable {
    if (!status.ok()) return std::move(reply).fail(status.status());
    for (std::string* time : {&status->last_success, &status->last_error})
      if (time->empty()) *time = "0001-01-01T00:00:00Z";  // Go's "never"
    send_value(std::move(reply), *status);
  };
  if (control == nullptr) return send(model::ReplicationStatus());
  control->replication(request.call()).then(std::move(send));
}

/// POST /v1/acl/learn?duration= (ours): by accessor ID, the rules that tokens have needed meanwhile.
void acl_learn(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  const Result<Duration> duration = base::parse_go_duration(request.params.get("duration"));
  if (!duration.ok()) return std::move(reply).text(400, "Missing duration, as in ?duration=10m");
  model::AgentControl* const control = request.context.around.control;
  if (control == nullptr) return std::move(reply).text(500, "the agent has no control interface");
  control->learn(*duration, request.call()).then([reply = std::move(reply)](Result<acl::Uses> uses) mutable {
    if (!uses.ok()) return std::move(reply).fail(uses.status(), {.invalid_argument = 400});
    send_value(std::move(reply), acl::smallest_policies(*std::move(uses)));
  });
}

/// GET /v1/acl/tokens, policies, roles, auth-methods, binding-rules: all of a kind.
void acl_tokens(Request& request, Reply reply) {
  const auto text = [&](std::string_view name) { return std::string(request.params.get(name)); };
  list(request, std::move(reply),
       {.kind = AclKind::kToken,
        .policy_id = text("policy"),
        .role_id = text("role"),
        .auth_method = text("authmethod"),
        .service = text("servicename")});
}
void acl_policies(Request& request, Reply reply) {
  list(request, std::move(reply), {.kind = AclKind::kPolicy});
}
void acl_roles(Request& request, Reply reply) {
  list(request, std::move(reply),
       {.kind = AclKind::kRole, .policy_id = std::string(request.params.get("policy"))});
}
void acl_auth_methods(Request& request, Reply reply) {
  list(request, std::move(reply), {.kind = AclKind::kAuthMethod});
}
void acl_binding_rules(Request& request, Reply reply) {
  list(request, std::move(reply),
       {.kind = AclKind::kBindingRule, .auth_method = std::string(request.params.get("authmethod"))});
}

/// GET /v1/acl/templated-policies: the built-in templates, by name.
void acl_templated_policies(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  std::map<std::string, model::PolicyTemplate> templates;
  for (const model::PolicyTemplate& source : model::policy_templates())
    templates.emplace(source.name, source);
  send_value(std::move(reply), templates);
}

/// GET /v1/acl/templated-policy/name/:name
void acl_templated_policy(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  if (Status status = check_namespace(request); !status.ok()) return std::move(reply).refuse(status);
  if (request.tail.empty()) return std::move(reply).text(400, "Missing templated policy Name");
  const model::PolicyTemplate* const source = model::find_policy_template(request.tail);
  if (source == nullptr)
    return std::move(reply).text(400, "Invalid templated policy Name: " + std::string(request.tail));
  send_value(std::move(reply), *source);
}

/// POST /v1/acl/templated-policy/preview/:name: the policy that a template yields for the body's variables.
void acl_templated_policy_preview(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  model::TemplatedPolicy policy{.template_name = std::string(request.tail)};
  if (!request.message.body.empty() &&
      !read_acl_body(request, reply, "Failed to decode request body", policy.variables.emplace()))
    return;
  if (Status status = validate(policy); !status.ok()) return std::move(reply).refuse(status);
  send_value(std::move(reply), *model::render(policy));
}

/// PUT /v1/acl/token, policy, role, auth-method, binding-rule: makes one.
void acl_token_create(Request& request, Reply reply) { create<model::AclToken>(request, std::move(reply)); }
void acl_policy_create(Request& request, Reply reply) { create<model::AclPolicy>(request, std::move(reply)); }
void acl_role_create(Request& request, Reply reply) { create<model::AclRole>(request, std::move(reply)); }
void acl_auth_method_create(Request& request, Reply reply) {
  create<model::AuthMethod>(request, std::move(reply));
}
void acl_binding_rule_create(Request& request, Reply reply) {
  create<model::BindingRule>(request, std::move(reply));
}

/// GET, PUT, DELETE /v1/acl/token/:accessor and others: one of them. PUT /v1/acl/token/:accessor/clone.
void acl_token(Request& request, Reply reply) {
  constexpr std::string_view kClone = "/clone";
  if (request.method != Method::kPut || !request.tail.ends_with(kClone))
    return one<model::AclToken>(request, std::move(reply));
  if (refuse_without_acls(request, reply)) return;
  auto token = std::make_shared<model::AclToken>();
  if (!read_acl_body(request, reply, "Token decoding failed", *token)) return;
  AclChange asked;
  asked.verb = model::AclVerb::kClone;
  asked.ids = {std::string(request.tail.substr(0, request.tail.size() - kClone.size()))};
  asked.records = {model::AclTokenPtr(std::move(token))};
  change(request, std::move(reply), std::move(asked));
}
/// GET /v1/acl/token/self: the token that it is asked with.
void acl_token_self(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  show_token(request, std::move(reply), {.kind = AclKind::kToken, .secret = request.token()});
}
void acl_policy(Request& request, Reply reply) { one<model::AclPolicy>(request, std::move(reply)); }
/// GET /v1/acl/policy/name/:name, role/name/:name.
void acl_policy_by_name(Request& request, Reply reply) {
  by_name(request, std::move(reply), AclKind::kPolicy);
}
void acl_role(Request& request, Reply reply) { one<model::AclRole>(request, std::move(reply)); }
void acl_role_by_name(Request& request, Reply reply) { by_name(request, std::move(reply), AclKind::kRole); }
void acl_auth_method(Request& request, Reply reply) { one<model::AuthMethod>(request, std::move(reply)); }
void acl_binding_rule(Request& request, Reply reply) { one<model::BindingRule>(request, std::move(reply)); }

struct TokenBody {
  std::string token;
};
template <class Archive, codec::Described<TokenBody> R>
void describe(Archive& archive, R& body) {
  archive.field("Token", body.token);
}

/// PUT /v1/agent/token/:name: what the agent itself asks with.
void agent_token(Request& request, Reply reply) {
  if (refuse_without_acls(request, reply)) return;
  TokenBody body;
  if (!read_acl_body(request, reply, "Request decode failed", body)) return;
  model::AgentControl* control = request.context.around.control;
  const Status set = control == nullptr ? Status(Code::kInternal, "the agent has no control interface")
                                        : control->set_token(request.tail, std::move(body.token));
  if (!set.ok()) return std::move(reply).fail(set);
  std::move(reply).empty();
}

/// POST /v1/internal/acl/authorize: which of some things the caller may do.
void acl_authorize(Request& request, Reply reply) {
  constexpr std::size_t kMost = 64;
  if (refuse_without_acls(request, reply)) return;
  std::vector<Authorization> asked;
  if (!read_acl_body(request, reply, "Failed to decode request body", asked)) return;
  if (asked.size() > kMost)
    return std::move(reply).text(400, "Refusing to process more than 64 authorizations at once");
  model::Read read;
  read.call = request.call();
  ask(request.context, std::move(reply), model::GetIdentity{}, std::move(read),
      [asked = std::move(asked)](Reply held, const Result<model::Answer>& answer) mutable {
        if (!answer.ok()) return std::move(held).fail(answer.status());
        const auto& identities = rows_in<model::Identities>(*answer);
        for (Authorization& one : asked) {
          const Result<bool> allowed =
              identities.empty() ? Result<bool>(true) : decide(*identities.front(), one);
          if (!allowed.ok()) return std::move(held).refuse(allowed.status());
          one.allow = *allowed;
        }
        std::string json;
        codec::append_json(json, std::as_const(asked), held.style());
        std::move(held).json(std::move(json));
      });
}

constexpr Route kAclRoutes[] = {
    {"/v1/acl/auth-method", kPut, acl_auth_method_create},
    {"/v1/acl/auth-method/", kGetPutDelete, acl_auth_method},
    {"/v1/acl/auth-methods", kGet, acl_auth_methods},
    {"/v1/acl/binding-rule", kPut, acl_binding_rule_create},
    {"/v1/acl/binding-rule/", kGetPutDelete, acl_binding_rule},
    {"/v1/acl/binding-rules", kGet, acl_binding_rules},
    {"/v1/acl/bootstrap", kPut, acl_bootstrap},
    {"/v1/acl/learn", kPost, acl_learn, kManagement},
    {"/v1/acl/login", kPost, acl_login},
    {"/v1/acl/logout", kPost, acl_logout},
    {"/v1/acl/oidc/auth-url", kPost, acl_oidc_auth_url},
    {"/v1/acl/oidc/callback", kPost, acl_oidc_callback},
    {"/v1/acl/policies", kGet, acl_policies},
    {"/v1/acl/policy", kPut, acl_policy_create},
    {"/v1/acl/policy/", kGetPutDelete, acl_policy},
    {"/v1/acl/policy/name/", kGet, acl_policy_by_name},
    {"/v1/acl/replication", kGet, acl_replication},
    {"/v1/acl/role", kPut, acl_role_create},
    {"/v1/acl/role/", kGetPutDelete, acl_role},
    {"/v1/acl/role/name/", kGet, acl_role_by_name},
    {"/v1/acl/roles", kGet, acl_roles},
    {"/v1/acl/templated-policies", kGet, acl_templated_policies, kAclReads},
    {"/v1/acl/templated-policy/name/", kGet, acl_templated_policy, kAclReads},
    {"/v1/acl/templated-policy/preview/", kPost, acl_templated_policy_preview, kAclReads},
    {"/v1/acl/token", kPut, acl_token_create},
    {"/v1/acl/token/", kGetPutDelete, acl_token},
    {"/v1/acl/token/self", kGet, acl_token_self},
    {"/v1/acl/tokens", kGet, acl_tokens},
    {"/v1/internal/acl/authorize", kPost, acl_authorize},
    {"/v1/agent/token/", kPut, agent_token, kAgentChanges},
};

}  // namespace

std::span<const Route> acl_routes() { return kAclRoutes; }

}  // namespace discovery::http::v1
