#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::tls {

/// Encrypts and authenticates messages with one key: AES in Galois/counter mode (NIST SP 800-38D), by
/// Nettle, which takes a tenth of OpenSSL's memory. Threads: one at a time. Blocks: never.
class AesGcm {
 public:
  static constexpr std::size_t kNonceSize = 12;
  static constexpr std::size_t kTagSize = 16;

  /// `key` has 16, 24 or 32 bytes; else kInvalidArgument.
  static Result<AesGcm> create(std::string_view key);
  AesGcm(AesGcm&&) noexcept;
  AesGcm& operator=(AesGcm&&) noexcept;
  ~AesGcm();

  /// Appends `plain`, encrypted, and its tag, which also holds `associated`. A nonce of kNonceSize bytes may
  /// never come twice with a key.
  void seal(std::string_view nonce, std::string_view associated, std::string_view plain, std::string& out);
  /// Appends what was sealed. False, and nothing is appended, if any of it is not what it was, or the key is
  /// another.
  bool open(std::string_view nonce, std::string_view associated, std::string_view sealed, std::string& out);

 private:
  struct Context;
  explicit AesGcm(std::unique_ptr<Context> context);

  std::unique_ptr<Context> context_;
};

}  // namespace discovery::tls
