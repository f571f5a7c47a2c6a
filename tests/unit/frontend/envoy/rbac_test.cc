#include <regex.h>

#include <algorithm>
#include <random>

#include "tests/unit/frontend/envoy/generated.h"

namespace discovery::test {
namespace {

using envoy::Json;

struct MeshRequest {
  std::string source, path, method;
  std::string role;  ///< the claim in a verified token; empty: there is no token
  std::string peer{};
  bool through_gateway = false;
  std::string forged{};  ///< a further name in the caller's certificate

  std::string uri() const {
    return "spiffe://" + (peer.empty() ? "td" : peer) + ".consul/ns/default/dc/dc2/svc/" + source;
  }
  std::string forwarded() const {
    if (!through_gateway)
      return "By=x;URI=spiffe://other.consul/ns/default/dc/dc2/svc/a";  // the caller's claim
    return R"(By=x;Hash=1;Subject="CN=\";URI=)" + forged + R"(,O=x";URI=)" + uri() + ";URI=" + forged +
           ",By=y;URI=" + forged;
  }
};

// --- RBAC as Envoy evaluates it

bool text_matches(const hcl::Value& matcher, const std::string& text) {
  if (const hcl::Value* exact = matcher.find("exact")) return text == *exact->as_string();
  if (const hcl::Value* prefix = matcher.find("prefix")) return text.starts_with(*prefix->as_string());
  std::string pattern = *matcher.find("safe_regex")->find("regex")->as_string();
  const std::size_t flag = pattern.find("(?i");  // POSIX has it only for the whole pattern
  if (flag != std::string::npos) pattern.replace(flag, 4, pattern[flag + 3] == ':' ? "(" : "");
  regex_t compiled;
  if (regcomp(&compiled, pattern.c_str(), REG_EXTENDED | (flag != std::string::npos ? REG_ICASE : 0)) != 0)
    FAIL(pattern);
  regmatch_t match;
  const bool found = regexec(&compiled, text.c_str(), 1, &match, 0) == 0;
  regfree(&compiled);
  return found && match.rm_eo - match.rm_so == std::ssize(text);
}

/// A principal, a permission, or a list of alternatives.
bool rule_holds(const hcl::Value& rule, const MeshRequest& request) {
  const auto holds = [&](const hcl::Value& inner) { return rule_holds(inner, request); };
  if (const auto* list = rule.as_list()) return std::any_of(list->begin(), list->end(), holds);
  const auto& [kind, body] = rule.as_object()->at(0);
  if (kind == "any") return true;
  if (kind.starts_with("not_")) return !holds(body);
  const hcl::Value& last = body.as_object()->back().value;
  if (kind.starts_with("or_")) return holds(last);
  if (kind.starts_with("and_")) return std::all_of(last.as_list()->begin(), last.as_list()->end(), holds);
  if (kind == "authenticated") {
    return request.through_gateway ? text_matches(last, "spiffe://td.consul/gateway/mesh/dc/dc1")
                                   : text_matches(last, request.uri()) || text_matches(last, request.forged);
  }
  if (kind == "url_path") return text_matches(last, request.path);
  if (kind == "header")
    return text_matches(last,
                        *body.find("name")->as_string() == ":method" ? request.method : request.forwarded());
  const bool issuer = *body.find("path")->as_list()->back().find("key")->as_string() == "iss";
  return !request.role.empty() && text_matches(*last.find("string_match"), issuer ? "local" : request.role);
}

bool rbac_allows(const hcl::Value& rules, const MeshRequest& request) {
  bool matched = false;
  if (const hcl::Value* policies = rules.find("policies")) {
    for (const auto& [name, policy] : *policies->as_object())
      matched = matched || (rule_holds(*policy.find("permissions"), request) &&
                            rule_holds(*policy.find("principals"), request));
  }
  return matched == (*rules.find("action")->as_string() == "ALLOW");
}

hcl::Value rbac_of(const SnapshotBuilder& b) {
  return Generated(b).listener("public").at("rules").values.back();
}

// --- intentions as they are documented

bool has_token(const model::Part& owner, const MeshRequest& request) {
  return !owner.has("JWT") ||
         owner.record("JWT").records("Providers")[0].records("VerifyClaims")[0].text("Value") == request.role;
}

bool source_allows(const model::Part& source, const MeshRequest& request, bool default_allow) {
  if (source.has("Action")) return source.text("Action") == "allow";
  for (const model::Part& permission : source.records("Permissions")) {
    const model::Part http = permission.record("HTTP");
    if (!request.path.starts_with(http.text("PathPrefix"))) continue;
    if (http.has("Methods") && http.texts("Methods")[0] != request.method) continue;
    if (permission.text("Action") == "allow") return has_token(permission, request);
    return default_allow && !has_token(permission, request);
  }
  return default_allow;
}

bool intentions_allow(const proxycfg::ProxyConfig& config, const MeshRequest& request, bool http) {
  for (const char* destination : {"web", "*"}) {
    const model::ConfigEntryPtr entry = config.entry(model::kServiceIntentions, destination);
    if (!entry) continue;
    for (const std::string& name : {request.source, std::string("*")}) {
      for (const model::Part& source : entry->root().records("Sources")) {
        if (source.text("Peer") != request.peer || !base::equal_ignoring_case(source.text("Name"), name))
          continue;
        if (!http) return source.text("Action") == "allow" && !entry->root().has("JWT");
        return has_token(entry->root(), request) && source_allows(source, request, config.default_allow);
      }
    }
  }
  return config.default_allow;
}

const char* pick(std::mt19937& random, std::initializer_list<const char*> choices) {
  return choices.begin()[random() % choices.size()];
}

Json random_jwt(std::mt19937& random) {
  if (random() % 3 != 0) return {};
  const Json claim{{"Path", Json::list({"role"})}, {"Value", pick(random, {"admin", "user"})}};
  return {{"Providers", Json::list({Json{{"Name", "local"}, {"VerifyClaims", Json::list({claim})}}})}};
}

void add_random_intentions(SnapshotBuilder& b, std::mt19937& random, std::string_view destination) {
  Json sources;
  for (const char* name : {"a.b", "a+", "a", "*"}) {
    for (const char* peer : {"", "other"}) {
      if (random() % 2 == 0) continue;
      Json permissions;
      for (auto left = destination == "*" || random() % 3 == 0 ? 0 : random() % 5; left > 0; --left) {
        const Json http{{"PathPrefix", pick(random, {"/", "/a", "/a/b", "/c"})},
                        {"Methods", Json::list({envoy::if_set(pick(random, {"", "GET", "PUT"}))})}};
        permissions.push(
            {{"Action", pick(random, {"allow", "deny"})}, {"HTTP", http}, {"JWT", random_jwt(random)}});
      }
      sources.push({{"Name", name},
                    {"Peer", peer},
                    {"Permissions", permissions},
                    {"Action", envoy::when(permissions.absent(), pick(random, {"allow", "deny"}))}});
    }
  }
  if (sources.absent()) return;
  b.entries({Json{{"Kind", "service-intentions"},
                  {"Name", destination},
                  {"Sources", sources},
                  {"JWT", random_jwt(random)}}
                 .text()});
}

TEST_CASE("RBAC rules decide as the intentions do") {
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    const bool http = seed % 3 != 0;
    SnapshotBuilder b;
    b.protocol(http ? "http" : "tcp");
    b.config.default_allow = seed % 2 == 0;
    const bool exported = seed % 5 < 3;
    if (exported) b.config.identities["web"].peers = {{"other", "other.consul"}, {"third", "third.consul"}};
    add_jwt_providers(b);
    add_random_intentions(b, random, "web");
    add_random_intentions(b, random, "*");
    const hcl::Value rules = rbac_of(b);
    for (int i = 0; i < 40; ++i) {
      MeshRequest request{pick(random, {"a.b", "A.B", "axb", "a+", "aa", "a", "A"}),
                          pick(random, {"/", "/a", "/a/b", "/c"}), pick(random, {"GET", "PUT"}),
                          pick(random, {"", "admin", "user"})};
      if (exported) request.peer = pick(random, {"", "other", "other", "third"});
      request.through_gateway = http && !request.peer.empty() && (i % 2 == 0 || !b.config.default_allow);
      if (request.through_gateway) request.forged = "spiffe://other.consul/ns/default/dc/dc2/svc/a";
      CAPTURE(seed, request.uri(), request.through_gateway, request.path, request.method, request.role);
      REQUIRE(rbac_allows(rules, request) == intentions_allow(b.config, request, http));
    }
  }
}

