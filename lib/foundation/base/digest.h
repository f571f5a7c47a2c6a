#pragma once

/// \file
/// Digests for names of files, ids and checksums. SHA-2 (FIPS 180-4) comes from Nettle, because OpenSSL
/// is loaded only for TLS.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace discovery::base {

/// CRC-32 as of gzip (RFC 1952), of bytes that follow others whose sum is `before`. Pure and thread-safe.
std::uint32_t crc32(std::string_view bytes, std::uint32_t before = 0) noexcept;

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
  /// The digest; nothing may be added any more.
  std::string finish();

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

/// The same with SHA-512: 128 digits.
std::string sha512_hex(std::string_view text);

}  // namespace discovery::base
