#pragma once

/// \file
/// What `production = true` changes. Pure functions.

#include <string>

#include "lib/agent/config/merge.h"

namespace discovery::config {

/// The state directory of the packaged systemd unit.
inline constexpr const char* kDataDirectory = "/var/lib/discoveryd";

/// Sets the data directory, and turns on backups, the audit log and Prometheus metrics, except where a source
/// has its own setting.
void apply_production_defaults(agent::Config& config, const Merge& merge);

/// Whether a warning only repeats the value of `bootstrap_expect`.
bool is_bootstrap_notice(const std::string& warning);

}  // namespace discovery::config
