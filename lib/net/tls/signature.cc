#include "lib/net/tls/signature.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "lib/net/tls/openssl.h"

namespace discovery::tls {

struct PublicKey {
  const OpenSsl* api;
  KeyHandle key;
};

namespace {

struct Curve {
  const char* name;
  std::size_t bytes;  ///< of each of a point's numbers
};
constexpr std::array<Curve, 3> kCurves{{{"P-256", 32}, {"P-384", 48}, {"P-521", 66}}};

Handle<BIGNUM> to_number(const OpenSsl& api, std::string_view big_endian) {
  return {api.BN_bin2bn(reinterpret_cast<const unsigned char*>(big_endian.data()),
                        static_cast<int>(big_endian.size()), nullptr),
          api.BN_free};
}

/// Builds a public key of `type` from the parameters that `push(builder)` adds.
template <class Push>
Result<PublicKeyPtr> import_key(const OpenSsl* api, const char* type, Push push) {
  const Handle<OSSL_PARAM_BLD> builder(api->OSSL_PARAM_BLD_new(), api->OSSL_PARAM_BLD_free);
  const Handle<OSSL_PARAM> parameters(
      builder && push(builder.get()) ? api->OSSL_PARAM_BLD_to_param(builder.get()) : nullptr,
      api->OSSL_PARAM_free);
  const Handle<EVP_PKEY_CTX> context(api->EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr),
                                     api->EVP_PKEY_CTX_free);
  EVP_PKEY* imported = nullptr;
  const bool valid =
      parameters && context && api->EVP_PKEY_fromdata_init(context.get()) == 1 &&
      api->EVP_PKEY_fromdata(context.get(), &imported, EVP_PKEY_PUBLIC_KEY, parameters.get()) == 1;
  KeyHandle key(imported, api->EVP_PKEY_free);
  api->ERR_clear_error();
  if (!valid) return invalid_argument("invalid public key");
  return std::make_shared<const PublicKey>(PublicKey{api, std::move(key)});
}

/// Converts a JWS ECDSA signature (R and S concatenated, RFC 7518 section 3.4) to DER. Empty on failure.
std::string ecdsa_to_der(const OpenSsl& api, std::string_view signature) {
  if (signature.empty() || signature.size() % 2 != 0) return {};
  Handle<BIGNUM> r = to_number(api, signature.substr(0, signature.size() / 2));
  Handle<BIGNUM> s = to_number(api, signature.substr(signature.size() / 2));
  const Handle<ECDSA_SIG> pair(api.ECDSA_SIG_new(), api.ECDSA_SIG_free);
  if (!r || !s || !pair || api.ECDSA_SIG_set0(pair.get(), r.release(), s.release()) != 1) return {};
  std::string der(static_cast<std::size_t>(std::max(api.i2d_ECDSA_SIG(pair.get(), nullptr), 0)), '\0');
  auto* out = reinterpret_cast<unsigned char*>(der.data());
  return !der.empty() && api.i2d_ECDSA_SIG(pair.get(), &out) > 0 ? der : std::string();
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
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  const Handle<BIGNUM> n = to_number(api, modulus);
  const Handle<BIGNUM> e = to_number(api, exponent);
  return import_key(*loaded, "RSA", [&](OSSL_PARAM_BLD* builder) {
    return n && e && api.OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n.get()) == 1 &&
           api.OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e.get()) == 1;
  });
}

Result<PublicKeyPtr> ec_public_key(std::string_view curve, std::string_view x, std::string_view y) {
  for (const Curve& known : kCurves) {
    if (known.name != curve) continue;
    if (x.size() != known.bytes || y.size() != known.bytes) return invalid_argument("invalid public key");
    constexpr std::string_view kUncompressed = "\x04";
    const std::string point = std::string(kUncompressed).append(x).append(y);
    const auto loaded = load_openssl();
    if (!loaded.ok()) return loaded.status();
    const OpenSsl& api = **loaded;
    return import_key(*loaded, "EC", [&](OSSL_PARAM_BLD* builder) {
      return api.OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, known.name, 0) == 1 &&
             api.OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                                  point.size()) == 1;
    });
  }
  return invalid_argument("unknown curve");
}

Result<PublicKeyPtr> ed25519_public_key(std::string_view point) {
  const auto loaded = load_openssl();
  if (!loaded.ok()) return loaded.status();
  const OpenSsl& api = **loaded;
  return import_key(*loaded, "ED25519", [&](OSSL_PARAM_BLD* builder) {
    return point.size() == 32 && api.OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY,
                                                                      point.data(), point.size()) == 1;
  });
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
  if (family == "ES") {
    der = ecdsa_to_der(api, signature);
    if (der.empty()) return false;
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
