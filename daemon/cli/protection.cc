// `protection set`, `protection delete` and `protection list`.

#include "lib/model/catalog/protection.h"

#include <cmath>
#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/commands.h"
#include "daemon/cli/format.h"
#include "daemon/cli/request_command.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::cli {
namespace {

using ProtectionRows = std::vector<model::ProtectionForm>;

std::string protection_path(const std::string& service) { return "/v1/protection/" + escape_path(service); }

class ProtectionSet final : public RequestCommand {
 public:
  ProtectionSet() : RequestCommand("SERVICE") {}
  std::string_view usage() const override {
    return "Usage: discoveryd protection set [options] SERVICE\n"
           "\n"
           "  While too few of the service's instances pass their checks, lookups and proxies also\n"
           "  use those that passed most recently, up to the threshold. It applies to instances\n"
           "  that fail from now on. Omitted options keep their current values.\n"
           "\n"
           "      $ discoveryd protection set -threshold=0.5 web\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"max-duration", "duration",
               "How long an instance may be returned after its checks last passed. Default: 15m."},
              false, [this](const std::string& value) {
                const auto parsed = base::parse_go_duration(value);
                if (parsed.ok()) max_duration_ = *parsed;
                return parsed.status();
              });
    flags.add({"threshold", "share",
               "Share of the instances to keep available, above 0 and at most 1. Required at first."},
              false, [this](const std::string& value) {
                const auto share = base::parse_go_float(value);
                const bool valid = share.ok() && std::isfinite(*share);
                if (valid) threshold_ = *share;
                return valid ? Status() : invalid_argument("expected a share such as 0.5");
              });
    RequestCommand::declare(flags);
  }

 private:
  Status execute(Context& context, ApiClient& client, const std::string& service) override {
    const auto existing = fetch<ProtectionRows>(client, {.path = protection_path(service)});
    if (!existing.ok()) return existing.status();
    ProtectionPolicy policy = existing->empty() ? ProtectionPolicy() : existing->front().status.policy;
    policy.service = service;
    policy.threshold = threshold_.value_or(policy.threshold);
    policy.max_duration = max_duration_.value_or(policy.max_duration);
    const auto done =
        fetch(client, {.method = "PUT", .path = protection_path(service), .body = codec::to_json(policy)});
    if (!done.ok()) return done.status();
    context.out << "Success! Set the protection threshold of service: " << service << '\n';
    const auto rows = fetch<ProtectionRows>(client, {.path = protection_path(service)});
    if (!rows.ok() || rows->empty()) return {};
    const ProtectionStatus& status = rows->front().status;
    if (status.instances == 0) warn(context, "the service has no instances at present");
    if (status.passing < status.instances && status.protected_instances == 0)
      warn(context, "instances that failed before a threshold was set are not protected");
    return {};
  }

  std::optional<double> threshold_;
  std::optional<Duration> max_duration_;
};

class ProtectionDelete final : public RequestCommand {
 public:
  ProtectionDelete() : RequestCommand("SERVICE") {}
  std::string_view usage() const override {
    return "Usage: discoveryd protection delete [options] SERVICE\n"
           "\n"
           "  Deletes a service's protection threshold. Active protection ends at once.\n";
  }

 private:
  Status execute(Context& context, ApiClient& client, const std::string& service) override {
    const auto done = fetch(client, {.method = "DELETE", .path = protection_path(service)});
    if (done.ok()) context.out << "Success! Deleted the protection threshold of service: " << service << '\n';
    return done.status();
  }
};

class ProtectionList final : public RequestCommand {
 public:
  ProtectionList() : RequestCommand("") {}
  std::string_view usage() const override {
    return "Usage: discoveryd protection list [options]\n"
           "\n"
           "  Lists the services that have a protection threshold, and whether it is active.\n";
  }

  void declare(FlagSet& flags) override {
    format_.declare(flags);
    RequestCommand::declare(flags);
  }

 private:
  Status execute(Context& context, ApiClient& client, const std::string& /*argument*/) override {
    std::string json;
    const auto services = fetch<ProtectionRows>(client, {.path = "/v1/protection"}, &json);
    if (!services.ok()) return services.status();
    if (format_.is_json()) return print_answer(context, json);
    std::vector<std::vector<std::string>> rows{
        {"Service", "Threshold", "MaxDuration", "Instances", "Passing", "Protected", "State"}};
    for (const auto& [status, until] : *services) {
      rows.push_back({status.policy.service, codec::to_json(status.policy.threshold),
                      base::format_go_duration(status.policy.max_duration), std::to_string(status.instances),
                      std::to_string(status.passing), std::to_string(status.protected_instances),
                      until.empty() ? "inactive" : "active until " + until});
    }
    context.out << columns(rows) << '\n';
    return {};
  }

  OutputFormat format_;
};

}  // namespace

std::unique_ptr<Command> make_protection_delete() { return std::make_unique<ProtectionDelete>(); }
std::unique_ptr<Command> make_protection_list() { return std::make_unique<ProtectionList>(); }
std::unique_ptr<Command> make_protection_set() { return std::make_unique<ProtectionSet>(); }

}  // namespace discovery::cli
