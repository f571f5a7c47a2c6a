#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cli {
namespace {

bool is_true(const rapidjson::Value& object, const char* member) {
  const rapidjson::Value* const found = find_member(object, member);
  return found != nullptr && found->IsTrue();
}

/// A command that has no arguments but flags, and speaks to the agent.
class OperatorCommand : public Command {
 public:
  void declare(FlagSet& flags) override {
    declare_own(flags);
    http_.declare(flags);
  }
  int run(Context& context, const std::vector<std::string>& args) final {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    return run(context, *client);
  }

 protected:
  virtual void declare_own(FlagSet&) {}
  virtual int run(Context& context, ApiClient& client) = 0;

  /// Asks, and reads the answer.
  static Result<rapidjson::Document> get(ApiClient& client, std::string path, Query query = {}) {
    const Result<std::string> body = client.call({.path = std::move(path), .query = std::move(query)});
    if (!body.ok()) return body.status();
    return parse_reply(*body);
  }

 private:
  HttpOptions http_;
};

constexpr const char* kConfigurationPath = "/v1/operator/autopilot/configuration";

class AutopilotGetConfig final : public OperatorCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator autopilot get-config [options]\n"
           "\n"
           "  Shows the Autopilot configuration.\n";
  }

 private:
  void declare_own(FlagSet& flags) override { format_.declare(flags); }

  int run(Context& context, ApiClient& client) override {
    const Result<rapidjson::Document> config = get(client, kConfigurationPath);
    if (!config.ok()) return fail(context, "Error querying Autopilot configuration: ", config.status());
    if (format_.is_json()) return print_json(context, *config);
    for (const char* member :
         {"CleanupDeadServers", "LastContactThreshold", "MaxTrailingLogs", "MinQuorum",
          "ServerStabilizationTime", "RedundancyZoneTag", "DisableUpgradeMigration", "UpgradeVersionTag"}) {
      const rapidjson::Value* const value = find_member(*config, member);
      if (value == nullptr) continue;
      const std::string_view name = member;
      const bool is_plain_text = value->IsString() && !name.ends_with("Tag");
      context.out << name << " = " << (is_plain_text ? text_of(*config, member) : to_text(*value)) << '\n';
    }
    return kExitSuccess;
  }

  OutputFormat format_;
};

class AutopilotSetConfig final : public OperatorCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator autopilot set-config [options]\n"
           "\n"
           "  Updates the Autopilot configuration. Settings without a flag stay unchanged.\n";
  }

 private:
  using Check = std::function<Status(const std::string&)>;

  void declare_own(FlagSet& flags) override {
    const Check boolean = [](const std::string& text) { return parse_bool(text).status(); };
    const Check number = [](const std::string& text) { return base::parse_go_uint(text).status(); };
    const Check duration = [](const std::string& text) { return base::parse_go_duration(text).status(); };
    const Check any = [](const std::string&) { return Status(); };
    add(flags, {"cleanup-dead-servers", "true|false", "Remove failed servers automatically."},
        "CleanupDeadServers", boolean);
    add(flags, {"disable-upgrade-migration", "true|false", "Consul Enterprise only."},
        "DisableUpgradeMigration", boolean);
    add(flags,
        {"last-contact-threshold", "duration",
         "Maximum time without leader contact before a server is unhealthy."},
        "LastContactThreshold", duration);
    add(flags,
        {"max-trailing-logs", "number", "Maximum number of log entries that a healthy server may lag."},
        "MaxTrailingLogs", number);
    add(flags, {"min-quorum", "number", "Minimum number of servers that dead server cleanup keeps."},
        "MinQuorum", number);
    add(flags, {"redundancy-zone-tag", "name", "Consul Enterprise only."}, "RedundancyZoneTag", any);
    add(flags,
        {"server-stabilization-time", "duration", "How long a server must be healthy to become a voter."},
        "ServerStabilizationTime", duration);
    add(flags, {"upgrade-version-tag", "name", "Consul Enterprise only."}, "UpgradeVersionTag", any);
  }

  void add(FlagSet& flags, const FlagText& text, const char* member, const Check& check) {
    const bool is_json =
        std::string_view(text.placeholder) == "number" || std::string_view(text.placeholder) == "true|false";
    flags.add(text, false, [this, member, check, is_json](const std::string& value) {
      Status status = check(value);
      if (status.ok()) changed_[member] = is_json ? spell(value) : codec::to_json(value);
      return status;
    });
  }

  static std::string spell(const std::string& value) {
    if (base::parse_go_uint(value).ok()) return value;
    const Result<bool> truth = parse_bool(value);
    return truth.ok() && *truth ? "true" : "false";
  }

  int run(Context& context, ApiClient& client) override {
    const Result<rapidjson::Document> config = get(client, kConfigurationPath);
    if (!config.ok()) return fail(context, "Error querying Autopilot configuration: ", config.status());
    ApiRequest request{.method = "PUT", .path = kConfigurationPath};
    request.query.emplace_back("cas", std::to_string(number_of(*config, "ModifyIndex")));
    codec::JsonWriter writer(request.body);
    writer.begin_object();
    if (config->IsObject()) {
      for (const auto& member : config->GetObject()) {
        const std::string name = member.name.GetString();
        const auto changed = changed_.find(name);
        writer.key(name);
        writer.raw(changed == changed_.end() ? to_text(member.value) : changed->second);
      }
    }
    writer.end_object();
    const Result<std::string> done = client.call(request);
    if (!done.ok()) return fail(context, "Error setting Autopilot configuration: ", done.status());
    if (base::trim(*done) != "true")
      return fail(context, "Configuration could not be atomically updated, please try again");
    context.out << "Configuration updated!\n";
    return kExitSuccess;
  }

  std::map<std::string, std::string> changed_;  ///< as JSON, by member
};

