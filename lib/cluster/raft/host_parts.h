#pragma once

/// \file
/// A host's stores and transport (discovery/raft_parts.h) as a Node wants them. The host keeps and carries
/// bytes; forms, checksums and the wait for answers are here.

#include <exception>
#include <memory>
#include <string>

#include <discovery/raft_parts.h>

#include "lib/cluster/raft/node.h"
#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// Calls the host's code, which returns a Status or a Result. What it throws is kDataLoss.
template <class Call>
auto call_host(const char* what, Call&& call) -> decltype(call()) {
  try {
    return call();
  } catch (const std::exception& thrown) {
    return Status(Code::kDataLoss, std::string(what) + " threw an exception: " + thrown.what());
  } catch (...) {
    return Status(Code::kDataLoss, std::string(what) + " threw an exception of an unknown type");
  }
}

std::shared_ptr<const LogBackend> adapt(std::shared_ptr<discovery::LogStore> store);
std::unique_ptr<SnapshotStore> adapt(std::shared_ptr<discovery::SnapshotStore> store);
/// Starts the host's transport, whose errors these are. `address` is this server's; `patience` is how long
/// the answer to a heartbeat may take. `env` outlives the result.
Result<std::unique_ptr<Transport>> adapt(std::shared_ptr<RaftTransport> transport, env::Env& env,
                                         std::string address, Duration patience);

}  // namespace discovery::raft
