#pragma once

/// \file
/// Who speaks to whom in the mesh, as web interfaces draw it.

#include <map>
#include <string>
#include <string_view>

#include "lib/codec/describe.h"
#include "lib/model/query.h"

namespace discovery::model {

/// Whether intentions let one service connect to another.
struct IntentionDecision {
  bool allowed = false;
  bool has_permissions = false;  ///< requests are told apart, so that nobody can say
  std::string external_source{};
  bool has_exact = false;      ///< an intention names both
  bool default_allow = false;  ///< what counts where no intention says otherwise
};

/// Why a name is a neighbour that only leads to others.
inline constexpr std::string_view kRoutingSource = "routing-config";

struct Neighbour {
  /// Why it is one: kRoutingSource, "proxy-registration", "specific-intention", "wildcard-intention" or
  /// "default-allow".
  std::string source{};
  IntentionDecision intention{};
};

struct Neighbours {
  std::map<std::string, Neighbour> by_name{};
  CheckServiceNodes instances{};  ///< of these services, and of their proxies
};

/// A service, or a gateway, and its neighbours.
struct Topology {
  std::string protocol{};
  bool is_transparent = false;  ///< all its proxies take the connections of any program
  Neighbours upstreams{};
  Neighbours downstreams{};
};

template <class Archive, codec::Described<IntentionDecision> R>
void describe(Archive& archive, R& decision) {
  archive.field("Allowed", decision.allowed);
  archive.field("HasPermissions", decision.has_permissions);
  archive.field("ExternalSource", decision.external_source);
  archive.field("HasExact", decision.has_exact);
  archive.field("DefaultAllow", decision.default_allow);
}

}  // namespace discovery::model
