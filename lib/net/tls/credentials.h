#pragma once

/// \file
/// Loads certificates and keys into an OpenSSL context. Blocks: reads files. Threads: any. Errors are
/// kInvalidArgument and name the file and the cause.

#include <discovery/status.h>

#include "lib/net/tls/connection.h"
#include "lib/net/tls/openssl.h"

namespace discovery::tls {

/// Sets how peers are verified. As in Go, every certificate that `options` name is a trust anchor, whether or
/// not it is self-signed.
Status load_trust(const OpenSsl& api, SSL_CTX& context, const Context::Options& options);

/// Sets this end's certificate and key, if `options` name any, and checks that they belong together.
Status load_identity(const OpenSsl& api, SSL_CTX& context, const Context::Options& options);

}  // namespace discovery::tls
