#include <string>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/reply.h"
#include "lib/base/strings.h"
#include "lib/codec/json_writer.h"
#include "lib/env/posix.h"

namespace discovery::cli {
namespace {

class Login final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd login [options] -method NAME -bearer-token-file FILE -token-sink-file FILE\n"
           "\n"
           "  Gets a token for a proof that somebody else gave, such as a JSON web token, and writes its\n"
           "  secret to a file that only you can read.\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"method", "name", "The auth method that knows who gave the proof. Required."}, method_);
    flags.add({"type", "type", "The type of that. Not needed."}, type_);
    flags.add({"bearer-token-file", "file", "Where the proof is. Required."}, proof_);
    flags.add({"token-sink-file", "file", "Where the secret goes. Required."}, sink_);
    flags.add({"meta", "key=value", "What the token's description says. May be given several times."}, meta_);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail(context, "Should have no non-flag arguments.");
    if (method_.empty()) return fail(context, "Missing required '-method' flag");
    if (sink_.empty()) return fail(context, "Missing required '-token-sink-file' flag");
    if (proof_.empty()) return fail(context, "Missing required '-bearer-token-file' flag");
    const Result<std::string> file = read_file(proof_);
    if (!file.ok()) return fail(context, file.status().message());
    const std::string_view proof = base::trim(*file);
    if (proof.empty()) return fail(context, "No bearer token found in " + proof_);

    // Whoever logs in has no token yet, or one that is of no use.
    Result<ApiClientConfig> config = http_.resolve(context.env);
    if (!config.ok()) return fail(context, "Error connecting to Consul agent: ", config.status());
    config->token.clear();
    Result<ApiClient> client = ApiClient::create(*std::move(config));
    if (!client.ok()) return fail(context, "Error connecting to Consul agent: ", client.status());

    ApiRequest request{.method = "POST", .path = "/v1/acl/login"};
    codec::JsonWriter writer(request.body);
    writer.begin_object();
    writer.field("AuthMethod", method_);
    writer.field("BearerToken", proof);
    writer.field("Meta", meta_, {.omit_empty = true});
    writer.end_object();
    const Result<std::string> body = client->call(request);
    if (!body.ok()) return fail(context, "Error logging in: ", body.status());
    const Result<rapidjson::Document> token = parse_reply(*body);
    if (!token.ok()) return fail(context, "Error logging in: ", token.status());
    if (Status status = env::PosixFiles().replace(sink_, text_of(*token, "SecretID")); !status.ok())
      return fail(context, "Error writing token to file sink: ", status);
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  std::string method_, type_, proof_, sink_;
  KeyValues meta_;
};

class Logout final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd logout [options]\n"
           "\n"
           "  Ends the token that the command itself uses, which login has got.\n";
  }
  void declare(FlagSet& flags) override { http_.declare(flags); }
  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail(context, "Should have no non-flag arguments.");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> done = client->call({.method = "POST", .path = "/v1/acl/logout"});
    return done.ok() ? kExitSuccess : fail(context, "Error destroying token: ", done.status());
  }

 private:
  HttpOptions http_;
};

}  // namespace

std::unique_ptr<Command> make_login() { return std::make_unique<Login>(); }
std::unique_ptr<Command> make_logout() { return std::make_unique<Logout>(); }

}  // namespace discovery::cli
