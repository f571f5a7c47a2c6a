#pragma once

/// \file
/// Certificates for TLS.

#include <string>

#include <discovery/export.h>

namespace discovery::inline v0 {

/// The trusted certificate authorities and this program's own certificate, all in PEM. Keys have no
/// passphrase. A remote agent without any CA trusts those of the system; members of a cluster must name one.
struct TlsOptions {
  std::string ca_file{};
  std::string server_name{};  ///< the name that the peer's certificate must have; empty: the URL's host
  bool skip_verify = false;   ///< for a remote agent only
  std::string cert_file{};    ///< with `key_file`
  std::string key_file{};
  std::string ca_path{};   ///< a directory of CA certificates
  std::string ca_pem{};    ///< CA certificates from memory
  std::string cert_pem{};  ///< with `key_pem`, instead of the two files
  std::string key_pem{};
};

}  // namespace discovery::inline v0
