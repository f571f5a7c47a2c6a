#pragma once

/// \file
/// What an agent asks with when it asks for itself, by what it is for
/// (https://developer.hashicorp.com/consul/api-docs/agent#update-acl-tokens).

#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/env/env.h"

namespace discovery::node {

/// The token of a name that the API has for it, also of a former one; null if there is none. Pure.
std::string* find_token(agent::AclTokensConfig& tokens, std::string_view name);

/// Takes those that were set by the API before, if they are kept: they win over the configuration's. Blocks:
/// reads a small file. kDataLoss: it cannot be read; the message says what to do.
Status load_tokens(env::Env& env, agent::Config& config);

/// Adds one token to the saved ones, if persistence is on. Blocks: writes a small private file.
/// Tokens from the configuration are not saved, so that they can still be
/// changed there. REQUIRES: find_token() knows `name`.
Status save_token(env::Env& env, const agent::Config& config, std::string_view name,
                  const std::string& token);

}  // namespace discovery::node
