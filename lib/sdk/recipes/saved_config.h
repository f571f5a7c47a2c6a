#pragma once

#include <optional>
#include <string>

#include <discovery/kv_history.h>
#include <discovery/types.h>

#include "lib/sdk/api/agent_core.h"

namespace discovery::recipes {

/// The last valid input of a typed configuration, on disk. A view's value is that of the watch of `keys`.
/// Nothing is saved if the agent saves no views. Threads: the loop's, while the agent is attached.
struct SavedConfig {
  KeyRange keys;
  Call scope;
  std::string saved_as{};  ///< the name of the last save or load, which depends on the token

  /// Whether `view` has none of the keys.
  bool is_absent(const View<void>& view) const;
  /// Also removes the copy of the previous token, which would miss a later deletion.
  void save(api::AgentCore& core, const View<void>& view);
  void remove(api::AgentCore& core) const;
  /// The view is not live. `done` is dropped if the agent stops.
  void load(api::AgentCore& core, UniqueFunction<void(std::optional<View<void>>)> done);
};

}  // namespace discovery::recipes
