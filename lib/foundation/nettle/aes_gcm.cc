#include "lib/foundation/nettle/aes_gcm.h"

#include <cstdint>
#include <utility>

#include <nettle/gcm.h>
#include <nettle/memops.h>
#include <nettle/nettle-meta.h>

#include "lib/foundation/nettle/finish.h"

namespace discovery::tls {
namespace {

const std::uint8_t* bytes(std::string_view text) {
  return reinterpret_cast<const std::uint8_t*>(text.data());
}

}  // namespace

struct AesGcm::Context {
  Context(const nettle_aead& algorithm, std::string_view key) : cipher(algorithm) {
    cipher.set_encrypt_key(&state, bytes(key));  // GCM decrypts with the same key schedule
  }

  /// Appends `in`, encrypted or decrypted, and returns its tag. `nonce` has kNonceSize bytes.
  std::string transform(bool encrypt, std::string_view nonce, std::string_view associated,
                        std::string_view in, std::string& out) {
    static_assert(kNonceSize == GCM_IV_SIZE && kTagSize == GCM_DIGEST_SIZE);
    const std::size_t before = out.size();
    out.resize(before + in.size());
    auto* const to = reinterpret_cast<std::uint8_t*>(out.data() + before);
    cipher.set_nonce(&state, bytes(nonce));
    cipher.update(&state, associated.size(), bytes(associated));
    (encrypt ? cipher.encrypt : cipher.decrypt)(&state, in.size(), to, bytes(in));
    return base::finish_nettle_digest(cipher.digest, &state, kTagSize);
  }

  const nettle_aead& cipher;
  union {
    gcm_aes128_ctx aes128;
    gcm_aes192_ctx aes192;
    gcm_aes256_ctx aes256;
  } state{};
};

AesGcm::AesGcm(std::unique_ptr<Context> context) : context_(std::move(context)) {}
AesGcm::AesGcm(AesGcm&&) noexcept = default;
AesGcm& AesGcm::operator=(AesGcm&&) noexcept = default;
AesGcm::~AesGcm() = default;

Result<AesGcm> AesGcm::create(std::string_view key) {
  if (key.size() != 16 && key.size() != 24 && key.size() != 32)
    return invalid_argument("key size must be 16, 24 or 32 bytes");
  const nettle_aead& cipher = key.size() == 16   ? nettle_gcm_aes128
                              : key.size() == 24 ? nettle_gcm_aes192
                                                 : nettle_gcm_aes256;
  return AesGcm(std::make_unique<Context>(cipher, key));
}

void AesGcm::seal(std::string_view nonce, std::string_view associated, std::string_view plain,
                  std::string& out) {
  const std::string tag = context_->transform(true, nonce, associated, plain, out);
  out += tag;
}

bool AesGcm::open(std::string_view nonce, std::string_view associated, std::string_view sealed,
                  std::string& out) {
  if (nonce.size() != kNonceSize || sealed.size() < kTagSize) return false;
  const std::size_t before = out.size();
  const std::string_view tag = sealed.substr(sealed.size() - kTagSize);
  sealed.remove_suffix(kTagSize);
  const std::string expected = context_->transform(false, nonce, associated, sealed, out);
  if (::memeql_sec(expected.data(), tag.data(), kTagSize) != 0) return true;
  out.resize(before);
  return false;
}

}  // namespace discovery::tls
