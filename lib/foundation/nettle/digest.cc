#include "lib/foundation/base/digest.h"

#include <libdeflate.h>

#include <array>
#include <cstddef>
#include <cstdint>

#include <nettle/base16.h>
#include <nettle/sha2.h>

namespace discovery::base {
namespace {

template <std::size_t Size>
std::string digest_to_hex(const std::array<std::uint8_t, Size>& digest) {
  std::string hex(BASE16_ENCODE_LENGTH(Size), '\0');
  ::base16_encode_update(hex.data(), Size, digest.data());
  return hex;
}

}  // namespace

std::uint32_t crc32(std::string_view bytes, std::uint32_t before) noexcept {
  return bytes.empty() ? before : ::libdeflate_crc32(before, bytes.data(), bytes.size());
}

struct Sha256::State : sha256_ctx {};

Sha256::Sha256() : state_(std::make_unique<State>()) { ::sha256_init(state_.get()); }
Sha256::~Sha256() = default;

void Sha256::add(std::string_view piece) {
  ::sha256_update(state_.get(), piece.size(), reinterpret_cast<const std::uint8_t*>(piece.data()));
}

std::string Sha256::finish() {
  std::array<std::uint8_t, SHA256_DIGEST_SIZE> digest{};
  ::sha256_digest(state_.get(), digest.size(), digest.data());
  return digest_to_hex(digest);
}

std::string sha256_hex(std::string_view text) {
  Sha256 digest;
  digest.add(text);
  return digest.finish();
}

std::string sha256(std::string_view text) {
  sha256_ctx context{};
  ::sha256_init(&context);
  ::sha256_update(&context, text.size(), reinterpret_cast<const std::uint8_t*>(text.data()));
  std::string digest(SHA256_DIGEST_SIZE, '\0');
  ::sha256_digest(&context, digest.size(), reinterpret_cast<std::uint8_t*>(digest.data()));
  return digest;
}

std::string sha512_hex(std::string_view text) {
  sha512_ctx context{};
  ::sha512_init(&context);
  ::sha512_update(&context, text.size(), reinterpret_cast<const std::uint8_t*>(text.data()));
  std::array<std::uint8_t, SHA512_DIGEST_SIZE> digest{};
  ::sha512_digest(&context, digest.size(), digest.data());
  return digest_to_hex(digest);
}

bool equal_secrets(std::string_view a, std::string_view b) { return sha256(a) == sha256(b); }

}  // namespace discovery::base