TEST_CASE("a missing JWT provider accepts no token") {
  SnapshotBuilder b;
  b.protocol("http");
  b.entries({R"({"Kind":"service-intentions","Name":"web","JWT":{"Providers":[{"Name":"local"}]},
      "Sources":[{"Name":"a","Action":"allow"}]})"});
  CHECK_FALSE(rbac_allows(rbac_of(b), {"a", "/", "GET", "admin"}));
  add_jwt_providers(b);
  CHECK(rbac_allows(rbac_of(b), {"a", "/", "GET", "admin"}));
}

TEST_CASE("a remote key set gets a cluster") {
  const Generated out(http_sidecar());
  CHECK(out.cluster("jwks_cluster_remote")["socket_address"] ==
        R"({"address":"localhost","port_value":8443})");
  CHECK(out.cluster("jwks_cluster_remote")["sni"] == "localhost");
  CHECK(out.listener("public").at("http_uri").nth(0)["timeout"] == "0.500s");
  CHECK(out.listener("public").at("remote_jwks").nth(0)["cache_duration"] == "60s");
}

TEST_CASE("permissions that cannot be enforced are refused") {
  SnapshotBuilder b;
  b.protocol("http");
  const auto intention = std::make_shared<model::Intention>();
  intention->source = "a";
  b.config.identities["web"].intentions.push_back(intention);
  intention->permissions.json = R"([{"Action":"allow","HTTP":{"Weekday":"Monday"}}])";
  check_refused(b, "Weekday");
  Json alternating;
  for (int i = 0; i < 2000; ++i)
    alternating.push(
        {{"Action", i % 2 == 0 ? "allow" : "deny"}, {"HTTP", {{"PathExact", "/" + std::to_string(i)}}}});
  intention->permissions.json = alternating.text();
  check_refused(b, "4 MiB");
}

