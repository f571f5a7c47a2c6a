#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/cli/acl_command.h"
#include "daemon/cli/acl_draft.h"
#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/output.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cli {
namespace {

class AclList final : public AclCommand {
 public:
  explicit AclList(AclKind kind)
      : AclCommand(kind, "list",
                   "Lists every " + std::string(text_of(kind).noun) + " that the caller may read.") {}

 private:
  void declare_own(FlagSet& flags) override {
    declare_format(flags);
    if (kind_ == AclKind::kBindingRule)
      flags.add({"method", "name", "List only the rules of this auth method."}, method_);
  }
  int run(Context& context, ApiClient& client) override {
    ApiRequest request{.path = text_.list_path};
    if (!method_.empty()) request.query.emplace_back("authmethod", method_);
    const std::string what = "Failed to retrieve the " + std::string(text_.noun) + " list: ";
    const Result<std::string> body = client.call(request);
    if (!body.ok()) return fail(context, what, body.status());
    const Result<rapidjson::Document> records = parse_reply(*body);
    if (!records.ok()) return fail(context, what, records.status());
    if (format_.is_json() && records->IsNull()) return print_json_list(context, nullptr);
    return print(context, *body, show_acl_list(kind_, *records, with_meta_));
  }

  std::string method_;
};

class AclRead final : public AclCommand {
 public:
  explicit AclRead(AclKind kind)
      : AclCommand(kind, "read", "Shows the details of one " + std::string(text_of(kind).noun) + ".") {}

 private:
  void declare_own(FlagSet& flags) override {
    declare_target(flags);
    declare_format(flags);
    if (kind_ != AclKind::kToken) return;
    flags.add({"self", "", "Show the token that this command uses."}, self_);
    flags.add({"expanded", "", "Also show the token's effective rules."}, expanded_);
  }
  Status check() override {
    if (!self_) return check_target();
    return expanded_
               ? invalid_argument("-expanded needs the accessor ID of a token, and cannot be used with -self")
               : Status();
  }
  int run(Context& context, ApiClient& client) override {
    if (self_) return show(context, "Error reading token", client.call({.path = text_.path + "/self"}));
    const Result<std::string> id = find_target(client);
    if (!id.ok()) return fail(context, id.status().message());
    ApiRequest request{.path = path_of(*id)};
    if (expanded_) request.query.emplace_back("expanded", "true");
    const std::string what = "Error reading " + std::string(text_.noun) + " " + base::go_quote(*id);
    const Result<std::string> body = client.call(request);
    if (!expanded_ || !body.ok()) return show(context, what, body);
    const Result<rapidjson::Document> token = parse_reply(*body);
    if (!token.ok()) return fail(context, what + ": ", token.status());
    return print(context, *body, show_expanded_token(*token, with_meta_));
  }

  bool self_ = false;
  bool expanded_ = false;
};

class AclDelete final : public AclCommand {
 public:
  explicit AclDelete(AclKind kind)
      : AclCommand(kind, "delete", "Permanently deletes one " + std::string(text_of(kind).noun) + ".") {}

 private:
  void declare_own(FlagSet& flags) override { declare_target(flags); }
  Status check() override { return check_target(); }
  int run(Context& context, ApiClient& client) override {
    const Result<std::string> id = find_target(client);
    if (!id.ok()) return fail(context, id.status().message());
    const Result<std::string> done = client.call({.method = "DELETE", .path = path_of(*id)});
    if (!done.ok())
      return fail(context, "Error deleting " + std::string(text_.noun) + " " + base::go_quote(*id) + ": ",
                  done.status());
    context.out << text_.title << ' ' << base::go_quote(*id) << " deleted successfully\n";
    return kExitSuccess;
  }
};

class AclTokenClone final : public AclCommand {
 public:
  AclTokenClone()
      : AclCommand(AclKind::kToken, "clone", "Creates a token with the same permissions as another.") {}

 private:
  void declare_own(FlagSet& flags) override {
    declare_target(flags);
    declare_format(flags);
    flags.add({"description", "text", "Description of the new token. Default: that of the original."},
              description_);
  }
  Status check() override { return check_target(); }
  int run(Context& context, ApiClient& client) override {
    const Result<std::string> id = find_target(client);
    if (!id.ok()) return fail(context, id.status().message());
    Draft draft{rapidjson::Document()};
    draft.set("Description", description_);
    return show(context, "Error cloning token",
                client.call({.method = "PUT", .path = path_of(*id) + "/clone", .body = draft.json()}));
  }

