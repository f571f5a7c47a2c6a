#include <string>

#include <catch2/catch.hpp>

#include "lib/net/tls/certificate.h"

namespace discovery::tls {
namespace {

std::string certificate_of(const std::string& key, const std::string& name = "a.example") {
  using std::chrono::sys_days;
  RootSubject subject;
  subject.common_name = name;
  subject.uri = "spiffe://x.consul";
  subject.not_before = sys_days(std::chrono::year(2026) / 1 / 1);
  subject.not_after = sys_days(std::chrono::year(2036) / 1 / 1);
  const auto made = make_root_certificate(subject, key);
  REQUIRE(made.ok());
  return *made;
}

TEST_CASE("a certificate and its key belong together", "[tls]") {
  const std::string key = *make_private_key("ec", 256);
  CHECK(key.starts_with("-----BEGIN EC "));
  const std::string certificate = certificate_of(key);
  CHECK(check_key_pair(certificate, key).ok());
  CHECK(check_key_pair("nope", key).message() == "failed to parse certificate PEM");
  CHECK(check_key_pair(certificate, "nope").message() == "failed to parse private key PEM");
  CHECK(check_key_pair(certificate, *make_private_key("ec", 256)).message() ==
        "tls: private key does not match public key");
  const std::string rsa = *make_private_key("rsa", 2048);
  CHECK(rsa.starts_with("-----BEGIN RSA "));
  CHECK(check_key_pair(certificate_of(rsa), rsa).ok());
  CHECK(check_key_pair(certificate, rsa).message() == "tls: private key type does not match public key type");
  const std::string weak = *make_private_key("rsa", 1024);
  CHECK(check_key_pair(certificate_of(weak), weak).message() == "key length must be at least 2048 bits");
  CHECK(check_key_pair(certificate_of(key, "a..example"), key).message() ==
        "host \"a..example\" must be a valid DNS hostname");
}

TEST_CASE("a request for a certificate is read back, and is its maker's", "[tls]") {
  const std::string uri = "spiffe://x.consul/ns/default/dc/dc1/svc/a,DNS:b";
  const auto made = make_signing_request(uri);
  REQUIRE(made.ok());
  const auto names = read_signing_request(made->request);
  REQUIRE(names.ok());
  CHECK(names->uris == std::vector<std::string>{uri});
  CHECK(names->dns.empty());
  std::string forged = made->request;
  forged[forged.size() / 2] = forged[forged.size() / 2] == 'A' ? 'B' : 'A';
  CHECK_FALSE(read_signing_request(forged).ok());
  CHECK_FALSE(read_signing_request("").ok());
}

}  // namespace
}  // namespace discovery::tls
