#pragma once

/// \file
/// The directory of a secured cluster: its CA, its management token and one subdirectory per agent. `root` is
/// its absolute path. All functions block, and check their input before they write.

#include <functional>
#include <span>
#include <string>

#include "daemon/cli/command.h"
#include "lib/agent/local/config.h"

namespace discovery::cli::secure {

/// Reads an agent's configuration directory, which may be meant for another machine.
Result<agent::Config> read_agent_config(const std::string& folder);

/// Reads management.token.
Result<std::string> read_management_token(const std::string& root);

/// Creates the directory. Each of `servers` is "[NAME=]HOST".
Status create_cluster(Context& context, const std::string& root, const std::string& datacenter,
                      std::span<const std::string> servers);

/// Returns the agent token for a new node.
using TokenSource =
    std::function<Result<std::string>(const std::string& node, const std::string& datacenter)>;

/// Adds a subdirectory for each of `hosts`, with the settings of the existing servers.
Status add_agents(Context& context, const std::string& root, bool server, std::span<const std::string> hosts,
                  const TokenSource& token_for);

/// Renews the certificates in the subdirectories `names`, or in all if there are none.
Status renew_certificates(Context& context, const std::string& root, std::span<const std::string> names);

}  // namespace discovery::cli::secure
