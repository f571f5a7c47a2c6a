#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/http_options.h"
#include "daemon/cli/output.h"
#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cli {
namespace {

constexpr std::string_view kServiceCheck = "_service_maintenance:";

/// The node or a service in maintenance mode.
struct Maintenance {
  bool is_node = false;
  std::string id, reason;
};

std::vector<Maintenance> find_maintenance(const rapidjson::Value& checks, const std::string& node) {
  std::vector<Maintenance> entries;
  if (!checks.IsObject()) return entries;
  for (const auto& member : checks.GetObject()) {
    const std::string id = text_of(member.value, "CheckID");
    const bool is_node = id == "_node_maintenance";
    if (!is_node && !id.starts_with(kServiceCheck)) continue;
    entries.push_back(
        {is_node, is_node ? node : text_of(member.value, "ServiceID"), text_of(member.value, "Notes")});
  }
  return entries;
}

std::string maintenance_json(const std::vector<Maintenance>& entries) {
  std::vector<KeyValues> rows;
  rows.reserve(entries.size());
  for (const Maintenance& entry : entries)
    rows.push_back(
        {{"Type", entry.is_node ? "node" : "service"}, {"ID", entry.id}, {"Reason", entry.reason}});
  return codec::to_json(rows);
}

class Maint final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd maint [options]\n"
           "\n"
           "  Enables or disables maintenance mode for the node or one of its services. Lookups omit\n"
           "  instances in maintenance. Without -enable or -disable, it lists what is in maintenance.\n"
           "\n"
           "      $ discoveryd maint -enable -reason=\"new disk\"\n"
           "      $ discoveryd maint -disable -service=web\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"disable", "", "Disable maintenance mode."}, disable_);
    flags.add({"enable", "", "Enable maintenance mode."}, enable_);
    flags.add({"reason", "text", "Reason for the maintenance. Needs -enable."}, reason_);
    flags.add({"service", "id", "Apply to this service of the agent instead of the node."}, service_);
    format_.declare(flags);
    http_.declare(flags);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (!args.empty()) return fail_too_many(context, "0", args.size());
    if (enable_ && disable_) return fail(context, "Only one of -enable or -disable may be provided");
    if (!enable_ && !reason_.empty()) return fail(context, "Reason may only be provided with -enable");
    if (!enable_ && !disable_ && !service_.empty()) {
      return fail(context, "Service requires either -enable or -disable");
    }
    if (format_.is_json() && (enable_ || disable_))
      return fail(context, "-format=json applies only to the list, not to -enable or -disable");
    Result<ApiClient> client = http_.connect(context.env);
    if (!client.ok()) return fail(context, client.status().message());
    return enable_ || disable_ ? change(context, *client) : list(context, *client);
  }

 private:
  int change(Context& context, ApiClient& client) const {
    const std::string what = service_.empty() ? "node" : "service";
    ApiRequest request{.method = "PUT",
                       .path = service_.empty() ? "/v1/agent/maintenance"
                                                : "/v1/agent/service/maintenance/" + escape_path(service_)};
    request.query.emplace_back("enable", enable_ ? "true" : "false");
    if (enable_) request.query.emplace_back("reason", reason_);
    const Result<std::string> done = client.call(request);
    if (!done.ok()) {
      return fail(context,
                  std::string("Error ") + (enable_ ? "enabling " : "disabling ") + what + " maintenance: ",
                  done.status());
    }
    const char* const state = enable_ ? "enabled" : "disabled";
    if (service_.empty()) {
      context.out << "Node maintenance is now " << state << '\n';
    } else {
      context.out << "Service maintenance is now " << state << " for " << base::go_quote(service_) << '\n';
    }
    return kExitSuccess;
  }

  int list(Context& context, ApiClient& client) const {
    const auto ask = [&client](const char* path) -> Result<rapidjson::Document> {
      const Result<std::string> body = client.call({.path = path});
      if (!body.ok()) return body.status();
      return parse_reply(*body);
    };
    const Result<rapidjson::Document> self = ask("/v1/agent/self");
    if (!self.ok()) return fail(context, "Error querying Consul agent: ", self.status());
    const Result<rapidjson::Document> checks = ask("/v1/agent/checks");
    if (!checks.ok()) return fail(context, "Error getting checks: ", checks.status());
    const rapidjson::Value* const config = find_member(*self, "Config");
    const std::vector<Maintenance> entries =
        find_maintenance(*checks, config == nullptr ? "" : text_of(*config, "NodeName"));
    if (format_.is_json()) return print_json_text(context, maintenance_json(entries));
    for (const Maintenance& entry : entries) {
      context.out << (entry.is_node ? "Node:\n  Name:   " : "Service:\n  ID:     ") << entry.id
                  << "\n  Reason: " << entry.reason << "\n\n";
    }
    return kExitSuccess;
  }

  HttpOptions http_;
  OutputFormat format_;
  bool enable_ = false, disable_ = false;
  std::string reason_, service_;
};

}  // namespace

std::unique_ptr<Command> make_maint() { return std::make_unique<Maint>(); }

}  // namespace discovery::cli
