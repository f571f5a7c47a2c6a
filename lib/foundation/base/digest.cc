#include "lib/foundation/base/digest.h"

#include "lib/foundation/base/encoding.h"

namespace discovery::base {

std::string Sha256::finish() { return encode_hex(finish_bytes()); }

std::string sha256(std::string_view text) {
  Sha256 digest;
  digest.add(text);
  return digest.finish_bytes();
}

std::string sha256_hex(std::string_view text) { return encode_hex(sha256(text)); }

bool equal_secrets(std::string_view a, std::string_view b) { return sha256(a) == sha256(b); }

}  // namespace discovery::base
