#include "lib/tls/signature.h"

#include <array>
#include <cstddef>
#include <utility>

#include "lib/tls/der.h"
#include "lib/tls/openssl.h"

namespace discovery::tls {

struct PublicKey {
  std::shared_ptr<const OpenSsl> api;
  KeyHandle key;
};

namespace {

/// \name ASN.1, as far as keys and signatures need it (X.690)
/// @{
/// A positive number; its highest bit would be a sign.
std::string integer(std::string_view bytes) {
  while (bytes.size() > 1 && bytes.front() == 0) bytes.remove_prefix(1);
  std::string content(bytes);
  if (content.empty() || (static_cast<unsigned char>(content.front()) & 0x80U) != 0)
    content.insert(0, 1, '\0');
  return der::element(der::kInteger, content);
}

std::string key_info(std::string_view algorithm, std::string_view key) {
  return der::element(der::kSequence, der::element(der::kSequence, algorithm) +
                                          der::element(der::kBits, std::string(1, '\0').append(key)));
}
/// @}

using namespace std::string_view_literals;
/// rsaEncryption, with its NULL.
constexpr std::string_view kRsa = "\x06\x09\x2A\x86\x48\x86\xF7\x0D\x01\x01\x01\x05\x00"sv;
constexpr std::string_view kEcKey = "\x06\x07\x2A\x86\x48\xCE\x3D\x02\x01"sv;

struct Curve {
  std::string_view name, id;
  std::size_t bytes;  ///< of each of a point's numbers
};
constexpr std::array<Curve, 3> kCurves{{{"P-256", "\x06\x08\x2A\x86\x48\xCE\x3D\x03\x01\x07"sv, 32},
                                        {"P-384", "\x06\x05\x2B\x81\x04\x00\x22"sv, 48},
                                        {"P-521", "\x06\x05\x2B\x81\x04\x00\x23"sv, 66}}};

Result<PublicKeyPtr> from_der(const std::string& der) {
  const auto api = load_openssl();
  if (!api.ok()) return api.status();
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  KeyHandle key((*api)->d2i_PUBKEY(nullptr, &bytes, static_cast<long>(der.size())), (*api)->EVP_PKEY_free);
  (*api)->ERR_clear_error();
  if (!key) return invalid_argument("invalid public key");
  return std::make_shared<const PublicKey>(PublicKey{*api, std::move(key)});
}

bool is_supported(const OpenSsl& api, EVP_PKEY* key) {
  return api.EVP_PKEY_is_a(key, "RSA") == 1 || api.EVP_PKEY_is_a(key, "EC") == 1 ||
         api.EVP_PKEY_is_a(key, "ED25519") == 1;
}

}  // namespace

Result<PublicKeyPtr> read_public_key(const std::string& pem) {
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const Handle<BIO> text(api.BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), api.BIO_free_all);
  KeyHandle key(api.PEM_read_bio_PUBKEY(text.get(), nullptr, nullptr, nullptr), api.EVP_PKEY_free);
  if (!key) {
    if (const CertificateHandle certificate = read_certificate(api, pem); certificate) {
      // Its key goes with it, unless it is counted once more: so it is written and read.
      unsigned char* der = nullptr;
      const int size = api.i2d_PUBKEY(api.X509_get0_pubkey(certificate.get()), &der);
      if (size > 0) {
        const auto* bytes = static_cast<const unsigned char*>(der);
        key.reset(api.d2i_PUBKEY(nullptr, &bytes, size));
        api.CRYPTO_free(der, __FILE__, __LINE__);
      }
    }
  }
  api.ERR_clear_error();
  if (!key || !is_supported(api, key.get()))
    return invalid_argument("data does not contain any valid RSA, ECDSA, or ED25519 public keys");
  return std::make_shared<const PublicKey>(PublicKey{*loaded, std::move(key)});
}

Result<PublicKeyPtr> rsa_public_key(std::string_view modulus, std::string_view exponent) {
  return from_der(key_info(kRsa, der::element(der::kSequence, integer(modulus) + integer(exponent))));
}

Result<PublicKeyPtr> ec_public_key(std::string_view curve, std::string_view x, std::string_view y) {
  for (const Curve& known : kCurves) {
    if (known.name != curve) continue;
    if (x.size() != known.bytes || y.size() != known.bytes) return invalid_argument("invalid public key");
    constexpr std::string_view kUncompressed = "\x04";
    return from_der(
        key_info(std::string(kEcKey).append(known.id), std::string(kUncompressed).append(x).append(y)));
  }
  return invalid_argument("unknown curve");
}

bool verify_signature(const PublicKey& key, std::string_view algorithm, std::string_view text,
                      std::string_view signature) {
  const OpenSsl& api = *key.api;
  const bool is_edwards = algorithm == "EdDSA";
  const std::string_view family = algorithm.substr(0, 2);
  const EVP_MD* digest = algorithm.ends_with("256")   ? api.EVP_sha256()
                         : algorithm.ends_with("384") ? api.EVP_sha384()
                         : algorithm.ends_with("512") ? api.EVP_sha512()
                                                      : nullptr;
  const char* const kind = is_edwards ? "ED25519" : family == "ES" ? "EC" : "RSA";
  const bool is_known = is_edwards || (digest != nullptr && algorithm.size() == 5 &&
                                       (family == "RS" || family == "PS" || family == "ES"));
  if (!is_known || api.EVP_PKEY_is_a(key.key.get(), kind) != 1) return false;
  std::string der;
  if (family == "ES") {  // both numbers one behind the other; OpenSSL wants them apart
    if (signature.empty() || signature.size() % 2 != 0) return false;
    const std::size_t half = signature.size() / 2;
    der = der::element(der::kSequence, integer(signature.substr(0, half)) + integer(signature.substr(half)));
    signature = der;
  }
  const Handle<EVP_MD_CTX> context(api.EVP_MD_CTX_new(), api.EVP_MD_CTX_free);
  EVP_PKEY_CTX* details = nullptr;
  bool valid = context && api.EVP_DigestVerifyInit(context.get(), &details, is_edwards ? nullptr : digest,
                                                   nullptr, key.key.get()) == 1;
  if (valid && family == "PS") valid = api.EVP_PKEY_CTX_set_rsa_padding(details, RSA_PKCS1_PSS_PADDING) > 0;
  const auto bytes = [](std::string_view of) { return reinterpret_cast<const unsigned char*>(of.data()); };
  valid = valid && api.EVP_DigestVerify(context.get(), bytes(signature), signature.size(), bytes(text),
                                        text.size()) == 1;
  api.ERR_clear_error();
  return valid;
}

}  // namespace discovery::tls
