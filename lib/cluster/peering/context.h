#pragma once

#include <functional>
#include <string>

#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/mesh/peering.h"

namespace discovery::peering {

/// What the leader provides to its peerings. The references outlive them.
struct Context {
  env::Env& env;
  const state::Store& store;
  model::PeerPlace place;  ///< of this cluster
  bool connect_enabled = true;
  bool serves_grpc_tls = false;
  /// Appends a command to the log without the checks for callers.
  std::function<Async<model::Outcome>(const model::Command&)> propose;
  /// Completes once the cluster has a CA, or with an error when leadership ends.
  std::function<Async<Unit>()> await_ca;
};

}  // namespace discovery::peering
