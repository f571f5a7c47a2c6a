// Public keys imported from their components (RFC 7518, section 6), against signatures made by OpenSSL.

#include "lib/net/tls/signature.h"

#include <string>
#include <tuple>

#include <catch2/catch.hpp>

#include "lib/net/tls/certificate.h"
#include "lib/net/tls/openssl.h"

namespace discovery::tls {
namespace {

std::string big_endian(const BIGNUM* number, int size) {
  std::string bytes(static_cast<std::size_t>(size), '\0');
  REQUIRE(BN_bn2binpad(number, reinterpret_cast<unsigned char*>(bytes.data()), size) == size);
  return bytes;
}

std::string key_component(const KeyHandle& key, const char* name, int size) {
  BIGNUM* number = nullptr;
  REQUIRE(EVP_PKEY_get_bn_param(key.get(), name, &number) == 1);
  return big_endian(Handle<BIGNUM>(number, BN_free).get(), size);
}

std::string sign_text(const KeyHandle& key, const EVP_MD* digest, const std::string& text) {
  const Handle<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  auto size = static_cast<std::size_t>(EVP_PKEY_get_size(key.get()));
  std::string signature(size, '\0');
  REQUIRE(EVP_DigestSignInit(context.get(), nullptr, digest, nullptr, key.get()) == 1);
  REQUIRE(EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                         reinterpret_cast<const unsigned char*>(text.data()), text.size()) == 1);
  return signature.substr(0, size);
}

TEST_CASE("an RSA key from modulus and exponent verifies signatures") {
  const KeyHandle key(EVP_RSA_gen(2048), EVP_PKEY_free);
  const auto imported = rsa_public_key(key_component(key, "n", 257), key_component(key, "e", 3));
  REQUIRE(imported.ok());
  const std::string signature = sign_text(key, EVP_sha256(), "text");
  CHECK(verify_signature(**imported, "RS256", "text", signature));
  CHECK_FALSE(verify_signature(**imported, "RS256", "other", signature));

  const auto empty = rsa_public_key("", "");
  CHECK_FALSE((empty.ok() && verify_signature(**empty, "RS256", "text", signature)));
}

TEST_CASE("an EC key from its coordinates verifies JWS signatures") {
  for (const auto& [curve, algorithm, digest, size] :
       {std::tuple("P-256", "ES256", EVP_sha256(), 32), std::tuple("P-384", "ES384", EVP_sha384(), 48),
        std::tuple("P-521", "ES512", EVP_sha512(), 66)}) {
    const KeyHandle key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve), EVP_PKEY_free);
    const std::string x = key_component(key, "qx", size);
    const auto imported = ec_public_key(curve, x, key_component(key, "qy", size));
    REQUIRE(imported.ok());
    CHECK_FALSE(ec_public_key(curve, x, x).ok());  // not on the curve

    const std::string der = sign_text(key, digest, "text");
    const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
    const Handle<ECDSA_SIG> pair(d2i_ECDSA_SIG(nullptr, &bytes, static_cast<long>(der.size())),
                                 ECDSA_SIG_free);
    const std::string signature =
        big_endian(ECDSA_SIG_get0_r(pair.get()), size) + big_endian(ECDSA_SIG_get0_s(pair.get()), size);
    CHECK(verify_signature(**imported, algorithm, "text", signature));
    CHECK_FALSE(verify_signature(**imported, algorithm, "other", signature));
    for (const std::string& wrong :
         {std::string(), signature.substr(1), std::string(signature.size(), '\0'), der})
      CHECK_FALSE(verify_signature(**imported, algorithm, "text", wrong));
  }
}

TEST_CASE("a comma in a requested name does not start another name") {
  const auto request = make_signing_request("spiffe://a,URI:spiffe://b", {"one,DNS:two", "127.0.0.1"});
  REQUIRE(request.ok());
  const auto names = read_signing_request(request->request);
  REQUIRE(names.ok());
  CHECK(names->uris == std::vector<std::string>{"spiffe://a,URI:spiffe://b"});
  CHECK(names->dns == std::vector<std::string>{"one,DNS:two"});
  CHECK(names->addresses == std::vector<std::string>{std::string("\x7f\0\0\1", 4)});
}

}  // namespace
}  // namespace discovery::tls
