#include <charconv>
#include <optional>
#include <string>
#include <vector>

#include <rapidjson/pointer.h>

#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/migration_losses.h"
#include "daemon/cli/migration_plan.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/agent/cloud/entry.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/agent/consul_version.h"
#include "lib/model/mesh/vault_config.h"

namespace discovery::cli {
namespace {

using Obstacles = std::vector<std::string>;

constexpr std::uint64_t kLeft = 3;  ///< the status of a member

/// The findings of a check. As text they are printed at once, since a check may take long.
class MigrationReport {
 public:
  /// `text` is null if the findings are only collected.
  explicit MigrationReport(std::ostream* text) : text_(text) {}

  /// `level` is "ok", "note", "WARN", "STOP" or "LOST".
  void add(std::string_view level, const std::string& topic, const std::string& what = {}) {
    constexpr std::size_t kLevelWidth = 6;
    findings_.push_back({{"Level", base::to_lower(level)}, {"Topic", topic}, {"Text", what}});
    if (text_ == nullptr) return;
    *text_ << level << std::string(kLevelWidth - level.size(), ' ') << topic << (what.empty() ? "" : ": ")
           << what << '\n';
  }

  std::string json(const MigrationPlan& plan, bool clear) const {
    using Way = MigrationPlan::Way;
    std::string json;
    codec::JsonWriter writer(json);
    writer.begin_object();
    writer.field("Ready", clear);
    writer.field("Plan", std::string_view(plan.way == Way::kUnknown   ? "unknown"
                                          : plan.way == Way::kRolling ? "rolling"
                                                                      : "snapshot"));
    writer.field("Reason", plan.reason);
    writer.field("Findings", findings_);
    writer.end_object();
    return json;
  }

