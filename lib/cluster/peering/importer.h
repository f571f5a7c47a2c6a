#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/cluster/peering/messages.h"
#include "lib/cluster/state/store.h"
#include "lib/model/command.h"

namespace discovery::peering {

using Commands = std::vector<model::Command>;

model::Command peering_command(model::PeeringVerb verb, model::Peering peering,
                               std::optional<model::SecretStep> secret = {});

/// Turns a peer's resources into the commands that store the differences. Every command names that peer. The
/// caller applies one plan before it asks for the next. Deterministic; threads: one.
class Importer {
 public:
  /// Of all that one peer exports, counted as its messages plus kInstanceBytes for each instance.
  static constexpr std::size_t kMaxBytes = std::size_t{256} << 20;
  static constexpr std::size_t kInstanceBytes = 512;

  Importer(const state::Snapshot& snapshot, std::string peer, std::size_t max_bytes = kMaxBytes);

  /// kDataLoss if the resource is malformed; kInvalidArgument if it is well-formed but unacceptable.
  Result<Commands> plan(const state::Snapshot& snapshot, const model::Peering& peering,
                        const Resource& resource);
  /// Removes the nodes that earlier plans left without services.
  Commands plan_unused_nodes(const state::Snapshot& snapshot);
  /// The next step in removing a peering that has ended; empty when there is none.
  Commands plan_removal(const state::Snapshot& snapshot, const model::Peering& peering);

  /// The peer's last list.
  const model::Names& services() const { return services_; }

 private:
  Result<Commands> plan_service(const state::Snapshot& snapshot, const Resource& resource);
  Result<Commands> plan_list(const state::Snapshot& snapshot, const Resource& resource);
  model::Command remove_instance(const model::CheckServiceNode& row);
  model::Command removal(std::string_view node, std::string_view service = {},
                         std::string_view check = {}) const;
  model::Nodes stored_nodes(const state::Snapshot& snapshot) const;
  std::set<std::string> stored_services(const state::Snapshot& snapshot) const;
  /// Returns the previous size.
  std::size_t set_size(const std::string& key, std::size_t bytes);

  const std::string peer_;
  const std::size_t max_bytes_;
  std::map<std::string, std::size_t> sizes_;  ///< by lower-case service name
  std::size_t total_bytes_ = 0;
  std::set<std::string> vacated_nodes_;
  model::Names services_;
};

}  // namespace discovery::peering
