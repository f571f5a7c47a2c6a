#pragma once

/// \file
/// Snapshots and changes of the Raft configuration cannot be repeated. A probe precedes them: a read with the
/// same destination, which waits and fails over like any other.

#include <chrono>
#include <utility>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/reason.h"
#include "lib/model/backend.h"

namespace discovery::rpc {

/// The timeout and the least interval of probes for a server with a current state.
inline constexpr Duration kSearchInterval = std::chrono::seconds(1);
/// Keeps clients from changing servers every second while all of them report frozen health.
inline constexpr Duration kFrozenStay = std::chrono::seconds(10);

/// Finds nothing and needs no permission.
inline model::Query probe_query() { return model::GetSession{"00000000-0000-0000-0000-000000000000"}; }

/// Anonymous, so that a bad token is reported and audited for the operation itself.
inline model::Read probe_options(Call call, Consistency consistency) {
  call.token.clear();
  model::Read read;
  read.consistency = consistency;
  read.call = std::move(call);
  return read;
}

/// Whether a probe with this result reached its destination. A refusal counts: a limit on reads must not
/// prevent a backup.
inline bool probe_arrived(const Status& result) {
  const Code code = result.code();
  return code != Code::kUnavailable && code != Code::kNotLeader && code != Code::kDeadlineExceeded &&
         code != Code::kCancelled;
}

/// Whether to repeat a probe that a server has answered with this failure. Consul's servers fail at once
/// while they still name a dead leader.
inline bool probe_needs_retry(const Status& failure) {
  return failure.code() == Code::kNotLeader ||
         (failure.code() == Code::kUnavailable && base::reason_of(failure) != base::Reason::kNoPath);
}

}  // namespace discovery::rpc
