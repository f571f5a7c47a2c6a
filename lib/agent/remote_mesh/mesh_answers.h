#pragma once

/// \file
/// Decodes the responses of the mesh's endpoints. kUnavailable for a malformed one. Pure.

#include <optional>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/mesh/leaf.h"
#include "lib/model/query.h"

namespace discovery::remote {

/// decode_answer() with the queries of the mesh; see RemoteBackend::set_decoder().
Result<model::Value> decode_with_mesh(const model::Query& query, int status, std::string_view body);

Result<model::Authorities> decode_roots(std::string_view body);
Result<model::TrustBundles> decode_trust_bundles(std::string_view body);
/// The match for exactly one name.
Result<model::IntentionLists> decode_intention_match(std::string_view body);
/// Every node and target that the chain refers to exists.
Result<model::DiscoveryChains> decode_chain(std::string_view body);
Result<model::ConfigEntries> decode_config_entry(std::string_view kind, std::string_view body);
/// The leaf's URI is a SPIFFE ID.
Result<model::LeafPtr> decode_leaf(std::string_view body);
/// From a response of /v1/agent/connect/authorize; nothing unless the default policy made the decision.
Result<std::optional<bool>> decode_default_decision(std::string_view body);

}  // namespace discovery::remote
