#pragma once

#include <discovery/balance.h>

namespace discovery::balance {

/// Adds the priorities of SRV records (RFC 2782) to `inner`: calls go to the best priority that has an
/// instance whose last call did not fail. Failed ones get a call from time to time.
///
/// A standby instance is passing, and has the weight 0 and the metadata "priority" and "standby_weight". A
/// view without any is passed on unchanged. Threads: as Balancer. REQUIRES: `inner` is not null.
BalancerPtr with_standbys(BalancerPtr inner);

}  // namespace discovery::balance
