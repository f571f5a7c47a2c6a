#include "lib/agent/config/production.h"

#include <chrono>
#include <cstdint>

namespace discovery::config {
namespace {

hcl::Value default_audit_sink(const std::string& data_dir) {
  using hcl::Value;
  constexpr std::int64_t kFileBytes = 32 << 20, kFiles = 30;
  const Value sink(Value::Object{{"path", Value(data_dir + "/audit/audit.json")},
                                 {"rotate_bytes", Value(kFileBytes)},
                                 {"rotate_max_files", Value(kFiles)}});
  return Value(Value::Object{{"main", sink}});
}

}  // namespace

void apply_production_defaults(agent::Config& config, const Merge& merge) {
  const auto is_unset = [&merge](const char* key) { return !merge.places().contains(key); };
  if (is_unset("telemetry.prometheus_retention_time"))
    config.telemetry.prometheus_retention_time = std::chrono::minutes(10);
  if (is_unset("telemetry.disable_hostname")) config.telemetry.disable_hostname = true;
  if (config.dev_mode) return;
  if (config.data_dir.empty()) config.data_dir = kDataDirectory;
  if (config.server && is_unset("snapshot_dir") && config.snapshot_dir.empty() &&
      config.snapshot_s3.bucket.empty())
    config.snapshot_dir = config.data_dir + "/backups";
  if (is_unset("audit.enabled")) config.audit.enabled = true;
  if (config.audit.enabled && config.audit.sink.is_null())
    config.audit.sink = default_audit_sink(config.data_dir);
}

bool is_bootstrap_notice(const std::string& warning) {
  return warning.starts_with("bootstrap_expect > 0:") || warning.starts_with("BootstrapExpect is set to 1;");
}

}  // namespace discovery::config
