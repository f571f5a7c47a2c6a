#pragma once

/// \file
/// Keeps secrets that callers put into requests out of the logs. Pure.

#include <string>
#include <string_view>

namespace discovery::http {

/// Whether the tail of a route is an ID that admits a caller, or may be a secret that was given by mistake.
bool has_sensitive_tail(std::string_view pattern);

/// `text`, which concerns a request for `target`, cut to about 1 KiB. On such routes and below /v1/acl/, the
/// tail and all UUIDs are abbreviated.
std::string redacted(std::string_view text, std::string_view target);

}  // namespace discovery::http
