#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/acl_command.h"
#include "daemon/cli/acl_draft.h"
#include "daemon/cli/acl_templates.h"
#include "daemon/cli/data_source.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/hcl/diagnostics.h"
#include "lib/model/acl/rules.h"

namespace discovery::cli {
namespace {

/// What tokens and roles carry, as flags name it.
class Links {
 public:
  /// `appending`: by the flags that keep what is there.
  void declare(FlagSet& flags, bool with_roles, bool appending = false) {
    const auto add = [&](std::string_view name, std::string_view appended, std::string_view value,
                         std::string_view help, std::vector<std::string>& target) {
      flags.add({appending ? appended : name, value, help}, target);
    };
    add("policy-id", "append-policy-id", "id", "ID of a policy to attach. Repeatable.", policy_ids_);
    add("policy-name", "append-policy-name", "name", "Name of a policy to attach. Repeatable.",
        policy_names_);
    if (with_roles) {
      add("role-id", "append-role-id", "id", "ID of a role to attach. Repeatable.", role_ids_);
      add("role-name", "append-role-name", "name", "Name of a role to attach. Repeatable.", role_names_);
    }
    add("service-identity", "append-service-identity", "service[:dc1,dc2]",
        "Service identity to attach. Repeatable.", services_);
    add("node-identity", "append-node-identity", "node:dc", "Node identity to attach. Repeatable.", nodes_);
  }

  bool empty() const {
    return policy_ids_.empty() && policy_names_.empty() && role_ids_.empty() && role_names_.empty() &&
           services_.empty() && nodes_.empty();
  }

  /// Empties the lists that there is something new for.
  void replace(Draft& draft) const {
    if (!policy_ids_.empty() || !policy_names_.empty()) draft.set("Policies", std::vector<std::string>());
    if (!role_ids_.empty() || !role_names_.empty()) draft.set("Roles", std::vector<std::string>());
    if (!services_.empty()) draft.set("ServiceIdentities", std::vector<std::string>());
    if (!nodes_.empty()) draft.set("NodeIdentities", std::vector<std::string>());
  }

  /// Adds them.
  Status put(ApiClient& client, Draft& draft) const {
    for (const std::string& name : policy_names_) draft.put("Policies", "Name", {{"Name", name}});
    for (const std::string& name : role_names_) draft.put("Roles", "Name", {{"Name", name}});
    Status status = put_ids(client, AclKind::kPolicy, "Policies", policy_ids_, draft);
    if (status.ok()) status = put_ids(client, AclKind::kRole, "Roles", role_ids_, draft);
    if (!status.ok()) return status;
    for (const std::string& identity : services_) {
      const std::vector<std::string_view> parts = base::split(identity, ':');
      if (parts.size() > 2)
        return invalid_argument("Malformed -service-identity argument: " + base::go_quote(identity));
      std::vector<std::string> datacenters;
      if (parts.size() == 2) {
        for (const std::string_view one : base::split(parts[1], ',')) datacenters.emplace_back(one);
      }
      draft.put("ServiceIdentities", "ServiceName", {{"ServiceName", std::string(parts[0])}}, datacenters);
    }
    for (const std::string& identity : nodes_) {
      const std::vector<std::string_view> parts = base::split(identity, ':');
      if (parts.size() != 2)
        return invalid_argument("Malformed -node-identity argument: " + base::go_quote(identity));
      draft.put("NodeIdentities", "NodeName",
                {{"NodeName", std::string(parts[0])}, {"Datacenter", std::string(parts[1])}});
    }
    return {};
  }

 private:
  static Status put_ids(ApiClient& client, AclKind kind, const char* member,
                        const std::vector<std::string>& ids, Draft& draft) {
    for (const std::string& beginning : ids) {
      const Result<std::string> id = find_acl_id(client, kind, beginning);
      if (!id.ok()) {
        return invalid_argument("Error resolving " + std::string(text_of(kind).noun) + " ID " + beginning +
                                ": " + std::string(id.status().message()));
      }
      draft.put(member, "ID", {{"ID", *id}});
    }
    return {};
  }

