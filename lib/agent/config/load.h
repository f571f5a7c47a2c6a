#pragma once

/// \file
/// From files and flags to the agent's configuration
/// (https://developer.hashicorp.com/consul/docs/agent/config).

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/config/host.h"
#include "lib/agent/config/sources.h"
#include "lib/agent/local/config.h"

namespace discovery::config {

struct LoadedConfig {
  agent::Config config;
  std::vector<std::string> warnings;  ///< for the log, one line each
  Status
      refusal;  ///< not ok: no agent may start with it, since it asks for what is not there yet (missing.h)
  std::vector<std::string> dropped{};  ///< the warnings about skipped files and overridden values
  std::map<std::string, std::string, std::less<>> places{};  ///< see Merge::places()
};

/// Reads all sources, in the order of their precedence: defaults, those of -dev, flags with lists, files in
/// the order of the command line, other flags, -hcl. The result is complete: the node has a name, every
/// listener its addresses, advertise_addr and tagged_addresses are set; `validate()` has found nothing wrong.
/// Blocks on the disk. Errors: a message for people in the words of Consul, which names file and key.
Result<LoadedConfig> load_agent_config(const Sources& sources, const Host& host);

/// `running` with those keys from `fresh` that a reload may change. Pure.
agent::Config reloaded(const agent::Config& running, const agent::Config& fresh);

/// The keys that have another value in `fresh` than in `running` and that a reload does not change. Pure.
std::vector<std::string_view> waiting_for_restart(const agent::Config& running, const agent::Config& fresh);

}  // namespace discovery::config
