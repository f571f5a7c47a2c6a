#include "lib/net/tls/openssl.h"

namespace discovery::tls {

std::string OpenSsl::last_error() const {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  if (ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) == SSL_R_WRONG_VERSION_NUMBER)
    return "first record does not look like a TLS handshake";  // as Go says it: "wrong version" misleads
  const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return reason == nullptr ? "the connection was closed" : reason;
}

}  // namespace discovery::tls
