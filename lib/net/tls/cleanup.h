#pragma once

/// \file
/// OpenSSL frees its state in an exit handler, while the library's threads may still use it.

namespace discovery::tls {

struct OpenSsl;

/// Disables that handler, unless the host has initialized OpenSSL. Call it once, before any other use of
/// `api`.
void guard_against_cleanup(const OpenSsl& api);
/// Sets the function that exit() calls first if the handler could not be disabled. Threads: any.
void call_before_cleanup(void (*stop_threads)());

}  // namespace discovery::tls
