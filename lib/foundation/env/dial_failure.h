#pragma once

#include <discovery/status.h>

#include "lib/foundation/env/env.h"

namespace discovery::env {

/// The failure of a connection to `to` in the words of Go: "dial tcp <where>: connect: <the system's text>",
/// "dial unix ..." for a Unix socket. Pure.
Status dial_failure(const Endpoint& to, const Status& status);

/// Whether a connection failed since the machine is there, but nobody listens. Goes by the system's text:
/// where that is in another language the answer is no. Pure.
bool is_refusal(const Status& status);

}  // namespace discovery::env
