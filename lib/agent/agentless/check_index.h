#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "lib/agent/agentless/policy.h"
#include "lib/cluster/state/agentless.h"
#include "lib/foundation/env/env.h"

namespace discovery::agentless {

/// A check that the servers run, as the state has it now.
struct Check {
  model::CheckPtr record;
  model::CheckSpec spec;
  Index defined = 0;  ///< see state::DefinedCheck
  bool is_external = false;
  bool is_permitted = true;  ///< by this server's settings; only CheckIndex::Changed is told otherwise
};

/// Whether two versions of a record have the same definition in the catalog, as external checks do.
inline bool same_definition(const model::HealthCheck& a, const model::HealthCheck& b) {
  return a.definition == b.definition || (a.definition && b.definition && *a.definition == *b.definition);
}

/// Identifies what a probe or a result belongs to.
struct Definition {
  bool matches(const Check& check) const {
    return defined == check.defined && same_definition(*record, *check.record);
  }

  model::CheckPtr record{};
  Index defined = 0;
};

/// Follows the state's checks that servers run, by their keys in state::CheckTable. It keeps only their
/// cost, and works through changes a slice per turn of the loop. Threads: the loop's.
class CheckIndex {
 public:
  /// `check` is null if it is gone. Also called for unchanged checks.
  using Changed = std::function<void(const std::string& key, const Check* check)>;

  /// The references outlive it.
  CheckIndex(env::Env& env, const state::Store& store, const Policy& policy, Changed changed);

  /// Reads one check from the state, and calls `changed`.
  void refresh(const std::string& key);
  /// The same in a later turn.
  void invalidate(const std::string& key);
  /// The same for all checks.
  void rescan();
  /// The same after the state was replaced.
  void reload();
  /// Makes catch_up() wait for the changes so far, such as those of a replayed log.
  void await_backlog();
  /// Does a slice of the work that these two have left. Until it returns true, load() is too low.
  bool catch_up();
  /// Whether a rescan() has checks left to visit.
  bool is_scanning() const noexcept { return scan_from_.has_value(); }

  /// From the state, even if it is not yet indexed.
  std::optional<Check> find(const std::string& key) const;
  Load load() const noexcept { return total_; }
  Load load_of(const std::string& key) const;
  /// Why this server cannot run some checks, or which limit they exceed.
  Status health() const;

 private:
  static constexpr std::size_t kSlice = 128;

  void wake();
  void work();
  void scan_slice();

  const state::Store& store_;
  const Policy& policy_;
  const Changed changed_;
  const std::unique_ptr<env::Timer> timer_;
  std::map<std::string, Load> loads_;
  std::map<std::string, Status> refused_;
  Load total_;
  std::set<std::string> invalid_;
  std::optional<std::string> scan_from_;
  bool awake_ = false, is_behind_ = false;
};

}  // namespace discovery::agentless
