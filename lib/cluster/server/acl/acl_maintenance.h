#pragma once

#include <chrono>
#include <vector>

#include "lib/cluster/server/acl/access_control.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"
#include "lib/model/command.h"

namespace discovery::server {

/// What servers let each other in with, under the key that Consul's look for.
inline constexpr std::string_view kServerToken = "server-management-token";

/// What a leader has to write about who may do what: policies and tokens that every cluster has, and the end
/// of tokens that have expired. Nothing where ACLs are off.
std::vector<model::Command> due_acls(const state::Snapshot& snapshot, const AclOptions& options,
                                     std::chrono::nanoseconds now, env::Random& random);

/// Logs each initial token that does not exist, and that due_acls() will not create.
void warn_of_ignored_tokens(const state::Snapshot& snapshot, const AclOptions& options, LogSink& log);

}  // namespace discovery::server
