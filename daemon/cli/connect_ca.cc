#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/data_source.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/mesh/ca_config.h"

namespace discovery::cli {
namespace {

constexpr const char* kPath = "/v1/connect/ca/configuration";

/// Each line's indent in tabs instead of four spaces; a JSON text has no line within a string.
std::string with_tabs(std::string_view json) {
  constexpr std::size_t kIndent = 4;
  std::string out;
  for (std::string_view line : base::split(json, '\n')) {
    if (!out.empty()) out += '\n';
    const std::size_t spaces = std::min(line.find_first_not_of(' '), line.size());
    out.append(spaces / kIndent, '\t').append(line.substr(spaces));
  }
  return out;
}

class ConnectCaGetConfig final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd connect ca get-config [options]\n"
           "\n"
           "  Shows the configuration of the mesh's certificate authority, including the private key\n"
           "  if one was supplied.\n";
  }

  void declare(FlagSet& flags) override {
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    const Result<std::string> body = client->call({.path = kPath});
    if (!body.ok()) return fail(context, "Error querying CA configuration: ", body.status());
    if (format_.is_json()) return print_json_text(context, *body);
    const Result<std::string> json = lay_out(*body, true);
    if (!json.ok()) return fail(context, "Error querying CA configuration: ", json.status());
    context.out << with_tabs(base::trim(*json)) << '\n';
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
};

class ConnectCaSetConfig final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd connect ca set-config [options]\n"
           "\n"
           "  Updates the configuration of the mesh's certificate authority. A new key, key type or\n"
           "  provider creates a new root, which the old root cross-signs.\n"
           "\n"
           "      $ discoveryd connect ca set-config -config-file=ca.json\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"config-file", "path", "File with the configuration, in the format of get-config."}, file_);
    flags.add({"force-without-cross-signing", "",
               "Proceed without cross-signing; connections may fail for a while."},
              force_);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (file_.empty()) return fail(context, "The -config-file flag is required");
    const Result<std::string> text = read_file(file_);
    if (!text.ok()) return fail(context, "Error reading config file: ", text.status());
    Result<rapidjson::Document> config = parse_reply(*text);
    if (!config.ok()) return fail(context, "Error parsing config file: " + file_ + ": ", config.status());
    for (const std::string& name : respell_members(
             *config,
             {"Provider", "Config", "State", "ForceWithoutCrossSigning", "CreateIndex", "ModifyIndex"}))
      warn(context, file_ + ": the field " + base::go_quote(name) + " is ignored");
    if (!force_ && truth_of(*config, "ForceWithoutCrossSigning") == "true")
      warn(context, file_ + ": ForceWithoutCrossSigning is ignored; use -force-without-cross-signing");
    if (const rapidjson::Value* const settings = find_member(*config, "Config")) {
      for (const std::string& name :
           model::unknown_ca_settings(text_of(*config, "Provider"), {to_text(*settings)}))
        warn(context, file_ + ": the CA setting " + base::go_quote(name) + " is ignored");
    }
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());

    ApiRequest request{.method = "PUT", .path = kPath};
    codec::JsonWriter writer(request.body);
    writer.begin_object();
    writer.field("Provider", text_of(*config, "Provider"));
    for (const char* const name : {"Config", "State"}) {
      const rapidjson::Value* const value = find_member(*config, name);
      writer.field(name, codec::Opaque{value == nullptr ? std::string() : to_text(*value)});
    }
    writer.field("ForceWithoutCrossSigning", force_);
    writer.end_object();
    const Result<std::string> done = client->call(request);
    if (!done.ok()) return fail(context, "Error setting CA configuration: ", done.status());
    context.out << "Configuration updated!\n";
    return kExitSuccess;
  }

 private:
  HttpOptions http_;
  std::string file_;
  bool force_ = false;
};

}  // namespace

std::unique_ptr<Command> make_connect_ca_get_config() { return std::make_unique<ConnectCaGetConfig>(); }
std::unique_ptr<Command> make_connect_ca_set_config() { return std::make_unique<ConnectCaSetConfig>(); }

}  // namespace discovery::cli