class AutopilotState final : public OperatorCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator autopilot state [options]\n"
           "\n"
           "  Shows the servers and their health.\n";
  }

 private:
  void declare_own(FlagSet& flags) override { format_.declare(flags); }

  int run(Context& context, ApiClient& client) override {
    const Result<std::string> body =
        client.call({.path = "/v1/operator/autopilot/state", .query = {{"releases", ""}}});
    if (!body.ok()) return fail(context, "Error querying Autopilot state: ", body.status());
    if (format_.is_json()) return print_json_text(context, *body);
    const Result<rapidjson::Document> state = parse_reply(*body);
    if (!state.ok()) return fail(context, "Error querying Autopilot state: ", state.status());
    context.out << "Healthy:                      " << truth_of(*state, "Healthy") << '\n'
                << "Failure Tolerance:            " << number_of(*state, "FailureTolerance") << '\n'
                << "Optimistic Failure Tolerance: " << number_of(*state, "OptimisticFailureTolerance") << '\n'
                << "Leader:                       " << text_of(*state, "Leader") << '\n'
                << "Voters:\n";
    if (const rapidjson::Value* voters = find_member(*state, "Voters")) {
      for (const std::string& voter : texts_in(*voters)) context.out << "   " << voter << '\n';
    }
    context.out << "Servers:\n";
    const rapidjson::Value* const servers = find_member(*state, "Servers");
    if (servers == nullptr || !servers->IsObject()) return kExitSuccess;
    for (const auto& server : servers->GetObject()) print(context, server.name.GetString(), server.value);
    return kExitSuccess;
  }

  static void print(Context& context, const std::string& id, const rapidjson::Value& server) {
    const std::string release = text_of(server, "DiscoverydVersion");
    context.out << "   " << id << '\n'
                << "      Name:            " << text_of(server, "Name") << '\n'
                << "      Address:         " << text_of(server, "Address") << '\n'
                << "      Version:         " << text_of(server, "Version") << '\n'
                << "      Release:         "
                << (release.empty() ? "Consul, or discoveryd before 0.3" : "discoveryd " + release) << '\n'
                << "      Status:          " << text_of(server, "Status") << '\n'
                << "      Node Type:       " << text_of(server, "NodeType") << '\n'
                << "      Node Status:     " << text_of(server, "NodeStatus") << '\n'
                << "      Healthy:         " << truth_of(server, "Healthy") << '\n'
                << "      Last Contact:    " << text_of(server, "LastContact") << '\n'
                << "      Last Term:       " << number_of(server, "LastTerm") << '\n'
                << "      Last Index:      " << number_of(server, "LastIndex") << '\n';
    const KeyValues meta = pairs_of(server, "Meta");
    if (!meta.empty()) context.out << "      Meta\n";
    for (const auto& [key, value] : meta)
      context.out << "         " << base::go_quote(key) << ": " << base::go_quote(value) << '\n';
  }

  OutputFormat format_;
};

