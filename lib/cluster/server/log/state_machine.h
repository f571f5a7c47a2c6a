#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/image.h"
#include "lib/cluster/state/store.h"
#include "lib/model/backend.h"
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

  /// A change that is computed but not yet visible. No other may begin, nor tidy() run, while it exists.
  /// Threads: one at a time.
  struct Draft {
    std::unique_ptr<state::Transaction> transaction{};  ///< null: nothing changes
    Result<model::CommandResult> result = model::CommandResult();
    state::LeftOut left_out{};           ///< of an image
    std::vector<std::string> ignored{};  ///< unknown fields of an entry
  };

  /// Applies one entry of the log. A failure changes nothing; its text is Consul's. kDataLoss: it is no entry
  /// that is known here.
  Result<model::CommandResult> apply(Index index, std::string_view entry);
  /// The same of a command, which was not read from the log.
  Result<model::CommandResult> apply(Index index, model::Command&& command, std::string_view author = {});

  /// The same, unless that would take too long for the loop: then nothing is changed or returned.
  std::optional<Result<model::CommandResult>> apply_if_quick(Index index, std::string_view entry);

  /// \name apply() and restore() in two steps, of which the first may run on any thread
  /// @{
  Draft draft_entry(Index index, std::string_view entry);
  Result<model::CommandResult> commit_entry(Draft draft);
  Draft draft_image(Index last_index, const base::Blob& image);
  static Result<state::LeftOut> commit_image(Draft draft);
  /// @}

  /// Puts the state of an image in the place of this one, in one step for all who read. After a failure all
  /// is as it was; see state::read_image(). The observer is not told.
  Result<state::LeftOut> restore(Index last_index, const base::Blob& image);

  /// The names of fields that entries had and this version does not know: the state lacks what they say.
  const std::set<std::string>& unknown_fields() const noexcept { return unknown_fields_; }

  const state::Store& store() const noexcept { return store_; }
  /// See state::Store::tidy(). Threads: the loop's.
  bool tidy() { return store_.tidy(); }

 private:
  Result<model::CommandResult> execute(state::Transaction& tx, model::Command& command);
  void commit(state::Transaction& tx);

  state::Store store_;
  Observer observer_;
  bool alone_;
  std::set<std::string> unknown_fields_;
};

}  // namespace discovery::server
