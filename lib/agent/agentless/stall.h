#pragma once

#include <discovery/types.h>

#include "lib/model/catalog/agentless.h"

namespace discovery::agentless {

/// For how long the leader has been unable to keep statuses current. Encoded in Outcome::id.
struct Stall {
  Duration unreachable_for{};   ///< by heartbeats and results
  Duration uncommitted_for{};   ///< a status has waited, and none was committed
  bool is_provisional = false;  ///< a check may never fail while such short terms, or faults, repeat
};
template <class Archive, codec::Described<Stall> R>
void describe(Archive& archive, R& stall) {
  archive.duration("UnreachableFor", stall.unreachable_for);
  archive.duration("UncommittedFor", stall.uncommitted_for);
  archive.field("Provisional", stall.is_provisional);
}

}  // namespace discovery::agentless
