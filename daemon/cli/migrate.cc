#include <string>
#include <vector>

#include <rapidjson/pointer.h>

#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/reply.h"
#include "lib/agent/cloud/entry.h"

namespace discovery::cli {
namespace {

using Obstacles = std::vector<std::string>;

/// What is at a JSON pointer, as JSON; empty: nothing.
std::string json_at(const rapidjson::Value& root, const char* pointer) {
  const rapidjson::Value* const value = rapidjson::Pointer(pointer).Get(root);
  return value == nullptr ? std::string() : to_text(*value);
}

/// Consul's redaction can break the syntax of an entry, so only the provider is checked.
void look_at_providers(const rapidjson::Value& self, const char* pointer, const std::string& key,
                       Obstacles& found) {
  constexpr std::string_view kPrefix = "provider=";
  const rapidjson::Value* const entries = rapidjson::Pointer(pointer).Get(self);
  if (entries == nullptr) return;
  for (const std::string& entry : texts_in(*entries)) {
    const std::size_t at = entry.find(kPrefix);
    if (at == std::string::npos) continue;
    std::string name = entry.substr(at + kPrefix.size());
    name.erase(0, name.find_first_not_of(" \""));
    const Status status = cloud::check_provider(name.substr(0, name.find_first_of(" \"")));
    if (!status.ok()) found.push_back(key + ": " + status.message());
  }
}

void look_at_agent(const rapidjson::Value& self, Obstacles& found) {
  if (json_at(self, "/Config/Server") != "true")
    found.emplace_back("this is a client agent, which does not know it: ask a server (-http-addr)");
  if (json_at(self, "/DebugConfig").empty()) found.emplace_back("it is not shown to this token");
  if (json_at(self, "/DebugConfig/ConnectMeshGatewayWANFederationEnabled") == "true")
    found.emplace_back("datacenters speak through mesh gateways, and would lose each other");
  if (!json_at(self, "/DebugConfig/PrimaryGateways/0").empty())
    found.emplace_back(
        "primary_gateways is not supported: servers must reach the primary datacenter directly");
  look_at_providers(self, "/DebugConfig/RetryJoinLAN", "retry_join", found);
  look_at_providers(self, "/DebugConfig/RetryJoinWAN", "retry_join_wan", found);
}

void look_at_server(const rapidjson::Value& member, Obstacles& found) {
  KeyValues tags = pairs_of(member, "Tags");
  if (tags["role"] != "consul" || number_of(member, "Status") != 1) return;
  const std::string version = tags["build"].substr(0, tags["build"].find(':'));
  if (!version.starts_with("1.16.") || version.find("+ent") != std::string::npos)
    found.push_back(
        text_of(member, "Name") + " runs " + version +
        ": only the community edition of 1.16 is known to share its log; move by a snapshot instead");
}

void look_at_health(const rapidjson::Value& state, Obstacles& found) {
  if (json_at(state, "/Healthy") != "true")
    found.emplace_back("not all are well: see `operator autopilot state`, and mend that first");
}

void advise_on_peering(Context& context, const rapidjson::Value& peering) {
  const std::string name = text_of(peering, "Name"), state = text_of(peering, "State");
  if (state != "ACTIVE") {
    context.out << "WARN  peerings: " << name << " is " << state
                << ", not ACTIVE: it will not learn of the new servers until it connects\n";
  }
  const rapidjson::Value* const addresses = find_member(peering, "PeerServerAddresses");
  if (addresses != nullptr && !texts_in(*addresses).empty()) {
    context.out << "note  peerings: the new servers must reach " << name << " at "
                << join(texts_in(*addresses), ", ") << ", or at the external addresses in its token\n";
  } else {
    context.out << "note  peerings: set ports.grpc_tls on the new servers and let " << name
                << " reach it; external addresses in its token must lead to them\n";
  }
}

void look_at_authority(const rapidjson::Value& config, Obstacles& found) {
  const std::string provider = text_of(config, "Provider");
  if (provider != "consul")
    found.push_back("its provider is " + provider + ": no certificates would be signed");
}

void look_at_extensions(const rapidjson::Value& entry, Obstacles& found) {
  if (const std::string name = json_at(entry, "/EnvoyExtensions/0/Name"); !name.empty())
    found.push_back(text_of(entry, "Name") + " uses the Envoy extension " + name +
                    ", which is not supported");
}

void look_at_login(const rapidjson::Value& method, Obstacles& found) {
  const std::string type = text_of(method, "Type");
  if (type != "jwt" && type != "oidc" && type != "kubernetes")
    found.push_back("nobody could log in by " + text_of(method, "Name") + " (" + type + ")");
}

struct Concern {
  const char* title;
  const char* path;
  void (*look)(const rapidjson::Value& answer, Obstacles& found);  ///< of a list: at each row
  const char* unused = nullptr;  ///< what a refusal says where the feature is off
  /// Instead of `look`: prints what a row of a list requires, without stopping the migration.
  void (*advise)(Context& context, const rapidjson::Value& row) = nullptr;
};
constexpr Concern kConcerns[] = {
    {"configuration", "/v1/agent/self", look_at_agent},
    {"versions", "/v1/agent/members", look_at_server},
    {"servers", "/v1/operator/autopilot/state", look_at_health},
    {"peerings", "/v1/peerings", nullptr, "must be enabled", advise_on_peering},
    {"certificate authority", "/v1/connect/ca/configuration", look_at_authority, "must be enabled"},
    {"proxy-defaults", "/v1/config/proxy-defaults", look_at_extensions},
    {"service-defaults", "/v1/config/service-defaults", look_at_extensions},
    {"logins", "/v1/acl/auth-methods", look_at_login, "ACL support disabled"},
};

Result<rapidjson::Document> fetch_document(ApiClient& client, const char* path) {
  const Result<std::string> body = client.call({.path = path});
  return body.ok() ? parse_reply(*body) : body.status();
}

Obstacles obstacles(const Result<rapidjson::Document>& answer, const Concern& concern) {
  if (concern.unused != nullptr && answer.status().message().find(concern.unused) != std::string::npos)
    return {};
  if (!answer.ok()) return {"not known: " + answer.status().message()};
  if (concern.look == nullptr) return {};
  Obstacles found;
  if (answer->IsObject()) concern.look(*answer, found);
  if (answer->IsArray())
    for (const rapidjson::Value& row : answer->GetArray()) concern.look(row, found);
  return found;
}

/// Prints the verdict; true if nothing was found.
bool report_concern(Context& context, const char* title, const Obstacles& found) {
  if (found.empty()) context.out << "ok    " << title << '\n';
  for (const std::string& what : found) context.out << "STOP  " << title << ": " << what << '\n';
  return found.empty();
}

class MigrateCheck final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator migrate check [options]\n"
           "\n"
           "  Asks a server of a running Consul cluster what is in use, and says what would be lost\n"
           "  if discoveryd took its servers' place. Run it in every datacenter, with a management\n"
           "  token. It changes nothing, and ends with 1 if anything stands in the way.\n";
  }
  void declare(FlagSet& flags) override { http_.declare(flags); }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    if (const auto there = client->send({.path = "/v1/status/leader"}); !there.ok())
      return fail(context, there.status().message());
    bool clear = true;
    for (const Concern& concern : kConcerns) {
      const Result<rapidjson::Document> answer = fetch_document(*client, concern.path);
      clear = report_concern(context, concern.title, obstacles(answer, concern)) && clear;
      if (concern.advise == nullptr || !answer.ok() || !answer->IsArray()) continue;
      for (const rapidjson::Value& row : answer->GetArray()) concern.advise(context, row);
    }
    if (clear) context.out << "\nNothing stands in the way. Save a snapshot, then add the first server.\n";
    return clear ? kExitSuccess : kExitFailure;
  }

 private:
  HttpOptions http_;
};

}  // namespace

std::unique_ptr<Command> make_migrate_check() { return std::make_unique<MigrateCheck>(); }

}  // namespace discovery::cli
