#pragma once

/// \file
/// When a server's state no longer counts as current, for servers, client agents and watches alike. Pure.

#include <chrono>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/reason.h"

namespace discovery::model {

/// The longest time for which a state counts as current without the leader's confirmation.
inline constexpr Duration kMaxLag = std::chrono::seconds(3);

/// Whether a result comes from a state that is not current.
inline bool is_outdated(const Meta& meta) { return meta.last_contact > kMaxLag; }

/// The error that a watch reports instead of an outdated result, unless that is its first or a newer one.
/// `shown` is the index of its last result, or 0.
inline Status check_current(const Meta& meta, Index shown) {
  if (!is_outdated(meta) || shown == 0 || meta.index > shown) return {};
  return base::failure(Code::kUnavailable, base::Reason::kNoLeader,
                       "No cluster leader has confirmed the server's state, which may be out of date");
}

}  // namespace discovery::model
