#pragma once

/// \file
/// The names of scheduled backups, and which of them expire. Pure.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace discovery::node {

/// Rounds down; 0 for a time before 1970.
std::uint64_t to_unix_seconds(std::chrono::system_clock::time_point time);

struct BackupName {
  std::uint64_t unix_seconds = 0;
  std::string text{};
  bool names_node = false;  ///< versions before 0.3 wrote no node name
};

/// "discovery-DATACENTER-UNIXTIME-NODE.snap" for one agent.
class BackupNames {
 public:
  BackupNames(const std::string& datacenter, const std::string& node);

  /// The start of all names in the datacenter.
  const std::string& prefix() const noexcept { return prefix_; }
  BackupName at(std::uint64_t unix_seconds) const;
  /// A name for the file that is being written, which parse() does not accept.
  std::string unfinished(const std::string& origin) const;
  /// Nothing unless `text` names a backup of this datacenter with this agent's node name or none.
  std::optional<BackupName> parse(std::string_view text) const;

 private:
  std::string prefix_, suffix_;
};

/// The backups to delete, the oldest first, so that `retain` remain including `newest`. REQUIRES: retain > 0.
std::vector<BackupName> expired_backups(std::vector<BackupName> stored, const BackupName& newest,
                                        std::size_t retain);

}  // namespace discovery::node
