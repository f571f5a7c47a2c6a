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

  void save(api::AgentCore& core, const View<void>& view) const;
  void remove(api::AgentCore& core) const;
  /// The view is not live. `done` is dropped if the agent stops.
  void load(api::AgentCore& core, UniqueFunction<void(std::optional<View<void>>)> done) const;
};

}  // namespace discovery::recipes