class RaftListPeers final : public OperatorCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator raft list-peers [options]\n"
           "\n"
           "  Lists the Raft peers and their voting status.\n";
  }

 private:
  void declare_own(FlagSet& flags) override { format_.declare(flags); }

  int run(Context& context, ApiClient& client) override {
    const Result<rapidjson::Document> reply = get(client, "/v1/operator/raft/configuration");
    if (!reply.ok())
      return fail(context, "Error getting peers: Failed to retrieve raft configuration: ", reply.status());
    std::vector<std::vector<std::string>> rows{
        {"Node", "ID", "Address", "State", "Voter", "RaftProtocol", "Commit Index", "Trails Leader By"}};
    const rapidjson::Value* const servers = find_member(*reply, "Servers");
    if (format_.is_json()) return print_json_list(context, servers);
    if (servers == nullptr || !servers->IsArray()) return kExitSuccess;
    std::uint64_t last = 0;
    for (const rapidjson::Value& server : servers->GetArray()) {
      if (is_true(server, "Leader")) last = number_of(server, "LastIndex");
    }
    for (const rapidjson::Value& server : servers->GetArray()) {
      const bool leads = is_true(server, "Leader");
      const std::uint64_t index = number_of(server, "LastIndex");
      const std::uint64_t behind = last > index ? last - index : 0;  // they are not asked at once
      rows.push_back({text_of(server, "Node"), text_of(server, "ID"), text_of(server, "Address"),
                      leads ? "leader" : "follower", truth_of(server, "Voter"),
                      text_of(server, "ProtocolVersion"), std::to_string(index),
                      leads ? "-" : std::to_string(behind) + (behind == 1 ? " commit" : " commits")});
    }
    context.out << columns(rows) << '\n';
    return kExitSuccess;
  }

  OutputFormat format_;
};

class RaftRemovePeer final : public OperatorCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator raft remove-peer [options]\n"
           "\n"
           "  Removes a permanently failed server from the Raft configuration. While the cluster still\n"
           "  lists it as a member, use \"discoveryd force-leave\" instead.\n";
  }

 private:
  void declare_own(FlagSet& flags) override {
    flags.add({"address", "address", "The server's address, IP:port."}, address_);
    flags.add({"id", "id", "The server's ID."}, id_);
  }

  int run(Context& context, ApiClient& client) override {
    if (address_.empty() && id_.empty())
      return fail(context, "Error removing peer: an address or id is required for the peer to remove");
    if (!address_.empty() && !id_.empty())
      return fail(context, "Error removing peer: cannot give both an address and id");
    const std::string by = address_.empty() ? "id" : "address";
    const std::string& peer = address_.empty() ? id_ : address_;
    const Result<std::string> done =
        client.call({.method = "DELETE", .path = "/v1/operator/raft/peer", .query = {{by, peer}}});
    if (!done.ok()) return fail(context, "Error removing peer: ", done.status());
    context.out << "Removed peer with " << by << ' ' << base::go_quote(peer) << '\n';
    return kExitSuccess;
  }

  std::string address_, id_;
};

class RaftTransferLeader final : public OperatorCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator raft transfer-leader [options]\n"
           "\n"
           "  Transfers Raft leadership to another server.\n";
  }

 private:
  void declare_own(FlagSet& flags) override {
    flags.add({"id", "id", "ID of the new leader. Default: any voter."}, id_);
  }

  int run(Context& context, ApiClient& client) override {
    ApiRequest request{.method = "POST", .path = "/v1/operator/raft/transfer-leader"};
    if (!id_.empty()) request.query.emplace_back("id", id_);
    const Result<std::string> done = client.call(request);
    if (!done.ok())
      return fail(context, "Error transfering leadership: Failed to transfer leadership ", done.status());
    context.out << "Success\n";
    return kExitSuccess;
  }

  std::string id_;
};

