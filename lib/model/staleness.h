#pragma once

/// \file
/// When a server's state no longer counts as current, for servers, client agents and watches alike. Pure.

#include <algorithm>
#include <chrono>
#include <variant>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/reason.h"
#include "lib/model/answer.h"

namespace discovery::model {

/// The longest time for which a state counts as current without the leader's confirmation.
inline constexpr Duration kMaxLag = std::chrono::seconds(3);

/// Whether a result comes from a state that is not current.
inline bool is_outdated(const Meta& meta) { return meta.last_contact > kMaxLag; }

/// When a result that was `received` at that time was last known to be current.
inline std::chrono::system_clock::time_point confirmed_at(const Meta& meta,
                                                          std::chrono::system_clock::time_point received) {
  return received - std::chrono::duration_cast<std::chrono::system_clock::duration>(meta.last_contact);
}

/// For a kept result that is shown again, `age` after confirmed_at(). A current one stays current.
inline void update_age(Meta& meta, Duration age) {
  if (is_outdated(meta)) meta.last_contact = std::max(meta.last_contact, age);
}

template <class... Lists>
struct ResultTypes {
  static bool include(const Value& value) { return (std::holds_alternative<Lists>(value) || ...); }
};
/// The results that depend on the statuses of checks.
using HealthResults =
    ResultTypes<Checks, CheckServiceNodes, NodeDetails, GatewayInstances, QueryExecutions, Topologies>;

/// Whether a result may be outdated only because the leader does not keep its statuses current. Then no
/// server has a better one, so a watch shows it with its age, and goes on. That of a lagging server can look
/// the same.
inline bool has_frozen_health(const Answer& answer) {
  return is_outdated(answer.meta) && answer.meta.known_leader && HealthResults::include(answer.value());
}

/// How long a watch may block after a result, instead of `wait` (0: the default). An outdated result becomes
/// current without a change of its index.
inline Duration wait_after(const Meta& meta, Duration wait) {
  if (!is_outdated(meta)) return wait;
  return wait > Duration::zero() ? std::min(wait, kMaxLag) : kMaxLag;
}

/// The error that a watch reports instead of an outdated result, unless that is its first or a newer one.
/// `shown` is the index of its last result, or 0.
inline Status check_current(const Meta& meta, Index shown) {
  if (!is_outdated(meta) || shown == 0 || meta.index > shown) return {};
  return base::failure(Code::kUnavailable, base::Reason::kNoLeader,
                       "No cluster leader has confirmed the server's state, which may be out of date");
}

inline Status check_current(const Answer& answer, Index shown) {
  return has_frozen_health(answer) && answer.meta.index == shown ? Status()
                                                                 : check_current(answer.meta, shown);
}

}  // namespace discovery::model
