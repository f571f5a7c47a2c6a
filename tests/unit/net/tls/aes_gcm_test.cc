#include "lib/foundation/nettle/aes_gcm.h"

#include <catch2/catch.hpp>

namespace discovery::tls {
namespace {

TEST_CASE("Messages are sealed as NIST's test vectors have it", "[tls][aes]") {
  // Test case 2 of "The Galois/Counter Mode of Operation": all of it zeros.
  AesGcm cipher = *AesGcm::create(std::string(16, '\0'));
  const std::string nonce(12, '\0'), plain(16, '\0');
  const std::string expected =
      "\x03\x88\xda\xce\x60\xb6\xa3\x92\xf3\x28\xc2\xb9\x71\xb2\xfe\x78"
      "\xab\x6e\x47\xd4\x2c\xec\x13\xbd\xf5\x3a\x67\xb2\x12\x57\xbd\xdf";
  std::string sealed = "before";
  cipher.seal(nonce, "", plain, sealed);
  CHECK(sealed == "before" + expected);
  std::string opened;
  CHECK(cipher.open(nonce, "", expected, opened));
  CHECK(opened == plain);
}

TEST_CASE("What is not as it was sealed is not opened", "[tls][aes]") {
  const std::size_t size = GENERATE(16U, 24U, 32U);
  AesGcm cipher = *AesGcm::create(std::string(size, 'k')), other = *AesGcm::create(std::string(size, 'l'));
  const std::string plain = GENERATE(std::string(), std::string("a secret"));
  std::string sealed, opened = "x";
  cipher.seal("twelve bytes", "header", plain, sealed);
  CHECK_FALSE(other.open("twelve bytes", "header", sealed, opened));
  CHECK_FALSE(cipher.open("twelve bytez", "header", sealed, opened));
  CHECK_FALSE(cipher.open("twelve bytes", "heading", sealed, opened));
  CHECK_FALSE(cipher.open("twelve bytes", "header", sealed.substr(1), opened));
  CHECK_FALSE(cipher.open("twelve bytes", "header", "", opened));
  CHECK(opened == "x");
  CHECK(cipher.open("twelve bytes", "header", sealed, opened));
  CHECK(opened == "x" + plain);
  CHECK(AesGcm::create("short").status().message() == "key size must be 16, 24 or 32 bytes");
}

}  // namespace
}  // namespace discovery::tls