  std::vector<std::string> policy_ids_, policy_names_, role_ids_, role_names_, services_, nodes_;
};

/// Creates or changes a record. A change keeps what no flag speaks of, unless it is told otherwise.
class AclWrite final : public AclCommand {
 public:
  AclWrite(AclKind kind, bool creates)
      : AclCommand(
            kind, creates ? "create" : "update",
            (creates ? "Creates a new " : "Updates an existing ") + std::string(text_of(kind).noun) +
                (creates ? "." : ". Fields without a flag stay unchanged.") +
                (!creates && kind == AclKind::kToken
                     ? "\n  A flag for policies, roles or identities replaces the token's list of them."
                       "\n  To add to a list, use the flag's -append- form."
                     : "")),
        creates_(creates) {}

 private:
  void declare_own(FlagSet& flags) override {
    declare_format(flags);
    const bool has_links = kind_ == AclKind::kToken || kind_ == AclKind::kRole;
    const bool has_roles = kind_ == AclKind::kToken;
    if (!creates_) {
      if (kind_ == AclKind::kToken) {
        declare_target(flags);
        appended_.declare(flags, has_roles, true);
        for (const std::string_view old :
             {"merge-policies", "merge-roles", "merge-service-identities", "merge-node-identities"})
          flags.add({old, "", "Deprecated: keep the existing values."}, merges_);
      } else {
        if (kind_ != AclKind::kAuthMethod) flags.add({"id", "id", id_help()}, id_);
        flags.add({"no-merge", "", "Clear the fields that no flag sets."}, replaces_);
      }
    }
    if (has_links) links_.declare(flags, has_roles);
    if (has_links) declare_templates(flags);
    add(flags, {"description", "text", "Human-readable description."}, "Description");
    if (kind_ != AclKind::kToken && kind_ != AclKind::kBindingRule)
      flags.add({"name", "name", name_help()}, name_);
    if (kind_ == AclKind::kToken && creates_) declare_token(flags);
    if (kind_ == AclKind::kPolicy) {
      flags.add({"rules", "rules|@file|-", "Rules: inline, @file, or - for standard input."}, data_);
      flags.add(
          {"valid-datacenter", "dc", "Datacenter in which the policy applies. Repeatable. Default: all."},
          datacenters_);
    }
    if (kind_ == AclKind::kAuthMethod) declare_method(flags);
    if (kind_ == AclKind::kBindingRule) {
      if (creates_) add(flags, {"method", "name", "Name of the auth method. Required."}, "AuthMethod");
      add(flags, {"bind-name", "template", "Name to bind; may contain ${variables}."}, "BindName");
      add(flags,
          {"bind-type", "service|node|role|policy|templated-policy", "Type of binding. Default: service."},
          "BindType");
      flags.add({"bind-vars", "name=template",
                 "Variable of the templated policy to bind; may contain ${variables}."},
                bind_vars_);
      add(flags, {"selector", "expression", "Expression that identities must match. Default: all."},
          "Selector");
    }
  }

  void declare_templates(FlagSet& flags) {
    flags.add({"var", "name:value", "Variable of the templated policy."}, variables_);
    flags.add({creates_ ? "templated-policy" : "append-templated-policy", "name",
               "Attach a templated policy, such as builtin/dns."},
              added_templates_.name);
    flags.add({creates_ ? "templated-policy-file" : "append-templated-policy-file", "path",
               "Attach the templated policies that a file lists."},
              added_templates_.file);
    if (creates_) return;
    flags.add({"replace-templated-policy", "name", "Replace all templated policies with this one."},
              new_templates_.name);
    flags.add({"replace-templated-policy-file", "path",
               "Replace all templated policies with those that a file lists."},
              new_templates_.file);
  }

  void declare_token(FlagSet& flags) {
    add(flags, {"accessor", "uuid", "Accessor ID. Default: generated."}, "AccessorID");
    add(flags, {"secret", "uuid", "Secret ID. Default: generated."}, "SecretID");
    add_duration(flags, {"expires-ttl", "duration", "Time until the token expires. Default: unlimited."},
                 "ExpirationTTL");
    flags.add({"local", "", "Make the token valid in this datacenter only."}, local_);
  }

