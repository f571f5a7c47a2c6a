#pragma once

/// \file
/// Signatures as JSON web tokens have them (RFC 7518). Errors beside those that are named: kUnavailable if
/// OpenSSL is not installed. All of it blocks for some 100 µs, and longer when OpenSSL is loaded. Threads:
/// any.

#include <memory>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::tls {

/// A key that signatures are checked with.
struct PublicKey;
using PublicKeyPtr = std::shared_ptr<const PublicKey>;

/// Reads the first public key of a PEM text, or that of its first certificate: RSA, EC or Ed25519.
/// kInvalidArgument with Consul's text.
Result<PublicKeyPtr> read_public_key(const std::string& pem);

/// An RSA key by its numbers, each in network order. kInvalidArgument.
Result<PublicKeyPtr> rsa_public_key(std::string_view modulus, std::string_view exponent);
/// A point on the curve "P-256", "P-384" or "P-521". kInvalidArgument.
Result<PublicKeyPtr> ec_public_key(std::string_view curve, std::string_view x, std::string_view y);
/// An Ed25519 key from its 32 bytes (RFC 8037). kInvalidArgument.
Result<PublicKeyPtr> ed25519_public_key(std::string_view point);

/// Whether `signature` is that of `text` by an algorithm: RS256, ES384, PS512, EdDSA ... False also where the
/// key is of another kind.
bool verify_signature(const PublicKey& key, std::string_view algorithm, std::string_view text,
                      std::string_view signature);

}  // namespace discovery::tls