 private:
  std::ostream* const text_;
  std::vector<KeyValues> findings_;
};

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
    found.emplace_back("a client agent does not have the servers' configuration; set -http-addr to a server");
  if (json_at(self, "/DebugConfig").empty())
    found.emplace_back("the token may not read the agent's configuration");
  if (json_at(self, "/DebugConfig/ConnectMeshGatewayWANFederationEnabled") == "true")
    found.emplace_back(
        "WAN federation through mesh gateways is not supported: the datacenters would be disconnected");
  if (!json_at(self, "/DebugConfig/PrimaryGateways/0").empty())
    found.emplace_back(
        "primary_gateways is not supported: servers must reach the primary datacenter directly");
  look_at_providers(self, "/DebugConfig/RetryJoinLAN", "retry_join", found);
  look_at_providers(self, "/DebugConfig/RetryJoinWAN", "retry_join_wan", found);
}

void look_at_health(const rapidjson::Value& state, Obstacles& found) {
  if (json_at(state, "/Healthy") != "true")
    found.emplace_back(
        "not all servers are healthy; fix those that `operator autopilot state` reports first");
}

void advise_on_peering(MigrationReport& report, const rapidjson::Value& peering) {
  const std::string name = text_of(peering, "Name"), state = text_of(peering, "State");
  if (state != "ACTIVE") {
    report.add(
        "WARN", "peerings",
        name + " is " + state + ", not ACTIVE: it will not learn of the new servers until it connects");
  }
  const rapidjson::Value* const addresses = find_member(peering, "PeerServerAddresses");
  if (addresses != nullptr && !texts_in(*addresses).empty()) {
    report.add("note", "peerings",
               "the new servers must reach " + name + " at " + join(texts_in(*addresses), ", ") +
                   ", or at the external addresses in its token");
  } else {
    report.add("note", "peerings",
               "set ports.grpc_tls on the new servers and let " + name +
                   " reach it; external addresses in its token must lead to them");
  }
}

void look_at_authority(const rapidjson::Value& config, Obstacles& found) {
  const std::string provider = text_of(config, "Provider");
  if (provider == "consul") return;
  if (provider != "vault")
    return found.push_back("the provider " + provider + " is not supported: no certificates would be signed");
  const rapidjson::Value* const settings = find_member(config, "Config");
  const Status usable = model::read_vault_config({settings != nullptr ? to_text(*settings) : "{}"}).status();
  if (!usable.ok()) found.push_back("the Vault settings cannot be used: " + usable.message());
}

void advise_on_authority(MigrationReport& report, const rapidjson::Value& config) {
  if (text_of(config, "Provider") != "vault") return;
  report.add("note", "certificate authority",
             "VAULT_* environment variables are not read, and the files that the settings name must exist on "
             "the new servers");
}

void look_at_extensions(const rapidjson::Value& entry, Obstacles& found) {
  if (const std::string name = json_at(entry, "/EnvoyExtensions/0/Name"); !name.empty())
    found.push_back(text_of(entry, "Name") + " uses the Envoy extension " + name +
                    ", which is not supported");
}

void look_at_login(const rapidjson::Value& method, Obstacles& found) {
  const std::string type = text_of(method, "Type");
  if (type != "jwt" && type != "oidc" && type != "kubernetes")
    found.push_back("unsupported type of auth method: " + text_of(method, "Name") + " (" + type + ")");
}

struct Concern {
  const char* title;
  const char* path;
  void (*look)(const rapidjson::Value& answer, Obstacles& found);  ///< of a list: at each row
  std::optional<base::Reason> unused{};  ///< of the refusal where the feature is off
  /// Prints what the answer, or each row of a list, requires, without stopping the migration.
  void (*advise)(MigrationReport& report, const rapidjson::Value& row) = nullptr;
};
constexpr Concern kConcerns[] = {
    {"configuration", "/v1/agent/self", look_at_agent},
    {"servers", "/v1/operator/autopilot/state", look_at_health},
    {"peerings", "/v1/peerings", nullptr, base::Reason::kPeeringDisabled, advise_on_peering},
    {"certificate authority", "/v1/connect/ca/configuration", look_at_authority,
     base::Reason::kConnectDisabled, advise_on_authority},
    {"proxy-defaults", "/v1/config/proxy-defaults", look_at_extensions},
    {"service-defaults", "/v1/config/service-defaults", look_at_extensions},
    {"logins", "/v1/acl/auth-methods", look_at_login, base::Reason::kAclsDisabled},
};

Result<rapidjson::Document> fetch_document(ApiClient& client, const ApiRequest& request) {
  const Result<std::string> body = client.call(request);
  return body.ok() ? parse_reply(*body) : body.status();
}

Obstacles obstacles(const Result<rapidjson::Document>& answer, const Concern& concern) {
  if (concern.unused == base::reason_of(answer.status())) return {};
  if (!answer.ok()) return {"cannot be checked: " + answer.status().message()};
  if (concern.look == nullptr) return {};
  Obstacles found;
  if (answer->IsObject()) concern.look(*answer, found);
  if (answer->IsArray())
    for (const rapidjson::Value& row : answer->GetArray()) concern.look(row, found);
  return found;
}

/// Prints the verdict; true if nothing was found.
bool report_concern(MigrationReport& report, const char* title, const Obstacles& found) {
  if (found.empty()) report.add("ok", title);
  for (const std::string& what : found) report.add("STOP", title, what);
  return found.empty();
}

/// Those that have not left. Failed ones may come back.
std::vector<AgentVersion> agent_versions(const rapidjson::Value& members,
                                         std::string_view without_datacenter) {
  std::vector<AgentVersion> agents;
  if (!members.IsArray()) return agents;
  for (const rapidjson::Value& member : members.GetArray()) {
    KeyValues tags = pairs_of(member, "Tags");
    if (number_of(member, "Status") == kLeft ||
        (!without_datacenter.empty() && tags["dc"] == without_datacenter))
      continue;
    agents.push_back({text_of(member, "Name"), tags["build"].substr(0, tags["build"].find(':')),
                      tags["role"] == "consul"});
  }
  return agents;
}

/// ACLs remove rows from lists without an error, so the other checks could miss agents and config entries.
Obstacles hidden_from_token(ApiClient& client) {
  const Result<rapidjson::Document> rights = fetch_document(
      client,
      {.method = "POST",
       .path = "/v1/internal/acl/authorize",
       .body = R"([{"Resource": "node", "Access": "read"}, {"Resource": "service", "Access": "read"}])"});
  if (base::reason_of(rights.status()) == base::Reason::kAclsDisabled) return {};
  if (!rights.ok()) return {"cannot be checked: " + rights.status().message()};
  Obstacles found;
  if (json_at(*rights, "/0/Allow") != "true") found.emplace_back("the token lacks node:read on all nodes");
  if (json_at(*rights, "/1/Allow") != "true")
    found.emplace_back("the token lacks service:read on all services");
  // A rule may still deny single nodes. The agent's statistics count all members.
  const Result<rapidjson::Document> self = fetch_document(client, {.path = "/v1/agent/self"});
  if (!self.ok()) return found;
  for (const bool wan : {false, true}) {
    const rapidjson::Value* const pool =
        rapidjson::Pointer(wan ? "/Stats/serf_wan" : "/Stats/serf_lan").Get(*self);
    if (pool == nullptr) continue;
    const std::string count = text_of(*pool, "members");
    std::size_t total = 0;
    std::from_chars(count.data(), count.data() + count.size(), total);
    const Result<rapidjson::Document> shown =
        fetch_document(client, {.path = "/v1/agent/members", .query = wan ? Query{{"wan", "1"}} : Query()});
    if (shown.ok() && shown->IsArray() && shown->Size() < total)
      found.push_back("the token sees only " + std::to_string(shown->Size()) + " of " +
                      std::to_string(total) + (wan ? " WAN members" : " members"));
  }
  return found;
}

/// discoveryd announces itself as Consul without a revision, which every release of Consul has.
void note_own_servers(const rapidjson::Value& members, MigrationPlan& plan) {
  if (!members.IsArray()) return;
  std::vector<std::string> names;
  for (const rapidjson::Value& member : members.GetArray()) {
    KeyValues tags = pairs_of(member, "Tags");
    if (number_of(member, "Status") != kLeft && tags["role"] == "consul" &&
        tags["build"] == std::string(model::kConsulVersion) + ":")
      names.push_back(base::go_quote(text_of(member, "Name")));
  }
  if (!names.empty())
    plan.notes.push_back("servers that run discoveryd, or a Consul built without a revision: " +
                         join(names, ", "));
}

MigrationPlan report_versions(MigrationReport& report, ApiClient& client) {
  const Result<rapidjson::Document> members = fetch_document(client, {.path = "/v1/agent/members"});
  if (!members.ok()) {
    report_concern(report, "versions", {"cannot be checked: " + members.status().message()});
    return {};
  }
  // A server without a WAN pool refuses this, and is not federated.
  const auto wan = fetch_document(client, {.path = "/v1/agent/members", .query = {{"wan", "1"}}});
  const rapidjson::Value* const own = rapidjson::Pointer("/0/Tags/dc").Get(*members);
  const bool federated = wan.ok() && own != nullptr && own->IsString();
  MigrationPlan plan =
      plan_migration(agent_versions(*members, ""),
                     federated ? agent_versions(*wan, own->GetString()) : std::vector<AgentVersion>());
  note_own_servers(*members, plan);
  const bool known = plan.way != MigrationPlan::Way::kUnknown;
  report_concern(report, "versions", known ? Obstacles() : Obstacles{"the token may not see any server"});
  for (const std::string& note : plan.notes) report.add("note", "versions", note);
  for (const std::string& warning : plan.warnings) report.add("WARN", "versions", warning);
  return plan;
}

/// True if nothing would be lost. The snapshot holds every secret, so it stays in memory.
bool report_losses(MigrationReport& report, ApiClient& client) {
  std::string archive;
  const Result<ApiResponse> saved = client.stream({.path = "/v1/snapshot"}, [&](std::string_view piece) {
    archive += piece;
    return true;
  });
  const Status fetched = !saved.ok() || saved->status == kOk ? saved.status() : unexpected_response(*saved);
  const Result<std::vector<std::string>> losses = fetched.ok() ? migration_losses(archive) : fetched;
  if (!losses.ok())
    return report_concern(report, "stored data", {"cannot be checked: " + losses.status().message()});
  if (losses->empty()) return report_concern(report, "stored data", {});
  for (const std::string& loss : *losses) report.add("LOST", "stored data", loss);
  return false;
}

void print_plan(Context& context, const MigrationPlan& plan, bool clear) {
  if (plan.way == MigrationPlan::Way::kUnknown) return;
  context.out
      << "\nPlan: "
      << (plan.way == MigrationPlan::Way::kRolling ? "replace the servers one at a time" : "move by snapshot")
      << ", because " << plan.reason << ".\n"
      << migration_steps(plan.way)
      << (clear ? "\nNo obstacles were found.\n"
                : "\nFirst resolve each line marked STOP, and replace or give up what is marked LOST.\n");
}

class MigrateCheck final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator migrate check [options]\n"
           "\n"
           "  Plans the migration of a running Consul datacenter. It reads the versions of all agents\n"
           "  and a snapshot, which it loads into memory. It says whether to replace the servers one\n"
           "  at a time or to move by snapshot, and lists what would be lost. Run it against a server\n"
           "  of every datacenter, with a management token. It changes nothing, and exits with 1 if it\n"
           "  finds an obstacle or anything would be lost.\n";
  }
  void declare(FlagSet& flags) override {
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (const Result<ApiClientConfig> config = http_.resolve(context.env); config.ok()) {
      for (const auto& parameter : config->query) {
        if (parameter.first == "dc")
          return fail(context, "-datacenter is not supported: set -http-addr to a server of that datacenter");
      }
    }
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    if (const auto there = client->send({.path = "/v1/status/leader"}); !there.ok())
      return fail(context, there.status().message());
    MigrationReport report(format_.is_json() ? nullptr : &context.out);
    const MigrationPlan plan = report_versions(report, *client);
    bool clear = plan.way != MigrationPlan::Way::kUnknown;
    clear = report_concern(report, "permissions", hidden_from_token(*client)) && clear;
    for (const Concern& concern : kConcerns) {
      const Result<rapidjson::Document> answer = fetch_document(*client, {.path = concern.path});
      clear = report_concern(report, concern.title, obstacles(answer, concern)) && clear;
      if (concern.advise == nullptr || !answer.ok()) continue;
      if (answer->IsObject()) concern.advise(report, *answer);
      if (!answer->IsArray()) continue;
      for (const rapidjson::Value& row : answer->GetArray()) concern.advise(report, row);
    }
    clear = report_losses(report, *client) && clear;
    const int exit_code = clear ? kExitSuccess : kExitFailure;
    if (format_.is_json()) return print_json_text(context, report.json(plan, clear), exit_code);
    print_plan(context, plan, clear);
    return exit_code;
  }

 private:
  HttpOptions http_;
  OutputFormat format_;
};

}  // namespace

std::unique_ptr<Command> make_migrate_check() { return std::make_unique<MigrateCheck>(); }

}  // namespace discovery::cli