TEST_CASE("a certificate with names of two clusters, or a caller from an unknown peer, is denied") {
  SnapshotBuilder b;
  b.config.default_allow = GENERATE(true, false);
  b.config.identities["web"].peers = {{"p", "p.consul"}, {"q", "q.consul"}};
  b.entries({R"({"Kind":"service-intentions","Name":"web","Sources":[{"Name":"*","Action":"allow"},
      {"Name":"*","Peer":"p","Action":"allow"},{"Name":"*","Peer":"q","Action":"allow"}]})"});
  for (const std::string peer : {"p", "q"}) {
    for (const std::string other : {"", "p", "q"}) {
      const MeshRequest victim{"b", "/", "GET", "", other};
      CHECK(rbac_allows(rbac_of(b), {"a", "/", "GET", "", peer, false, victim.uri()}) == (peer == other));
    }
  }
  b.protocol("http");
  CHECK(rbac_allows(rbac_of(b), {"a", "/", "GET", "", "p"}) == b.config.default_allow);
  CHECK_FALSE(
      rbac_allows(rbac_of(b), {"a", "/", "GET", "", "p", false, "spiffe://td.consul/gateway/mesh/dc/dc1"}));
  CHECK_FALSE(rbac_allows(rbac_of(b), {"a", "/", "GET", "", "unknown", true}));
}

}  // namespace
}  // namespace discovery::test
