#pragma once

/// \file
/// The key/value store on etcd. Keys are stored after `prefix`, and revisions are the indexes.

#include <string>

#include "lib/sdk/backends/etcd/client.h"
#include "lib/sdk/backends/etcd/commit_plan.h"

namespace discovery::backends::etcd {

FollowerPtr follow_keys(Client& client, const std::string& prefix, const KeyQuery& query, Reading reading,
                        Emit<model::KvEntries> emit);

void commit(Client& client, CommitPlan plan, const Call& call, Callback<model::Outcome> done);

}  // namespace discovery::backends::etcd