class UsageInstances final : public OperatorCommand {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd operator usage instances [options]\n"
           "\n"
           "  Counts service instances and nodes.\n";
  }

 private:
  using Rows = std::vector<std::vector<std::string>>;

  void declare_own(FlagSet& flags) override {
    flags.add({"all-datacenters", "", "Include all datacenters."}, all_datacenters_);
    flags.add({"billable", "", "Show only services outside the mesh, and nodes."}, billable_);
    flags.add({"connect", "", "Show only mesh services."}, connect_);
    format_.declare(flags);
  }

  int run(Context& context, ApiClient& client) override {
    if (billable_ && connect_) return fail(context, "Cannot specify both -billable and -connect flags");
    if (format_.is_json() && (billable_ || connect_))
      return fail(context, "-format=json prints all counts; remove -billable and -connect");
    Query query;
    if (all_datacenters_) query.emplace_back("global", "");
    const Result<rapidjson::Document> reply = get(client, "/v1/operator/usage", std::move(query));
    if (!reply.ok()) return fail(context, "Error fetching usage information: ", reply.status());
    const rapidjson::Value* const usage = find_member(*reply, "Usage");
    const bool has_usage = usage != nullptr && usage->IsObject();
    if (format_.is_json()) return print_json_text(context, has_usage ? to_text(*usage) : "{}");
    if (!has_usage) return kExitSuccess;
    if (!connect_) show_plain(context, *usage);
    if (!billable_) show_mesh(context, *usage);
    return kExitSuccess;
  }

  /// A row, with its datacenter if there may be several.
  void add(Rows& rows, std::string datacenter, std::vector<std::string> cells) const {
    if (all_datacenters_) cells.insert(cells.begin(), std::move(datacenter));
    rows.push_back(std::move(cells));
  }

  static void print(Context& context, std::string_view title, const Rows& rows) {
    constexpr std::size_t kGap = 6;
    context.out << title << '\n' << columns(rows, kGap) << '\n';
  }

  void show_plain(Context& context, const rapidjson::Value& usage) const {
    std::uint64_t services = 0;
    std::uint64_t instances = 0;
    std::uint64_t nodes = 0;
    Rows table;
    Rows node_table{{"Datacenter", "Count"}};
    std::string totals;
    add(table, "Datacenter", {"Services", "Service instances"});
    for (const auto& [name, counts] : usage.GetObject()) {
      const std::string datacenter = name.GetString();
      const std::uint64_t billable = number_of(counts, "BillableServiceInstances");
      add(table, datacenter, {std::to_string(number_of(counts, "Services")), std::to_string(billable)});
      node_table.push_back({datacenter, std::to_string(number_of(counts, "Nodes"))});
      totals += datacenter + " Billable Service Instances: " + std::to_string(billable) + "\n";
      services += number_of(counts, "Services");
      instances += billable;
      nodes += number_of(counts, "Nodes");
    }
    if (all_datacenters_) {
      table.emplace_back();
      add(table, "Total", {std::to_string(services), std::to_string(instances)});
    }
    node_table.emplace_back();
    node_table.push_back({"Total", std::to_string(nodes)});
    context.out << "Billable Service Instances Total: " << instances << '\n' << totals << '\n';
    print(context, "Billable Services", table);
    context.out << "\n\n";
    print(context, "Nodes", node_table);
    context.out << "\n\n";
  }

  void show_mesh(Context& context, const rapidjson::Value& usage) const {
    std::uint64_t total = 0;
    Rows table;
    add(table, "Datacenter", {"Type", "Service instances"});
    for (const auto& [name, counts] : usage.GetObject()) {
      const rapidjson::Value* const kinds = find_member(counts, "ConnectServiceInstances");
      if (kinds == nullptr || !kinds->IsObject()) continue;
      for (const auto& kind : kinds->GetObject()) {
        const std::uint64_t count = number_of(*kinds, kind.name.GetString());
        add(table, name.GetString(), {kind.name.GetString(), std::to_string(count)});
        total += count;
      }
    }
    if (all_datacenters_) {
      table.emplace_back();
      add(table, "Total", {"", std::to_string(total)});
    }
    print(context, "Connect Services", table);
  }

  OutputFormat format_;
  bool all_datacenters_ = false, billable_ = false, connect_ = false;
};

}  // namespace

std::unique_ptr<Command> make_autopilot_get_config() { return std::make_unique<AutopilotGetConfig>(); }
std::unique_ptr<Command> make_autopilot_set_config() { return std::make_unique<AutopilotSetConfig>(); }
std::unique_ptr<Command> make_autopilot_state() { return std::make_unique<AutopilotState>(); }
std::unique_ptr<Command> make_raft_list_peers() { return std::make_unique<RaftListPeers>(); }
std::unique_ptr<Command> make_raft_remove_peer() { return std::make_unique<RaftRemovePeer>(); }
std::unique_ptr<Command> make_raft_transfer_leader() { return std::make_unique<RaftTransferLeader>(); }
std::unique_ptr<Command> make_usage_instances() { return std::make_unique<UsageInstances>(); }

}  // namespace discovery::cli
