#pragma once

/// \file
/// SHA-2 digests (FIPS 180-4). The full library implements them with Nettle (lib/foundation/nettle), so that
/// OpenSSL is loaded only for TLS. The client library implements SHA-256 with OpenSSL (lib/sdk/remote_only).

#include <memory>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::base {

/// Code that is part of the client library calls this before it computes a digest. kUnavailable: OpenSSL
/// cannot be loaded. Threads: safe. Blocks: while it loads OpenSSL.
Status prepare_digests();

/// The SHA-256 digest of `text`: 32 bytes. Pure and thread-safe.
std::string sha256(std::string_view text);

/// The SHA-256 digest of `text` as 64 hexadecimal digits. Pure and thread-safe.
std::string sha256_hex(std::string_view text);

/// Compares two secrets in a time that does not depend on how much of them is equal.
bool equal_secrets(std::string_view a, std::string_view b);

/// The SHA-256 digest of a text that comes in pieces. Threads: one at a time.
class Sha256 {
 public:
  Sha256();
  ~Sha256();
  Sha256(const Sha256&) = delete;
  Sha256& operator=(const Sha256&) = delete;

  void add(std::string_view piece);
  /// The digest as 32 bytes, or in hexadecimal. Nothing may be added afterwards.
  std::string finish_bytes();
  std::string finish();

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

/// The SHA-512 digest as 128 hexadecimal digits. Not in the client library.
std::string sha512_hex(std::string_view text);

}  // namespace discovery::base
