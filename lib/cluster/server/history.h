#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "lib/cluster/state/commit_effects.h"
#include "lib/model/cluster/history.h"

namespace discovery::server {

/// The Chronicle of a server: told of each commit. A check takes memory only once something has happened to
/// it beyond coming up after its registration, and what was longest unchanged goes first. Threads: safe.
class Chronicle final : public model::Chronicle {
 public:
  /// Of one check so many changes are kept, and of each so many bytes of its output.
  static constexpr std::size_t kMaxChanges = 100;
  static constexpr std::size_t kMaxOutput = 160;
  /// Changes of all checks together: some megabytes at most.
  static constexpr std::size_t kMaxInAll = 32'768;
  static constexpr std::size_t kMaxSessions = 16'384;
  static constexpr std::size_t kMaxLocks = 16'384;

  /// Notes what a commit at `now` has changed.
  void note(const state::Aftermath& aftermath, Time now);

  std::vector<Change> changes(std::string_view node, std::string_view check_id) const override;
  std::optional<Time> changed_at(std::string_view node, std::string_view check_id) const override;
  std::optional<Time> began_at(const model::Text& session_id) const override;
  std::optional<Time> locked_at(std::string_view key) const override;

 private:
  struct Entry {
    std::string key;
    std::vector<Change> changes;
  };
  using Entries = std::list<Entry>;

  /// When things with a name began; of those that are too many nothing is known.
  class Beginnings {
   public:
    explicit Beginnings(std::size_t most) : most_(most) {}
    void note(std::string_view name, Time now);
    void forget(std::string_view name);
    std::optional<Time> find(std::string_view name) const;

   private:
    const std::size_t most_;
    absl::flat_hash_map<std::uint64_t, Time> by_hash_;
  };

  void note(const state::Aftermath::CheckMove& move, Time now);
  void forget(Entries::iterator entry);
  const Entry* find(std::string_view node, std::string_view check_id) const;

  mutable std::mutex mutex_;  // guards what follows
  Entries entries_;           // the longest unchanged first
  absl::flat_hash_map<std::string_view, Entries::iterator> by_key_;
  std::size_t in_all_ = 0;
  Beginnings sessions_{kMaxSessions};
  Beginnings locks_{kMaxLocks};
};

}  // namespace discovery::server
