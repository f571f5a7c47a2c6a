#include "lib/agent/cloud/entry.h"

#include <catch2/catch.hpp>

namespace discovery::cloud {
namespace {

TEST_CASE("entries have quoted values with Go's escapes", "[cloud]") {
  const auto entry =
      parse_entry(R"x( provider=k8s  label_selector = "a=b, c in (d)" kubeconfig="\x41b\101\u00e9\"\\" )x");
  REQUIRE(entry.ok());
  CHECK((*entry)["label_selector"] == "a=b, c in (d)");
  CHECK((*entry)["kubeconfig"] == "AbA\xC3\xA9\"\\");
  CHECK(check_entries({"10.0.0.1", "n/host:1", R"(provider=aws tag_key=k tag_value="")"}).ok());
}

TEST_CASE("a bad entry is refused with its cause and without its values", "[cloud]") {
  const std::string aws = "provider=aws tag_key=k tag_value=v ";
  const std::pair<std::string, std::string> cases[] = {
      {"provider=azure secret_access_key=SECRET",
       "\"azure\" is not supported, only aws and k8s; join by a DNS"},
      {"secret_access_key=SECRET", "needs provider="},
      {"provider=k8s label_selector=a=b", "label_selector: a value that is empty or contains '='"},
      {"provider=k8s provider=k8s", "provider: duplicate key"},
      {"provider=k8s namespace=", "namespace: missing value"},
      {"provider=k8s namespace=../x", "namespace must be"},
      {"provider=k8s host_network=maybe", "true or false"},
      {"provider=k8s port=65536", "port must be"},
      {"provider=aws tag_key=k", "needs tag_key and tag_value"},
      {aws + "secret_access_key=a SECRET", "key 5: expected key=value"},
      {aws + "session_token=\"SECRET", "unbalanced quotes"},
      {aws + R"(session_token="SECRET\q")", "invalid escape"},
      {aws + "session_token=SECRET", "needs access_key_id"},
      {aws + "secret_access_key=SECRET", "together"},
      {aws + "endpoint=http://u:SECRET@aws.test", "endpoint must be"},
      {aws + "region=other.test/", "region must be"},
      {aws + "service=eks", "ec2 or ecs"},
      {aws + "addr_type=v4", "addr_type must be"},
      {aws + "service=ecs addr_type=public_v4", "only addr_type=private_v4"},
      {aws + "ecs_family=f", "need service=ecs"}};
  for (const auto& row : cases) {
    CHECK_THAT(check_entries({row.first}).message(),
               Catch::Contains(row.second) && !Catch::Contains("SECRET"));
    CHECK(redact_entries({row.first}).at(0) == "hidden");
  }
}

TEST_CASE("redaction hides credentials and drops unknown keys", "[cloud]") {
  const auto entry = parse_entry(R"(provider=aws tag_key=k tag_value="a b" access_key_id=I )"
                                 R"(secret_access_key="S S" sesion_token=T)");
  REQUIRE(entry.ok());
  CHECK(entry->redacted() ==
        R"(provider=aws tag_key=hidden tag_value="a b" access_key_id=hidden secret_access_key=hidden)");
  CHECK_THAT(entry->warnings.at(0), Catch::Contains("key 6") && Catch::Contains("mean session_token?"));
  CHECK(hide_credentials("a=b session_token = \"x y\"\nnext") == "a=b session_token =hidden\nnext");
}

TEST_CASE("a list from another machine cannot hold a provider entry", "[cloud]") {
  CHECK(check_only_addresses({"10.0.0.1:8301", "[fd00::1]:8301", "a.test"}).ok());
  CHECK_FALSE(check_only_addresses({"10.0.0.1", "provider=k8s kubeconfig=/tmp/config"}).ok());
  CHECK_FALSE(check_only_addresses({R"({{ "provider\x3dk8s" }})"}).ok());
}

}  // namespace
}  // namespace discovery::cloud
