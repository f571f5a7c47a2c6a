#pragma once

/// \file
/// Reads a client's server name indication (RFC 6066, section 3) before the handshake. A server can then
/// choose between contexts that share nothing, so a session of one cannot be resumed with another.

#include <memory>
#include <string_view>

#include "lib/net/tls/connection.h"

namespace discovery::tls {

/// The host name in a record that starts a ClientHello; empty if there is none. Pure.
std::string_view server_name_in(std::string_view record);

using ServerNameRead = UniqueFunction<void(Result<std::unique_ptr<env::Stream>>, std::string_view name)>;

/// Reads the first record, and calls `done` from the loop with a stream that yields it again. Errors:
/// kUnavailable, kDeadlineExceeded. Threads: the loop's.
[[nodiscard]] std::unique_ptr<Handshake> peek_server_name(env::Env& env, std::unique_ptr<env::Stream> stream,
                                                          Duration timeout, ServerNameRead done);

}  // namespace discovery::tls
