#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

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

  /// Applies one entry of the log. A failure changes nothing; its text is Consul's. kDataLoss: it is no entry
  /// that is known here.
  Result<model::CommandResult> apply(Index index, std::string_view entry);
  /// The same of a command, which was not read from the log.
  Result<model::CommandResult> apply(Index index, model::Command&& command);

  /// Puts the state of an image in the place of this one, in one step for all who read. After a failure all
  /// is as it was; see state::read_image(). The observer is not told.
  Result<state::LeftOut> restore(Index last_index, const base::Blob& image);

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

}  // namespace discovery::server
