// What is read from JSON web tokens, when they count, and what binding rules make of them.

#include "lib/cluster/auth/jwt.h"

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/auth/method_config.h"
#include "lib/cluster/auth/methods.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/net/tls/signature.h"

namespace discovery::auth {
namespace {

using std::chrono::seconds;

constexpr const char* kKey =
    "-----BEGIN PUBLIC KEY-----\n"
    "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAyAjDIST5IilSAwuxlGlP\n"
    "rogVdPnG1MYl/82dO587sgu5E+v2/SB5UtkyO5C3dX8T187vdwAr9NgRoF2LVSeL\n"
    "GV/cN7ratuZYUmVDPcKlKFQi6ic//c5XuA9m8jv22LFDi54Gf4aJ6n3O8sDmAggH\n"
    "WiSZi9IDvZv7/RZhRSHxerJRY9x/uqk61TmHlhsipSZCgwVorxW0fztMWmIrNgjw\n"
    "FktDg71Ul9nmbU9AJqyx77NCTJwPpkoWs0vjXqrn/imwDZFApodNPTeLKx7dQUKE\n"
    "Ht7pEFmmwTrVixG40dnoOnxVmRXpa6Qn3sJUiWHELXifTJiMsSO3qbS1EioUqSFI\n"
    "MQIDAQAB\n"
    "-----END PUBLIC KEY-----\n";
/// Alice's, signed by RS256 with that key: of the team "web", in the groups "dev" and "ops", until 2100.
constexpr std::string_view kHeader = "eyJhbGciOiJSUzI1NiIsInR5cCI6IkpXVCJ9";
constexpr std::string_view kClaims =
    "eyJpc3MiOiJodHRwczovL2lzc3Vlci5leGFtcGxlIiwiYXVkIjoiY29uc3VsIiwiZXhwIjo0MTAyNDQ0ODAwLCJpYXQiOjE2"
    "MDAwMDAwMDAsInN1YiI6ImFsaWNlIiwidGVhbSI6IndlYiIsImdyb3VwcyI6WyJkZXYiLCJvcHMiXX0";
constexpr std::string_view kSignature =
    "E_VYbmvgLCrv6Oym8jWhNyxblwMXdQ1sEwfIzSIScmNYviGeYgphShsEHtj86cGcb2NzT1Lu7lDybGvO-TM_JJkm3U7gR7_W"
    "Bk2qv8rLJGQa0BmYjC5yuxWd26UhQo4DItckneU_loF9WP3FUQ4yfY_HBBSEX8OJUnp8Qw7Wr70nNm9It9823szqGMWymyV5"
    "6oeRRs13oPKG7nzbLr7ybEuMqk3nkpqtQjfCcm9Ar41MUKZ0RCyBi4ScD2rnw0wfP45H0pQncZ_qOV1H6Fa-xkF-bTGX7OKf"
    "iMseNjC2hlxJzkJa6WK8oCpzkpr87T1DYqj9KHixdf0K2cN-5vkQtQ";

std::string token(std::string_view header = kHeader, std::string_view claims = kClaims) {
  return std::string(header).append(".").append(claims).append(".").append(kSignature);
}

hcl::Value claims(std::string_view json) {
  Result<hcl::Value> value = hcl::parse_json(std::string(json));
  REQUIRE(value.ok());
  return *std::move(value);
}

std::string check(std::string_view json, const ClaimRules& rules, std::int64_t now) {
  return std::string(check_claims(claims(json), rules, seconds(now)).message());
}

TEST_CASE("jwt: a signature holds for its text, key and algorithm only") {
  const auto key = tls::read_public_key(kKey);
  REQUIRE(key.ok());
  const Result<Jwt> jwt = parse_jwt(token());
  REQUIRE(jwt.ok());
  CHECK(jwt->algorithm == "RS256");
  CHECK(tls::verify_signature(**key, "RS256", jwt->text, jwt->signature));
  CHECK_FALSE(tls::verify_signature(**key, "RS256", jwt->text + "A", jwt->signature));
  for (const std::string_view other : {"none", "HS256", "RS512", "PS256", "ES256", "EdDSA", ""}) {
    INFO(other);
    CHECK_FALSE(tls::verify_signature(**key, other, jwt->text, jwt->signature));
  }
  CHECK_FALSE(tls::verify_signature(**key, "RS256", jwt->text, ""));
}

TEST_CASE("jwt: claims are found by name and by pointer") {
  const hcl::Value all =
      claims(R"({"sub": "a", "org": {"team": {"name": "web"}}, "a/b": 7, "n": 1.5, "t": true})");
  std::string text;
  REQUIRE(find_claim(all, "/org/team/name") != nullptr);
  CHECK(to_text(*find_claim(all, "/org/team/name"), text));
  CHECK(text == "web");
  REQUIRE(find_claim(all, "a/b") != nullptr);
  CHECK(to_text(*find_claim(all, "a/b"), text));
  CHECK(text == "7");
  CHECK(to_text(*find_claim(all, "t"), text));
  CHECK(text == "true");
  CHECK_FALSE(to_text(*find_claim(all, "org"), text));
  CHECK(find_claim(all, "/org/none/name") == nullptr);
  CHECK(find_claim(all, "none") == nullptr);
}

TEST_CASE("jwt: a token counts from when to when it says, give or take the clocks") {
  const ClaimRules any;
  CHECK(check(R"({"sub": "a"})", any, 1000) ==
        "no issue time, notbefore, or expiration time encoded in token");
  const std::string_view both = R"({"nbf": 1000, "exp": 2000})";
  CHECK(check(both, any, 940).empty());
  CHECK_FALSE(check(both, any, 939).empty());
  CHECK(check(both, any, 2060).empty());
  CHECK_FALSE(check(both, any, 2061).empty());
  const ClaimRules exact{.clock_skew_leeway = seconds(-1)};
  CHECK_FALSE(check(both, exact, 999).empty());
  CHECK(check(both, exact, 2000).empty());
  CHECK_FALSE(check(both, exact, 2001).empty());
  // One that does not say when it ends does so soon.
  CHECK(check(R"({"iat": 1000})", exact, 1150).empty());
  CHECK_FALSE(check(R"({"iat": 1000})", exact, 1151).empty());
  CHECK_FALSE(check(R"({"exp": 2000})", exact, 1849).empty());
}

TEST_CASE("jwt: a token is for somebody") {
  const ClaimRules ours{.issuer = "https://i", .audiences = {"consul", "other"}};
  CHECK(check(R"({"iat": 1000, "iss": "https://i", "aud": ["x", "consul"]})", ours, 1000).empty());
  CHECK(check(R"({"iat": 1000, "iss": "https://i", "aud": "other"})", ours, 1000).empty());
  CHECK_FALSE(check(R"({"iat": 1000, "iss": "https://i", "aud": "x"})", ours, 1000).empty());
  CHECK_FALSE(check(R"({"iat": 1000, "iss": "https://i"})", ours, 1000).empty());
  CHECK_FALSE(check(R"({"iat": 1000, "iss": "https://j", "aud": "consul"})", ours, 1000).empty());
  // Who binds no audience does not take what is meant for others.
  CHECK_FALSE(check(R"({"iat": 1000, "aud": "x"})", {}, 1000).empty());
}

TEST_CASE("jwt: what is no token is refused") {
  for (const std::string& text :
       {std::string(), std::string("a.b"), std::string("a.b.c.d"), token("!!!"),
        token(kHeader, "bm90IGpzb24"), token(kHeader, "W10"), std::string(kMaxToken + 1, 'a')}) {
    INFO(text.substr(0, 40));
    CHECK(parse_jwt(text).status().code() == Code::kInvalidArgument);
  }
}

TEST_CASE("binding rules: they give what fits, and never a name that is none") {
  const auto rule = [](std::string selector, std::string type, std::string name) {
    return std::make_shared<const model::BindingRule>(model::BindingRule{
        .selector = std::move(selector), .bind_type = std::move(type), .bind_name = std::move(name)});
  };
  const Proven alice{.values = {{"team", "Web"}}, .lists = {{"groups", {"dev", "ops"}}}};
  const auto find_role = [](const std::string& name) { return name == "ops" ? "role-1" : ""; };
  model::AclToken token;
  REQUIRE(bind({rule("value.team == Web", "service", "${value.team}-svc"),
                rule("value.team == db", "service", "db"), rule("\"ops\" in list.groups", "role", "ops"),
                rule("", "role", "missing"), rule("", "node", "n-${value.team}"),
                rule("this cannot be read", "service", "all")},
               alice, "dc1", find_role, token)
              .ok());
  REQUIRE(token.service_identities.size() == 1);
  CHECK(token.service_identities.front().service == "web-svc");
  REQUIRE(token.roles.size() == 1);
  CHECK(token.roles.front().id == "role-1");
  REQUIRE(token.node_identities.size() == 1);
  CHECK(token.node_identities.front().node == "n-web");
  CHECK(token.node_identities.front().datacenter == "dc1");
  const Proven mallory{.values = {{"team", "x\" { policy = \"write\" }"}}};
  CHECK_FALSE(bind({rule("", "service", "${value.team}")}, mallory, "dc1", find_role, token).ok());
}

TEST_CASE("jwt: a claim that cannot be read does not count as none") {
  JwtConfig config;
  config.claim_mappings = {{"team", "team"}};
  config.list_claim_mappings = {{"groups", "groups"}};
  const Result<Proven> who = take_claims(claims(R"({"team": null, "groups": ["a", "", 7]})"), config);
  REQUIRE(who.ok());
  CHECK(who->lists.at("groups") == std::vector<std::string>{"a", "7"});
  CHECK_FALSE(take_claims(claims(R"({"team": ["banned"]})"), config).ok());
  CHECK_FALSE(take_claims(claims(R"({"groups": [{"name": "banned"}]})"), config).ok());
}

TEST_CASE("jwt: pointers have escapes and list indexes") {
  const hcl::Value all = claims(R"({"a/b": {"c": "x"}, "~1": "x", "l": [1, {"0": "x"}], "": "x"})");
  for (const char* pointer : {"/a~1b/c", "/~01", "/l/1/0", "/"}) {
    CAPTURE(pointer);
    REQUIRE(find_claim(all, pointer) != nullptr);
    CHECK(*find_claim(all, pointer)->as_string() == "x");
  }
  for (const char* pointer : {"/a/b/c", "/l/2", "/l/-", "/l/-1", "/l/1x", "/l/99999999999999999999"})
    CHECK(find_claim(all, pointer) == nullptr);
}

TEST_CASE("jwt: selectors do not see absent claims, and templates expand them to nothing") {
  const JwtConfig config{.claim_mappings = {{"admin", "admin"}},
                         .list_claim_mappings = {{"groups", "groups"}}};
  const Proven who =
      *take_claims(claims(GENERATE(as<std::string>(), "{}", R"({"admin": null, "groups": null})")), config);
  const Proven empty = *take_claims(claims(R"({"admin": "", "groups": []})"), config);
  for (const char* selector : {R"("admin" in value)", R"("groups" in list)", R"(value.admin == "")"}) {
    CAPTURE(selector);
    CHECK_FALSE(holds(selector, "n", who));
    CHECK(holds(selector, "n", empty));
  }
  for (const char* selector : {R"("admin" not in value)", R"(value.admin != "x")",
                               R"("g" not in list.groups)", "list.groups is empty"}) {
    CAPTURE(selector);
    CHECK(holds(selector, "n", who));
  }
  const std::vector<model::BindingRulePtr> rules{std::make_shared<const model::BindingRule>(
      model::BindingRule{.bind_type = "service", .bind_name = "a${value.admin}b"})};
  model::AclToken token;
  REQUIRE(auth::bind(rules, who, "dc1", {}, token).ok());
  CHECK(token.service_identities.at(0).service == "ab");
}

TEST_CASE("jwt: with discovery, the issuer is the provider and expiry is strict") {
  JwtConfig config{.discovery_url = "p", .rules = {.issuer = "other"}};
  const auto valid = [&](const char* json) {
    return check_oidc_claims(claims(json), config, seconds(1000)).ok();
  };
  CHECK(valid(R"({"iss": "p", "exp": 9000})"));
  CHECK(valid(R"({"iss": "p", "exp": 9000, "nbf": 1060})"));
  CHECK_FALSE(valid(R"({"iss": "p", "exp": 9000, "nbf": 1061})"));
  CHECK_FALSE(valid(R"({"iss": "p", "exp": 999})"));
  CHECK_FALSE(valid(R"({"iss": "p", "iat": 1000})"));
  CHECK_FALSE(valid(R"({"iss": "other", "exp": 9000})"));
  config.client_id = "us";
  CHECK(valid(R"({"iss": "p", "exp": 9000, "aud": "us"})"));
  CHECK_FALSE(valid(R"({"iss": "p", "exp": 9000, "aud": "them"})"));
}

}  // namespace
}  // namespace discovery::auth
