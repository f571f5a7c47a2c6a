#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include <discovery/status.h>

#include "lib/cluster/state/image.h"
#include "lib/cluster/state/store.h"
#include "lib/cluster/state/watch_registry.h"
#include "lib/model/backend.h"
#include "lib/model/cluster/cluster.h"
#include "lib/model/command.h"

namespace discovery::server {

/// Applies commands to the state, one transaction each. Deterministic: the same commands at the same indexes
/// make the same state on every server. Threads: apply() the loop's, store() any.
class StateMachine {
 public:
  /// Told what each commit touched and left to be done, once its version can be read.
  using Observer = std::function<void(Index, const state::Touched&, state::Aftermath)>;

  /// `alone`: no other server ever applies this log. Only then may the keys of a session that ends be let go
  /// in parts: Consul's servers let go of all at once, and as leaders would never ask for the rest.
  explicit StateMachine(Observer observer, bool alone = false)
      : observer_(std::move(observer)), alone_(alone) {}

  /// Applies one entry of the log. A failure changes nothing; its text is Consul's. kDataLoss: it is no entry
  /// that is known here.
  Result<model::CommandResult> apply(Index index, std::string_view entry);
  /// The same of a command, which was not read from the log.
  Result<model::CommandResult> apply(Index index, model::Command&& command);

  /// Puts the state of an image in the place of this one, in one step for all who read. After a failure all
  /// is as it was; see state::read_image(). The observer is not told.
  Result<state::LeftOut> restore(Index last_index, std::string_view image);

  /// The names of fields that entries had and this version does not know: the state lacks what they say.
  const std::set<std::string>& unknown_fields() const noexcept { return unknown_fields_; }

  const state::Store& store() const noexcept { return store_; }
  /// See state::Store::tidy(). Threads: the loop's.
  bool tidy() { return store_.tidy(); }

 private:
  state::Store store_;
  Observer observer_;
  bool alone_;
  std::set<std::string> unknown_fields_;
};

// --- chronicle ---------------------------------------------------------------------------------------------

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
