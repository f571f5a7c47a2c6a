#pragma once

/// \file
/// How queries read a snapshot: the rows, the index that they are true at, and what they depend on.
/// Pure: no clock, no lock. Threads: any.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/store.h"
#include "lib/model/query.h"

namespace discovery::state {

/// Where an answer's index comes from. Consul takes it from rows of the index table that also move by writes
/// which the answer does not depend on, so for an answer that is kept the rule is kept, and resolved anew
/// when it is shown.
struct IndexRule {
  enum Rows : std::uint16_t {
    kNone = 0,
    kNodes = 1,
    kServices = 2,
    kChecks = 4,
    kKv = 8,
    kTombstones = 16,
    kCoordinates = 32,
    kSessions = 64,
    kNodeExtinction = 128,
    kAuthority = 256,
    kConfig = 512,
    kQueries = 1024,
    kAutopilot = 2048,
    kFederation = 4096,
    kPeerings = 8192,
    kVirtualAddresses = 16384,
    kGateways = 32768,
  };

  /// Whose own row counts before `rows`, if there is one.
  enum class Own : std::uint8_t {
    kService,  ///< the service's; else that of the last extinction of a service
    kMesh,     ///< that of those who speak for the service in the mesh; else as above, the other way round
    kNode,     ///< the node's
    kPeer,     ///< that of a service which the named peer does not export
  };

  Index fixed = 0;             ///< at least this
  std::uint16_t rows = kNone;  ///< and the highest of these rows
  base::Text name{};           ///< whose row; empty: nobody's
  Own own = Own::kService;

  Index resolve(const Snapshot& snapshot) const;
};

/// What evaluating a query on a snapshot gave.
struct Evaluation {
  model::Value value;
  IndexRule index;
  Touched touched;
};

/// Why a question cannot be answered, beyond that there is no such thing. kInvalidArgument with Consul's
/// text.
Status check_question(const model::Query& query, const Store& store);

/// Evaluates a query about the state. Queries about the cluster itself (leader, peers, datacenters) are not
/// answered here: std::nullopt.
std::optional<Evaluation> evaluate(const model::Query& query, const Snapshot& snapshot);

/// What the names and tags of ListServices come from: who filters them filters these, and sums up what is
/// left.
Evaluation read_all_instances(const model::ListServices& query, const Snapshot& snapshot);
model::ServiceTags tags_by_service(const model::ServiceNodes& instances);

/// Whether a name may be the beginning of a node's ID.
bool may_be_id(std::string_view name);
/// The only node whose ID begins like this; null if there is none, or another one.
model::NodePtr find_node_by_id(const Snapshot& snapshot, std::string_view beginning);

/// A node's coordinate (of the default segment), or null.
model::CoordinatePtr find_coordinate(const Snapshot& snapshot, std::string_view node);

}  // namespace discovery::state