  void declare_method(FlagSet& flags) {
    if (creates_) add(flags, {"type", "jwt|kubernetes|oidc", "Type of auth method. Required."}, "Type");
    add(flags, {"display-name", "text", "Name shown in user interfaces."}, "DisplayName");
    add_duration(
        flags,
        {"max-token-ttl", "duration", "Lifetime of the tokens that a login creates. Default: unlimited."},
        "MaxTokenTTL");
    add(flags,
        {"token-locality", "local|global", "Scope of the tokens that a login creates. Default: local."},
        "TokenLocality");
    flags.add({"config", "json|@file|-", "Configuration: inline, @file, or - for standard input."}, data_);
    flags.add({"kubernetes-host", "address", "Address of the Kubernetes API server."}, kubernetes_["Host"]);
    flags.add({"kubernetes-ca-cert", "pem|@file", "CA certificate of the Kubernetes API server."},
              kubernetes_["CACert"]);
    flags.add({"kubernetes-service-account-jwt", "jwt", "JWT for the TokenReview API."},
              kubernetes_["ServiceAccountJWT"]);
  }

  /// A flag that is a member of the record.
  void add(FlagSet& flags, const FlagText& text, const char* member) {
    flags.add(text, false, [this, member](const std::string& value) {
      members_[member] = value;
      return Status();
    });
  }
  void add_duration(FlagSet& flags, const FlagText& text, const char* member) {
    flags.add(text, false, [this, member](const std::string& value) {
      members_[member] = value;
      return base::parse_go_duration(value).status();
    });
  }

  bool gives(const char* member) const {
    const auto found = members_.find(member);
    return found != members_.end() && !found->second.empty();
  }

  Status check() override {
    const auto missing = [](std::string_view flag) {
      return invalid_argument("Missing required '-" + std::string(flag) + "' flag");
    };
    if (!creates_) {
      if (kind_ == AclKind::kRole && id_.empty())
        return invalid_argument("Cannot update a role without specifying the -id parameter");
      if ((!links_.empty() && !appended_.empty()) || (!new_templates_.empty() && !added_templates_.empty()))
        return invalid_argument("Flags that replace existing values cannot be combined with -append- flags");
      return check_target();
    }
    if (kind_ == AclKind::kToken && links_.empty() && added_templates_.empty()) {
      return invalid_argument(
          "Cannot create a token without specifying -policy-name, -policy-id, -role-name, -role-id, "
          "-service-identity, -node-identity, or -templated-policy at least once");
    }
    if (kind_ == AclKind::kAuthMethod && !gives("Type")) return missing("type");
    if (kind_ != AclKind::kToken && kind_ != AclKind::kBindingRule && name_.empty()) return missing("name");
    if (kind_ == AclKind::kRole && links_.empty() && added_templates_.empty()) {
      return invalid_argument(
          "Cannot create a role without specifying -policy-name, -policy-id, -service-identity, "
          "-node-identity, or -templated-policy at least once");
    }
    if (kind_ == AclKind::kBindingRule && !gives("AuthMethod")) return missing("method");
    if (kind_ == AclKind::kBindingRule && !gives("BindName")) return missing("bind-name");
    return {};
  }

  int run(Context& context, ApiClient& client) override {
    const std::string noun(text_.noun);
    Draft draft{rapidjson::Document()};
    std::string path = text_.path;
    std::string what = "Failed to create new " + noun;
    if (!creates_) {
      const Result<std::string> id = find_target(client);
      if (!id.ok()) return fail(context, id.status().message());
      path = path_of(*id);
      what = "Error updating " + noun + " " + base::go_quote(*id);
      const Result<std::string> body = client.call({.path = path});
      Result<rapidjson::Document> before =
          body.ok() ? parse_reply(*body) : Result<rapidjson::Document>(body.status());
      if (!before.ok()) return fail(context, "Error when retrieving current " + noun + ": ", before.status());
      if (replaces_) {
        for (const char* const fixed : {"ID", "Type", "AuthMethod"}) {
          if (const std::string value = text_of(*before, fixed); !value.empty()) draft.set(fixed, value);
        }
      } else {
        draft = Draft(*std::move(before));
      }
    } else if (kind_ == AclKind::kBindingRule) {
      draft.set("BindType", "service");
    }
    if (Status status = fill_in(context, client, draft); !status.ok()) return fail(context, status.message());
    return show(context, what,
                client.call({.method = "PUT",
                             .path = std::move(path),
                             .body = draft.json(),
                             .content_type = "application/json"}));
  }

