#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "daemon/cli/flags.h"
#include "lib/agent/config/load.h"

namespace discovery::config {

/// What the flags of `discoveryd agent` say.
struct AgentFlags : Sources {
  bool help = false;
};

/// Reads the arguments that stand behind `agent`
/// (https://developer.hashicorp.com/consul/commands/agent). Errors: kInvalidArgument in the words of Go's
/// flag package: "flag provided but not defined: -x", "flag needs an argument: -x", "invalid value "x" for
/// flag -http-port: ..."; "Unexpected extra arguments: [x]"; "config: -config-format must be either 'hcl' or
/// 'json'".
Result<AgentFlags> parse_agent_flags(std::span<const std::string> args);

/// Loads the configuration from the arguments behind `agent`, on this machine. Flags that ask for help do
/// nothing here.
Result<LoadedConfig> load_agent_config(std::span<const std::string> args);

/// The flag that says the same as the key at `path`, without its dash; the path itself if there is none.
std::string_view flag_of(std::string_view path);

/// Flags of `discoveryd agent` that belong together.
struct FlagTopic {
  std::string_view title;
  std::vector<cli::FlagText> flags;
};
std::vector<FlagTopic> agent_flag_topics();

/// What stands above the flags in the help of `discoveryd agent`; see cli::Command::usage().
std::string_view agent_usage();
/// The help of `discoveryd agent`: its flags by topic.
std::string agent_help();

}  // namespace discovery::config
