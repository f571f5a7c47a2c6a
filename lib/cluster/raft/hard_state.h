#pragma once

#include <cstdint>
#include <string>

#include <discovery/status.h>

#include "lib/cluster/raft/cluster_id.h"
#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// What a server must not forget between two elections.
struct HardState {
  std::uint64_t term = 0;
  std::string voted_for{};  ///< in that term; empty: for nobody
  /// The server started with an empty disk and has not caught up, so it may have forgotten entries and votes.
  bool recovering = false;
  /// A staged snapshot may be on disk. Versions that would overlook it refuse a file that says so.
  bool staging = false;
  /// With `recovering`: the server found its data damaged, so it cannot be a new member with nothing to lose.
  bool repairing = false;
  /// Committed, and never changed once set. It has a file of its own, which earlier releases ignore.
  ClusterId cluster = 0;

  friend bool operator==(const HardState&, const HardState&) = default;
};

/// Which form the data of a server have. It goes up when older versions cannot read them any more.
inline constexpr std::uint64_t kDataFormat = 1;

/// Reads the file that save_hard_state() writes; a default one if there is none. kDataLoss: it is damaged;
/// kFailedPrecondition: a newer version has written here.
Result<HardState> load_hard_state(env::Files& files, const std::string& path);
/// Safe on the disk when it returns. Errors: as env::Files::replace().
Status save_hard_state(env::Files& files, const std::string& path, const HardState& state);

/// The file of HardState::cluster; 0 if there is none. kDataLoss: it is damaged.
Result<ClusterId> load_cluster_id(env::Files& files, const std::string& path);
Status save_cluster_id(env::Files& files, const std::string& path, ClusterId id);

}  // namespace discovery::raft
