#include "lib/model/acl/rules.h"

#include <algorithm>
#include <random>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/model/acl/authorizer.h"
#include "lib/model/acl/explain.h"
#include "lib/model/acl/identity.h"
#include "lib/model/acl/rule_index.h"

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
  CHECK(nameless->front().name == "policy");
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

std::string summary(std::string_view text) {
  const Result<Rules> rules = parse_rules(text);
  if (!rules.ok()) return "refused";
  std::string out;
  for (const Rule& rule : *rules) out += rule.name + ":" + std::string(to_string(rule.access)) + ";";
  return out;
}

TEST_CASE("acl rules: unusual shapes mean what they mean to Consul") {
  const std::pair<const char*, const char*> cases[] = {
      {R"(key_prefix { policy = "write" })", "policy:write;"},
      {R"(key_prefix { policy = "write" "a" { policy = "deny" } })", "policy:write;a:deny;"},
      {R"(key_prefix { })", ""},
      {R"(key "a" "b" { policy = "write" })", "refused"},
      {R"(key "a" "b" "c" { policy = "deny" })", "a:deny;"},
      {R"(key "a" { policy = true policy = "read" })", "refused"},
      {R"(x = 1 x { } operator = "read")", ":read;"},
      {R"({"key": {"a": {"policy": "deny"}}, "key": {"b": {"policy": "read"}}})", "a:deny;b:read;"},
      {R"({"key": {"a": {"policy": "deny"}, "a": {"policy": "read"}}})", "a:deny;a:read;"},
      {R"({"key": [{"a": [{"policy": "deny"}]}]})", "a:deny;"},
      {R"({"key": {"a": {"policy": "deny",},},})", "a:deny;"},
      {R"({"key": {"policy": "read"}, "acl": null})", "policy:read;"},
      {R"({"\u212Aey": {"a": {"policy": "deny"}}})", "a:deny;"},
  };
  for (const auto& [text, expected] : cases) {
    CAPTURE(text);
    CHECK(summary(text) == expected);
    CHECK(check_rules(text).ok() == parse_rules(text).ok());
  }
  constexpr const char* kRepeated = R"(key "a" { policy = "write" Policy = "read" policy = "deny" })";
  CHECK(summary(kRepeated) == "a:deny;");
  CHECK_FALSE(check_rules(kRepeated).ok());
  CHECK(summary("a = " + std::string(100'000, '[')) == "refused");
  CHECK(summary("{\"a\": " + std::string(100'000, '[')) == "refused");
}

TEST_CASE("acl rules: a malformed policy that is stored stays readable, but is not written") {
  const char* const text = GENERATE(
      R"({"acl": "read" "operator": "deny"})", R"({"acl": "read")", R"({"acl": "read"} {"operator": "deny"})",
      R"(acl = "read" operator =)", R"(acl = "deny" acl = "read")", R"(operator = "write" Operator = "read")",
      R"({"acl": "read", "key": null})", R"(key = [{ "" { policy = "read" } }])");
  CHECK(summary(text) == ":read;");
  CHECK_FALSE(check_rules(text).ok());
}

TEST_CASE("acl rules: parts without effect are named") {
  CHECK(check_rules(R"(service "a" { policy = "read" intentions = "read" } acl = "read")")->empty());
  const std::pair<const char*, const char*> cases[] = {
      {"\nkey_prefx \"a\" { }", "line 2: unknown rule kind \"key_prefx\""},
      {R"({"namespace_prefix": {"": {}}})", "namespace_prefix"},
      {R"(key_prefix { policy = "deny" })", "has no label"},
      {R"(service "a" { policy = "read" intention = "deny" })", "unknown field \"intention\""},
  };
  for (const auto& [text, expected] : cases) CHECK_THAT(check_rules(text)->at(0), Catch::Contains(expected));
}

TEST_CASE("acl rules: the index parses a policy once, and returns only rules on the way to a name") {
  std::string text;
  for (int at = 0; at < 1000; ++at)
    text += "key_prefix \"" + std::to_string(at) + "\" { policy = \"read\" }\n";
  RuleIndex index;
  CHECK(index.candidates("v1", text, "123/x").size() == 3);
  index.trim();
  CHECK(index.candidates("v1", "", "12").size() == 2);
  index.trim();
  CHECK(index.candidates("v2", std::string(RuleIndex::kMaxBytes, '#'), "12").empty());
  index.trim();
  CHECK(index.candidates("v1", "", "12").empty());  // evicted
}

}  // namespace
}  // namespace discovery::acl
