#pragma once

/// \file
/// Certificates (RFC 5280) and requests for them (RFC 2986), as the mesh has them. All texts are PEM. Errors
/// of all, beside those that are named: kUnavailable if OpenSSL is not installed, kInternal if it fails. All
/// of them block: for some 100 µs, longer where that is said, and for some milliseconds when OpenSSL is
/// loaded, which takes as many megabytes. Threads: any.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

namespace discovery::tls {

/// Makes a private key: "ec" with 224, 256, 384 or 521 bits, or "rsa" with any number, which takes seconds
/// for 4096.
Result<std::string> make_private_key(std::string_view type, std::int64_t bits);

/// What a certificate says.
struct CertificateFacts {
  std::string fingerprint;  ///< SHA-1 of it: "a0:0a:..."
  std::string key_id;       ///< of its key, likewise, as it names it
  std::string issuer_key_id;
  std::string serial_number;  ///< likewise
  std::uint64_t serial = 0;   ///< the same; 0: it is larger
  std::chrono::sys_seconds not_before{}, not_after{};
  std::string key_type;  ///< "ec" or "rsa"
  std::int64_t key_bits = 0;
  bool authority = false;  ///< whether it may sign others
  std::vector<std::string> uris;
  std::vector<std::string> hosts{};      ///< the common name, which may be empty, and the DNS names
  std::vector<std::string> addresses{};  ///< IP addresses, as text
};

/// Reads the first certificate of a text. kInvalidArgument: there is none.
Result<CertificateFacts> inspect_certificate(const std::string& certificate);

/// What is to stand in a certificate that others are signed with.
struct RootSubject {
  std::string common_name;
  std::string uri;  ///< the subject's alternative name
  std::uint64_t serial_number = 1;
  std::chrono::sys_seconds not_before{}, not_after{};
  /// The DNS domains that it may sign for (RFC 5280, section 4.2.1.10); empty: all.
  std::vector<std::string> permitted_domains{};
};

/// Makes a certificate that signs itself. kInvalidArgument: that is no key, or a domain is malformed.
Result<std::string> make_root_certificate(const RootSubject& subject, const std::string& private_key);

/// A request for a certificate, with the new key that it is for.
struct SigningRequest {
  std::string request;
  std::string private_key;
};
/// Makes a key (EC, P-256) and asks for a certificate with a URI as its name, and host names or IP addresses
/// beside.
Result<SigningRequest> make_signing_request(const std::string& uri,
                                            const std::vector<std::string>& hosts = {});

/// Whom a request names.
struct RequestedNames {
  std::vector<std::string> uris, dns, emails;
  std::vector<std::string> addresses;  ///< in network order, 4 or 16 bytes
};
/// Reads a request, and checks that whoever made it has the key. kInvalidArgument.
Result<RequestedNames> read_signing_request(const std::string& request);

/// Who signs, and for how long.
struct Issuer {
  std::string certificate;
  std::string private_key;
};
struct Terms {
  std::uint64_t serial_number = 1;
  std::chrono::sys_seconds not_before{}, not_after{};
};
/// An issuer whose texts were read, which takes longer than to sign. Threads: any.
struct LoadedIssuer;
using LoadedIssuerPtr = std::shared_ptr<const LoadedIssuer>;
/// kInvalidArgument: its certificate or its key is none.
Result<LoadedIssuerPtr> load_issuer(const Issuer& issuer);

/// Signs a certificate for clients and servers with the key and the names of a request, once `check` has
/// looked at these, and changed them if need be. Errors: of read_signing_request(), and those of `check`.
Result<std::string> sign_leaf(const std::string& request, const LoadedIssuer& issuer, const Terms& terms,
                              const std::function<Status(RequestedNames&)>& check);
/// Signs another root, so that those trust it who know only the issuer. Likewise.
Result<std::string> cross_sign(const std::string& root, const Issuer& issuer, const Terms& terms);

/// Requests an intermediate CA certificate for a key. kInvalidArgument: the key cannot be parsed.
Result<std::string> make_intermediate_request(const std::string& uri, const std::string& private_key);
/// Signs a CA certificate that can sign only leaves. Takes nothing but the key from the request.
/// kInvalidArgument: the request is malformed, or names a URI other than `uri`.
Result<std::string> sign_intermediate(const std::string& request, const std::string& uri,
                                      const Issuer& issuer, const Terms& terms);
/// Whether the issuer's private key belongs to its certificate.
bool has_matching_key(const LoadedIssuer& issuer);

/// Whether a certificate and a private key belong together, and can be used by a gateway. kInvalidArgument
/// with Consul's text.
Status check_key_pair(const std::string& certificate, const std::string& private_key);

}  // namespace discovery::tls