  std::string description_;
};

class AclBootstrap final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd acl bootstrap [options] [FILE|-]\n"
           "\n"
           "  Creates the initial management token. The secret is read from the file or standard\n"
           "  input, or else generated. This works only once: to repeat it, write the reset index\n"
           "  from its error to the file acl-bootstrap-reset in the leader's data directory.\n";
  }
  void declare(FlagSet& flags) override {
    format_.declare(flags);
    http_.declare(flags);
  }
  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.size() > 1) return fail(context, "This command takes up to one argument");
    ApiRequest request{.method = "PUT", .path = "/v1/acl/bootstrap"};
    if (!args.empty()) {
      const Result<std::string> secret = load_data(args[0] == "-" ? "-" : "@" + args[0], context.in);
      if (!secret.ok()) return fail(context, "Error reading provided token: ", secret.status());
      Draft draft{rapidjson::Document()};
      draft.set("BootstrapSecret", std::string(base::trim(*secret)));
      request.body = draft.json();
    }
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> body = client->call(request);
    if (!body.ok()) return fail(context, "Failed ACL bootstrapping: ", body.status());
    const Result<rapidjson::Document> token = parse_reply(*body);
    if (!token.ok()) return fail(context, "Failed ACL bootstrapping: ", token.status());
    if (format_.is_json()) return print_json_text(context, *body);
    context.out << show_acl(AclKind::kToken, *token, false) << '\n';
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
};

class AclSetAgentToken final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd acl set-agent-token [options] TYPE TOKEN\n"
           "\n"
           "  Sets one of the agent's tokens. It survives a restart only with token persistence. TYPE\n"
           "  is default, agent, recovery, replication, dns or config_file_service_registration.\n";
  }
  void declare(FlagSet& flags) override { http_.declare(flags); }
  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.empty()) return fail(context, "Error! Missing TYPE and TOKEN arguments");
    if (args.size() == 1) return fail(context, "Error! Missing TOKEN argument");
    if (args.size() > 2) return fail_too_many(context, "2", args.size());
    const Result<std::string> token = load_data(args[1], context.in);
    if (!token.ok()) return fail(context, "Error! ", token.status());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    Draft draft{rapidjson::Document()};
    draft.set("Token", *token);
    const Result<std::string> done = client->call(
        {.method = "PUT", .path = "/v1/agent/token/" + escape_path(args[0]), .body = draft.json()});
    if (!done.ok())
      return fail(context, "Failed to set ACL token " + base::go_quote(args[0]) + ": ", done.status());
    context.out << "ACL token " << base::go_quote(args[0]) << " set successfully\n";
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
};

}  // namespace

template <AclKind kind>
std::unique_ptr<Command> AclCommands<kind>::create() {
  return make_acl_write(kind, true);
}
template <AclKind kind>
std::unique_ptr<Command> AclCommands<kind>::update() {
  return make_acl_write(kind, false);
}
template <AclKind kind>
std::unique_ptr<Command> AclCommands<kind>::read() {
  return std::make_unique<AclRead>(kind);
}
template <AclKind kind>
std::unique_ptr<Command> AclCommands<kind>::list() {
  return std::make_unique<AclList>(kind);
}
template <AclKind kind>
std::unique_ptr<Command> AclCommands<kind>::remove() {
  return std::make_unique<AclDelete>(kind);
}
template struct AclCommands<AclKind::kToken>;
template struct AclCommands<AclKind::kPolicy>;
template struct AclCommands<AclKind::kRole>;
template struct AclCommands<AclKind::kAuthMethod>;
template struct AclCommands<AclKind::kBindingRule>;

std::unique_ptr<Command> make_acl_bootstrap() { return std::make_unique<AclBootstrap>(); }
std::unique_ptr<Command> make_acl_set_agent_token() { return std::make_unique<AclSetAgentToken>(); }
std::unique_ptr<Command> make_acl_token_clone() { return std::make_unique<AclTokenClone>(); }

}  // namespace discovery::cli
