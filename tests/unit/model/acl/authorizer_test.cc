#include "lib/model/acl/authorizer.h"

#include <algorithm>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/model/acl/explain.h"
#include "lib/model/acl/rules.h"

namespace discovery::acl {
namespace {

Rules rules_of(std::string_view text) {
  Result<Rules> rules = parse_rules(text);
  INFO(text);
  REQUIRE(rules.status().to_string() == "ok");
  return *std::move(rules);
}

Authorizer authorizer(std::string_view text, Authorizer::Default otherwise = Authorizer::Default::kDeny) {
  return {rules_of(text), otherwise};
}

TEST_CASE("authorizer: the most exact rule counts") {
  const Authorizer authorizer = acl::authorizer(R"(
    key_prefix "" { policy = "read" }
    key_prefix "p/" { policy = "deny" }
    key "p/x" { policy = "write" }
    key_prefix "p/x" { policy = "deny" })");
  CHECK(authorizer.allows(Resource::kKey, Access::kWrite, "p/x"));
  CHECK_FALSE(authorizer.allows(Resource::kKey, Access::kRead, "p/xy"));
  CHECK_FALSE(authorizer.allows(Resource::kKey, Access::kRead, "p/a"));
  CHECK(authorizer.allows(Resource::kKey, Access::kRead, "a"));
  CHECK_FALSE(authorizer.allows(Resource::kKey, Access::kWrite, "a"));
  CHECK_FALSE(authorizer.allows(Resource::kKey, Access::kList, "a"));
}

TEST_CASE("authorizer: policies add up, and deny wins") {
  Rules rules = rules_of(R"(service "a" { policy = "read" } service "b" { policy = "write" })");
  const Rules more = rules_of(
      R"(service "a" { policy = "write" intentions = "deny" } service "b" { policy = "deny" } operator = "read")");
  rules.insert(rules.end(), more.begin(), more.end());
  const Authorizer authorizer(rules, Authorizer::Default::kAllow);
  CHECK(authorizer.allows(Resource::kService, Access::kWrite, "a"));
  CHECK_FALSE(authorizer.allows(Resource::kIntention, Access::kRead, "a"));
  CHECK_FALSE(authorizer.allows(Resource::kService, Access::kRead, "b"));
  CHECK(authorizer.allows(Resource::kService, Access::kWrite, "c"));
  // What speaks of the mesh or of peerings is the operator's where no rule does.
  CHECK(authorizer.allows(Resource::kMesh, Access::kRead));
  CHECK_FALSE(authorizer.allows(Resource::kPeering, Access::kWrite));
  CHECK_FALSE(authorizer.allows(Resource::kAcl, Access::kRead));
}

TEST_CASE("authorizer: a tree of keys is written by whoever may write each of them") {
  const Authorizer authorizer = acl::authorizer(R"(
    key_prefix "a/" { policy = "write" }
    key "a/b/secret" { policy = "read" }
    key "lone" { policy = "write" })");
  CHECK(authorizer.allows_keys_below(Access::kWrite, "a/c"));
  CHECK_FALSE(authorizer.allows_keys_below(Access::kWrite, "a/"));
  CHECK_FALSE(authorizer.allows_keys_below(Access::kWrite, "a/b/"));
  CHECK_FALSE(authorizer.allows_keys_below(Access::kWrite, "lone"));
  CHECK_FALSE(authorizer.allows_keys_below(Access::kWrite, ""));
}

TEST_CASE("authorizer: where nothing at all can be seen") {
  const Authorizer some = authorizer(R"(
    key_prefix "a/" { policy = "read" }
    key_prefix "a/b/" { policy = "deny" }
    key "a/b/c/shown" { policy = "write" }
    key "lone" { policy = "deny" }
    service "Web" { policy = "read" }
    service_prefix "Db-" { policy = "read" }
    node_prefix "" { policy = "read" }
    node "secret" { policy = "deny" })");
  for (const char* prefix : {"", "a", "a/x", "a/b/", "a/b/c/shown"}) CHECK(some.reads_some_key_below(prefix));
  for (const char* prefix : {"b", "l", "a/b/d", "a/b/c/shown/"})
    CHECK_FALSE(some.reads_some_key_below(prefix));
  for (const char* name : {"Web", "web", "db-1"}) CHECK(some.reads_some_spelling(Resource::kService, name));
  for (const char* name : {"", "we", "web2", "db"})
    CHECK_FALSE(some.reads_some_spelling(Resource::kService, name));
  CHECK(some.reads_some_spelling(Resource::kNode, "other"));
  CHECK_FALSE(some.reads_some_spelling(Resource::kNode, "secret"));
}

TEST_CASE("authorizer: intentions of all services") {
  const Authorizer some = authorizer(R"(service "a" { policy = "read" intentions = "write" })");
  CHECK(some.allows(Resource::kIntention, Access::kRead, "*"));
  CHECK_FALSE(some.allows(Resource::kIntention, Access::kWrite, "*"));
  const Authorizer all = authorizer(R"(service_prefix "" { policy = "read" intentions = "write" })");
  CHECK(all.allows(Resource::kIntention, Access::kWrite, "*"));
  CHECK(all.sees_imported(Resource::kService));
  CHECK_FALSE(all.sees_imported(Resource::kNode));
}

TEST_CASE("authorizer: equal signatures for those who may do the same") {
  const std::string one =
      authorizer(R"(key "a" { policy = "read" } node "b" { policy = "write" })").signature();
  CHECK(one == authorizer(R"(node "b" { policy = "write" } key "a" { policy = "read" })").signature());
  CHECK(one != authorizer(R"(node "b" { policy = "write" } key_prefix "a" { policy = "read" })").signature());
  CHECK(one != authorizer(R"(key "a" { policy = "read" } node "b" { policy = "write" })",
                          Authorizer::Default::kAllow)
                   .signature());
}

/// What the rules say of a name, as their description has it.
Access plainly(const Rules& rules, Resource resource, const std::string& name) {
  Access exact = Access::kNone;
  Access longest = Access::kNone;
  std::size_t length = 0;
  for (const Rule& rule : rules) {
    if (rule.resource != resource) continue;
    if (!rule.is_prefix && rule.name == name) exact = stronger(exact, rule.access);
    if (!rule.is_prefix || !name.starts_with(rule.name)) continue;
    if (longest == Access::kNone || rule.name.size() > length) {
      longest = rule.access;
      length = rule.name.size();
    } else if (rule.name.size() == length) {
      longest = stronger(longest, rule.access);
    }
  }
  return exact != Access::kNone ? exact : longest;
}

TEST_CASE("authorizer: decides as the rules are described, whatever they are") {
  std::mt19937 random(7);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the same each time
  const auto below = [&random](std::uint32_t limit) { return static_cast<std::uint32_t>(random() % limit); };
  const auto name = [&below] {
    std::string text(below(5), 'a');
    for (char& letter : text) letter = static_cast<char>('a' + below(2));
    return text;
  };
  constexpr std::array kResourcesWithRules = {Resource::kKey, Resource::kNode, Resource::kSession};
  constexpr std::array kAccesses = {Access::kDeny, Access::kRead, Access::kList, Access::kWrite};
  for (int round = 0; round < 2000; ++round) {
    Rules rules;
    for (std::uint32_t count = below(12); count > 0; --count)
      rules.push_back({kResourcesWithRules.at(below(3)), below(2) == 0, name(), kAccesses.at(below(4))});
    const bool allowed = below(2) == 0;
    const Authorizer authorizer(rules, allowed ? Authorizer::Default::kAllow : Authorizer::Default::kDeny);
    for (int ask = 0; ask < 10; ++ask) {
      const Resource resource = kResourcesWithRules.at(below(3));
      const Access wanted = kAccesses.at(1 + below(3));
      const std::string of = name();
      const Access rule = plainly(rules, resource, of);
      const bool expected = rule == Access::kNone
                                ? allowed
                                : rule != Access::kDeny && static_cast<int>(rule) >= static_cast<int>(wanted);
      if (authorizer.allows(resource, wanted, of) != expected) FAIL("round " << round << ", name " << of);
      const Rule* const decides = deciding_rule(rules, resource, of);
      if ((decides == nullptr ? Access::kNone : access_by(*decides, resource)) != rule)
        FAIL("round " << round << ", another rule is said to decide about " << of);
    }
  }
}

TEST_CASE("explain: the smallest rule allows what it was asked for, and reads as it is written") {
  for (const auto& [resource, wanted, text] :
       std::initializer_list<std::tuple<Resource, Access, const char*>>{
           {Resource::kKey, Access::kWrite, R"(key "a\"b" { policy = "write" })"},
           {Resource::kOperator, Access::kRead, R"(operator = "read")"},
           {Resource::kIntention, Access::kRead, R"(service "a\"b" { policy = "read" })"},
           {Resource::kIntention, Access::kWrite,
            R"(service "a\"b" { policy = "read" intentions = "write" })"}}) {
    const Rule rule = smallest_rule(resource, wanted, "a\"b");
    CHECK(to_string(rule) == text);
    CHECK(authorizer(to_string(rule)).allows(resource, wanted, "a\"b"));
    CHECK_FALSE(authorizer("").allows(resource, wanted, "a\"b"));
  }
}

}  // namespace
}  // namespace discovery::acl
