#include "lib/net/tls/openssl.h"

#include "lib/foundation/base/reason.h"

namespace discovery::tls {

std::string OpenSsl::last_error() const {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  if (ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) == SSL_R_WRONG_VERSION_NUMBER)
    return "first record does not look like a TLS handshake";  // as Go says it: "wrong version" misleads
  const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return reason == nullptr ? "the connection was closed" : reason;
}

Status OpenSsl::connection_failure() const {
  const unsigned long error = ERR_peek_error();
  const int alert = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET : 0;
  // RFC 8446, section 6.2.
  const bool refused = (alert >= SSL_AD_BAD_CERTIFICATE && alert <= SSL_AD_CERTIFICATE_UNKNOWN) ||
                       alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_CERTIFICATE_REQUIRED;
  return base::failure(Code::kUnavailable, refused ? base::Reason::kCertificateRefused : base::Reason::kTls,
                       "tls: " + last_error());
}

}  // namespace discovery::tls
