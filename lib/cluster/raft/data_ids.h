#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include <discovery/status.h>

#include "lib/cluster/raft/configuration.h"
#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// Detects servers that return without their data. Each data directory gets a random ID, and stores the first
/// ID that it has seen of each other member. The ID 0 means unknown. Threads: the loop's.
class DataIds {
 public:
  /// Reads or creates the file in `directory`. A failure is logged and turns the detection off. Blocks: yes.
  DataIds(env::Env& env, const std::string& directory, std::string self);

  std::uint64_t own() const noexcept { return own_; }
  /// Records a member's data ID; false if the member had another one.
  bool check(const std::string& member, std::uint64_t id);
  /// Forgets the servers that are no longer members.
  void retain(const Configuration& members);
  /// Writes unsaved changes in the background.
  void save();

 private:
  Status load();

  env::Env& env_;
  const std::string path_, self_;
  std::map<std::string, std::uint64_t> ids_;
  std::uint64_t own_ = 0;
  bool dirty_ = false, saving_ = false;
  const std::unique_ptr<env::Workers> disk_;
};

}  // namespace discovery::raft
