#include <chrono>
#include <string>
#include <vector>

#include "daemon/agent/grpc_services.h"
#include "daemon/cli/commands.h"
#include "lib/agent/config/host.h"
#include "lib/agent/config/load.h"
#include "lib/agent/diagnosis/problem.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/config/envoy_checks.h"
#include "lib/node/definitions.h"
#include "lib/node/tls/agent_tls.h"
#include "lib/node/tls/certificates.h"
#include "lib/node/watch_plan.h"

namespace discovery::cli {
namespace {

/// These settings do not keep an agent from starting, but degrade their proxy.
void warn_of_proxy_settings(const agent::Config& config, const node::Definitions& definitions,
                            std::ostream& err) {
  const model::OverrideCheck overrides = make_override_check();
  for (const std::string& json : config.config_entries) {
    const auto entry = model::parse_config_entry(json);
    if (const Status status = entry.ok() ? model::check_for_envoy(**entry, overrides) : Status();
        !status.ok())
      err << "config_entries.bootstrap: " << status.message() << '\n';
  }
  for (const model::ServiceSpec& spec : definitions.services) {
    const auto& proxy = spec.sidecar ? spec.sidecar->service.proxy : spec.service.proxy;
    if (const Status status = proxy ? model::check_for_envoy(*proxy, overrides) : Status(); !status.ok())
      err << "service " << base::go_quote(spec.service.name.str()) << ": " << status.message() << '\n';
  }
}

/// Fails if a certificate has expired; otherwise returns a warning for each that expires soon.
Result<std::vector<std::string>> check_expiry(const agent::Config& config) {
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  std::vector<std::string> warnings;
  for (const diagnosis::Condition& condition : diagnosis::check_certificates(
           node::configured_certificates(config), node::expiry_thresholds(config), now)) {
    const diagnosis::Problem problem = diagnosis::describe_condition(condition, "", now);
    warnings.push_back(problem.message + " " + problem.remedy);
    if (condition.expires <= now) return invalid_argument(warnings.back());
  }
  return warnings;
}

class Validate final : public Command {
 public:
  std::string_view usage() const override {
    return "Usage: discoveryd validate [options] FILE_OR_DIRECTORY ...\n"
           "\n"
           "  Checks configuration files without starting an agent: syntax, keys, values, and the\n"
           "  definitions of services and checks. It warns of certificates that expire soon, and\n"
           "  fails if one has expired or has no key, or if other servers would refuse a server's.\n";
  }

  void declare(FlagSet& flags) override {
    flags.add({"config-format", "format", "Parse all files as hcl or json, regardless of their extension."},
              format_);
    flags.add({"data-dir", "path", "The agent's -data-dir, for files that do not set data_dir."}, data_dir_);
    flags.add({"quiet", "", "Print nothing on success."}, quiet_);
  }

  int run(Context& context, const std::vector<std::string>& args) override {
    if (args.empty()) return fail(context, "Must specify at least one config file or directory");
    if (!format_.empty() && format_ != "hcl" && format_ != "json") {
      return fail(context, "-config-format must be either 'hcl' or 'json'");
    }
    config::Sources flags;
    flags.config_paths = args;
    flags.config_format = format_;
    flags.defaults.data_dir = data_dir_;
    const Result<config::LoadedConfig> loaded = config::load_agent_config(flags, config::this_host());
    if (!loaded.ok()) return fail(context, "Config validation failed: ", loaded.status());
    if (!loaded->refusal.ok())
      return fail(context, "The agent cannot start with this configuration: ", loaded->refusal);
    const Result<node::Definitions> definitions = node::read_definitions(loaded->config);
    if (!definitions.ok()) {
      return fail(context, "Config validation failed: ", definitions.status());
    }
    const Result<node::WatchPlans> watches = node::read_watches(loaded->config);
    if (!watches.ok()) {
      return fail(context, "Config validation failed: ", watches.status());
    }
    const Result<std::vector<std::string>> expiring = check_expiry(loaded->config);
    if (!expiring.ok()) return fail(context, "Config validation failed: ", expiring.status());
    const Result<std::vector<std::string>> unreadable = node::check_tls_files(loaded->config);
    if (!unreadable.ok()) return fail(context, "Config validation failed: ", unreadable.status());
    // Servers may trust another CA for their clients than the clients do.
    const Status trial = node::try_rpc_certificate(loaded->config);
    if (!trial.ok() && loaded->config.server) return fail(context, "Config validation failed: ", trial);
    if (quiet_) return kExitSuccess;
    if (!trial.ok()) warn(context, trial.message());
    for (const std::string& warning : *unreadable) warn(context, warning);
    for (const std::string& warning : *expiring) warn(context, warning);
    for (const std::string& warning : loaded->warnings) context.err << warning << '\n';
    warn_of_proxy_settings(loaded->config, *definitions, context.err);
    context.out << "Configuration is valid!\n";
    return kExitSuccess;
  }

 private:
  std::string format_, data_dir_;
  bool quiet_ = false;
};

}  // namespace

std::unique_ptr<Command> make_validate() { return std::make_unique<Validate>(); }

}  // namespace discovery::cli
