#include "lib/foundation/base/digest.h"

#include <cstdint>
#include <string>

#include <nettle/sha2.h>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/nettle/finish.h"

namespace discovery::base {

Status prepare_digests() { return {}; }

struct Sha256::State : sha256_ctx {};

Sha256::Sha256() : state_(std::make_unique<State>()) { ::sha256_init(state_.get()); }
Sha256::~Sha256() = default;

void Sha256::add(std::string_view piece) {
  ::sha256_update(state_.get(), piece.size(), reinterpret_cast<const std::uint8_t*>(piece.data()));
}

std::string Sha256::finish_bytes() {
  return finish_nettle_digest(::sha256_digest, state_.get(), SHA256_DIGEST_SIZE);
}

std::string sha512_hex(std::string_view text) {
  sha512_ctx context{};
  ::sha512_init(&context);
  ::sha512_update(&context, text.size(), reinterpret_cast<const std::uint8_t*>(text.data()));
  return encode_hex(finish_nettle_digest(::sha512_digest, &context, SHA512_DIGEST_SIZE));
}

}  // namespace discovery::base
