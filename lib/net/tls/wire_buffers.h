#pragma once

#include <string>
#include <string_view>

#include "lib/net/tls/openssl.h"

namespace discovery::tls {

/// The ciphertext between OpenSSL and a stream. Memory BIOs would copy it once more in each direction.
struct WireBuffers {
  std::string_view input{};  ///< received, and not yet consumed by OpenSSL
  std::string output{};      ///< produced by OpenSSL, and not yet sent
};

/// Makes `ssl` read from and write to `buffers`, which must outlive it. Threads: any.
void attach_buffers(const OpenSsl& api, SSL& ssl, WireBuffers& buffers);

}  // namespace discovery::tls