  Status fill_in(Context& context, ApiClient& client, Draft& draft) {
    for (const auto& [member, value] : members_) draft.set(member.c_str(), value);
    if (!name_.empty()) draft.set("Name", name_);
    if (local_) draft.set("Local", rapidjson::Value(true));
    if (!datacenters_.empty()) draft.set("Datacenters", datacenters_);
    if (!merges_ && kind_ == AclKind::kToken) links_.replace(draft);
    Status status = links_.put(client, draft);
    if (status.ok()) status = appended_.put(client, draft);
    if (status.ok()) status = put_templates(context, draft);
    if (status.ok()) status = put_bind_vars(draft);
    if (status.ok() && !data_.empty()) status = read_data(context, draft);
    if (!status.ok()) return status;
    for (const auto& [member, given] : kubernetes_) {
      if (given.empty()) continue;
      const Result<std::string> value = load_data(given, context.in);
      if (!value.ok()) return value.status();
      draft.set_within("Config", member.c_str(), *value);
    }
    return {};
  }

  Status put_templates(Context& context, Draft& draft) const {
    const auto policies =
        (new_templates_.empty() ? added_templates_ : new_templates_).read(context, variables_);
    if (!policies.ok()) return policies.status();
    if (!new_templates_.empty()) draft.remove("TemplatedPolicies");
    for (const model::TemplatedPolicy& policy : *policies)
      draft.append("TemplatedPolicies", *parse_reply(codec::to_json(policy)));
    return {};
  }

  Status put_bind_vars(Draft& draft) const {
    if (gives("BindType") && members_.at("BindType") != model::kBindsTemplate) draft.remove("BindVars");
    for (const auto& [variable, value] : bind_vars_) {
      if (!base::equal_ignoring_case(variable, "name"))
        return invalid_argument("Unknown variable " + base::go_quote(variable) +
                                " in -bind-vars: expected name");
      draft.set_within("BindVars", "name", value);
    }
    return {};
  }

  /// The rules of a policy, or the configuration of an auth method.
  Status read_data(Context& context, Draft& draft) const {
    const Result<std::string> data = load_data(data_, context.in);
    if (!data.ok()) return data.status();
    if (kind_ == AclKind::kPolicy) {
      if (const auto warnings = acl::check_rules(*data); warnings.ok()) {  // the server reports errors
        for (const std::string& warning : *warnings) context.err << "Warning: " << warning << '\n';
      } else if (const Status syntax = hcl::parse_hcl(*data).status(); !syntax.ok()) {
        const hcl::Diagnosis found = hcl::diagnose(*data, hcl::syntax_of(*data), syntax);
        warn(context, source_name(data_) + ":" + std::to_string(found.line) + ": " +
                          (found.hint.empty() ? syntax.message() : found.hint));
      }
      draft.set("Rules", *data);
      return {};
    }
    const Result<rapidjson::Document> config = parse_reply(*data);
    if (!config.ok())
      return invalid_argument("Error parsing JSON configuration file: " + source_name(data_) + ": " +
                              std::string(config.status().message()));
    draft.set("Config", *config);
    return {};
  }

  const bool creates_;
  bool replaces_ = false;
  bool merges_ = false;
  bool local_ = false;
  Links links_, appended_;
  TemplateFlags added_templates_, new_templates_;
  std::vector<std::string> variables_;
  KeyValues bind_vars_;
  std::map<std::string, std::string> members_;
  std::map<std::string, std::string> kubernetes_;
  std::vector<std::string> datacenters_;
  std::string data_;
};

}  // namespace

std::unique_ptr<Command> make_acl_write(AclKind kind, bool creates) {
  return std::make_unique<AclWrite>(kind, creates);
}

}  // namespace discovery::cli
