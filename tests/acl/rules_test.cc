#include "lib/acl/rules.h"

#include <algorithm>
#include <random>
#include <string>

#include <catch2/catch.hpp>

#include "lib/acl/authorizer.h"

namespace discovery::acl {
namespace {

std::string refusal(std::string_view text) {
  const Result<Rules> rules = parse_rules(text);
  return rules.ok() ? "" : std::string(rules.status().message());
}

TEST_CASE("acl rules: HCL and JSON, with and without names") {
  for (const char* text : {R"(key "a" { policy = "read" })", R"({"key": {"a": {"policy": "READ"}}})"}) {
    const Result<Rules> rules = parse_rules(text);
    REQUIRE(rules.ok());
    REQUIRE(rules->size() == 1);
    CHECK(rules->front().name == "a");
    CHECK(rules->front().access == Access::kRead);
    CHECK_FALSE(rules->front().is_prefix);
  }
  const Result<Rules> nameless = parse_rules(R"(key { policy = "read" })");
  REQUIRE(nameless.ok());
  REQUIRE(nameless->size() == 1);
  CHECK(nameless->front().name.empty());
  const Result<Rules> twice = parse_rules(R"(node "a" { policy = "read" } node "a" { policy = "write" })");
  REQUIRE(twice.ok());
  CHECK(twice->size() == 2);
}

TEST_CASE("acl rules: what is unknown counts for nothing") {
  for (const char* text :
       {"", "# comment only\n", R"(unknown "x" { policy = "read" })", R"(partition "x" { })"}) {
    const Result<Rules> rules = parse_rules(text);
    REQUIRE(rules.ok());
    CHECK(rules->empty());
  }
}

TEST_CASE("acl rules: refusals in Consul's words") {
  CHECK(refusal("nonsense") ==
        "Failed to parse ACL rules: At 1:10: key 'nonsense' expected start of object ('{') or assignment "
        "('=')");
  CHECK(
      refusal(R"(key "a" { policy = "maybe" })") ==
      R"(Invalid key policy: &acl.KeyRule{Prefix:"a", Policy:"maybe", EnterpriseRule:acl.EnterpriseRule{}})");
  CHECK(refusal(R"(key "a" { })") ==
        R"(Invalid key policy: &acl.KeyRule{Prefix:"a", Policy:"", EnterpriseRule:acl.EnterpriseRule{}})");
  CHECK(refusal(R"({"key": {"a": "read"}})") ==
        R"(Invalid key policy: &acl.KeyRule{Prefix:"a", Policy:"", EnterpriseRule:acl.EnterpriseRule{}})");
  CHECK(
      refusal(R"(service "a" { policy = "write" intentions = "list" })") ==
      R"(Invalid service intentions policy: &acl.ServiceRule{Name:"a", Policy:"write", Intentions:"list", EnterpriseRule:acl.EnterpriseRule{}})");
  CHECK(refusal(R"(session_prefix "a" { policy = "list" })") ==
        R"(Invalid session_prefix policy: &acl.SessionRule{Node:"a", Policy:"list"})");
  CHECK(refusal(R"(operator = "maybe")") == R"(Invalid operator policy: "maybe")");
}

TEST_CASE("acl rules: a refusal says what was lacking") {
  const std::string name = GENERATE("", "a/b", "say \"it\" on \"x\\", "lacks permission 'acl:write'");
  const auto lacking = read_refusal(Identity().denied(Resource::kKey, Access::kList, name).message());
  CHECK(lacking == Use{"", Resource::kKey, name, false, Access::kList});
  CHECK_FALSE(read_refusal("Permission denied"));
  CHECK_FALSE(read_refusal(Identity().denied(Resource::kKey, Access::kRead, "a\r\nb").message()));
}

TEST_CASE("acl rules: the smallest policy allows what was used, and nothing else") {
  std::mt19937 random(1);
  const std::vector<std::string> names = {"a", "ab", "abc", "ac", "b", "b\"c"};
  for (int round = 0; round < 500; ++round) {
    Uses uses;
    for (auto left = 1 + random() % 5; left > 0; --left)
      uses.push_back({"t", Resource::kKey, names[random() % names.size()], random() % 2 == 0,
                      random() % 2 == 0 ? Access::kRead : Access::kWrite});
    const std::string policy = smallest_policies(uses).at("t");
    const Authorizer learnt(*parse_rules(policy), Authorizer::Default::kDeny);
    for (const std::string& name : names) {
      for (const Access access : {Access::kRead, Access::kWrite}) {
        const bool used = std::any_of(uses.begin(), uses.end(), [&](const Use& use) {
          return use.access >= access && (use.is_prefix ? name.starts_with(use.name) : name == use.name);
        });
        CAPTURE(policy, name);
        REQUIRE(learnt.allows(Resource::kKey, access, name) == used);
      }
    }
  }
}

TEST_CASE("acl rules: no denial is lost for how its words are spelt") {
  const Result<Rules> rules = parse_rules(R"(
      key_prefix "a/" { policy = "read" }
      Key_Prefix "b/" { Policy = "deny" }
      OPERATOR = "deny")");
  REQUIRE(rules.ok());
  const Authorizer rights(*rules, Authorizer::Default::kAllow);
  CHECK_FALSE(rights.allows(Resource::kKey, Access::kWrite, "a/x"));
  CHECK_FALSE(rights.allows(Resource::kKey, Access::kRead, "b/x"));
  CHECK_FALSE(rights.allows(Resource::kOperator, Access::kRead));
}

TEST_CASE("acl rules: a plain level is refused for what has names") {
  CHECK(refusal(R"(key_prefix = "deny")").starts_with("Failed to parse ACL rules: "));
}

}  // namespace
}  // namespace discovery::acl
