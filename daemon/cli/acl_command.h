#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/cli/acl_records.h"
#include "daemon/cli/command.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"

namespace discovery::cli {

/// What the commands about tokens, policies, roles and the like share.
class AclCommand : public Command {
 public:
  /// `group` replaces the kind's name in the usage line.
  AclCommand(AclKind kind, std::string_view verb, std::string_view explanation, std::string_view group = {})
      : kind_(kind),
        text_(text_of(kind)),
        usage_("Usage: discoveryd acl " + std::string(group.empty() ? text_.command : group) + " " +
               std::string(verb) + " [options]\n\n  " + std::string(explanation) + "\n") {}

  std::string_view usage() const final { return usage_; }

  void declare(FlagSet& flags) final {
    declare_own(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) final {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (Status status = check(); !status.ok()) return fail(context, status.message());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    return run(context, *client);
  }

 protected:
  virtual void declare_own(FlagSet& flags) = 0;
  /// Whether the flags fit together.
  virtual Status check() { return {}; }
  virtual int run(Context& context, ApiClient& client) = 0;

  void declare_format(FlagSet& flags) {
    format_.declare(flags);
    flags.add({"meta", "", "Also show hashes and indexes."}, with_meta_);
  }

  /// \name The flags that say which one
  /// @{
  void declare_target(FlagSet& flags) {
    if (kind_ == AclKind::kAuthMethod) return flags.add({"name", "name", name_help()}, name_);
    if (kind_ == AclKind::kToken) {
      flags.add({"accessor-id", "id", "Accessor ID of the token, or a unique prefix of it."}, id_);
      return flags.add({"id", "id", "Deprecated alias of -accessor-id."}, id_);
    }
    flags.add({"id", "id", id_help()}, id_);
    if (kind_ != AclKind::kBindingRule) flags.add({"name", "name", name_help()}, name_);
  }
  std::string_view id_help() const {
    if (kind_ == AclKind::kPolicy) return "ID of the policy, or a unique prefix of it.";
    if (kind_ == AclKind::kRole) return "ID of the role, or a unique prefix of it.";
    return "ID of the binding rule, or a unique prefix of it.";
  }
  std::string_view name_help() const {
    if (kind_ == AclKind::kPolicy) return "Name of the policy.";
    return kind_ == AclKind::kRole ? "Name of the role." : "Name of the auth method. Required.";
  }
  Status check_target() const {
    if (!id_.empty() || !name_.empty()) return {};
    const bool has_both = kind_ == AclKind::kPolicy || kind_ == AclKind::kRole;
    return invalid_argument(has_both ? "Must specify either the -id or -name parameters"
                                     : "Must specify the -" + std::string(id_flag()) + " parameter");
  }
  std::string_view id_flag() const {
    return kind_ == AclKind::kToken ? "accessor-id" : kind_ == AclKind::kAuthMethod ? "name" : "id";
  }
  Result<std::string> find_target(ApiClient& client) const {
    Result<std::string> id = kind_ == AclKind::kAuthMethod ? Result<std::string>(name_)
                             : id_.empty()                 ? find_acl_name(client, kind_, name_)
                                                           : find_acl_id(client, kind_, id_);
    if (id.ok()) return id;
    return Status(id.status().code(), "Error determining " + std::string(text_.noun) +
                                          " ID: " + std::string(id.status().message()));
  }
  std::string path_of(const std::string& id) const { return text_.path + "/" + escape_path(id); }
  /// @}

  /// Shows one record; `what` says what failed.
  int show(Context& context, const std::string& what, const Result<std::string>& body) const {
    if (!body.ok()) return fail(context, what + ": ", body.status());
    const Result<rapidjson::Document> record = parse_reply(*body);
    if (!record.ok()) return fail(context, what + ": ", record.status());
    return print(context, *body, show_acl(kind_, *record, with_meta_));
  }
  int print(Context& context, const std::string& json, const std::string& pretty) const {
    if (format_.is_json()) return print_json_text(context, json);
    if (!pretty.empty()) context.out << pretty << '\n';
    return kExitSuccess;
  }

  const AclKind kind_;
  const AclKindText& text_;
  std::string id_, name_;
  OutputFormat format_;
  bool with_meta_ = false;

 private:
  const std::string usage_;
  HttpOptions http_;
};

/// Creates or changes a record.
std::unique_ptr<Command> make_acl_write(AclKind kind, bool creates);

}  // namespace discovery::cli
