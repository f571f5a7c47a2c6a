#include "lib/frontend/envoy/jwt.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/frontend/envoy/matchers.h"
#include "lib/frontend/envoy/permissions.h"
#include "lib/frontend/envoy/transport.h"
#include "lib/model/config/envoy_checks.h"
#include "lib/model/config/field_checks.h"
#include "lib/model/config/key_sets.h"

namespace discovery::envoy {
namespace {

constexpr std::string_view kJwtFilter = "envoy.filters.http.jwt_authn";

std::string payload_key(std::string_view provider) { return concat({"jwt_payload_", provider}); }

Json claim_rule(std::string_view provider, const std::vector<std::string_view>& path, const Json& value) {
  Json segments;
  segments.push({{"key", payload_key(provider)}});
  for (const std::string_view key : path) segments.push({{"key", key}});
  return {{"metadata", {{"filter", kJwtFilter}, {"path", segments}, {"value", value}}}};
}

Json claim_value(std::string_view text) { return {{"string_match", string_matcher("exact", text)}}; }

Json trusted_ca_source(const Part& ca) {
  if (const std::string_view bytes = ca.text("InlineBytes"); !bytes.empty()) {
    // Base64 if the entry came as JSON, and the bytes themselves if it came over RPC.
    const Result<std::string> decoded = base::decode_base64(bytes);
    return {{"inline_bytes", base::encode_base64(decoded ? std::string_view(*decoded) : bytes)}};
  }
  if (ca.has("InlineString")) return {{"inline_string", ca.text("InlineString")}};
  if (ca.has("EnvironmentVariable")) return {{"environment_variable", ca.text("EnvironmentVariable")}};
  return when(ca.has("Filename"), {{"filename", ca.text("Filename")}});
}

/// REQUIRES: model::check_usable_key_set() passes, as for the functions below.
void add_key_cluster(Context& context, const std::string& name, const Part& remote,
                     const std::string& where) {
  const std::optional<model::KeyServer> server = model::key_server(remote.text("URI"));
  const Part options = remote.record("JWKSCluster");
  std::string_view type = options.has("DiscoveryType") ? options.text("DiscoveryType") : "STRICT_DNS";
  if (!type.ends_with("_DNS") && !(type == "STATIC" && is_ip(server->host))) {
    context.warn(
        concat({where, "DiscoveryType ", type, " cannot reach ", server->host, ", so STRICT_DNS applies"}));
    type = "STRICT_DNS";
  }
  Json cluster{{"type", type},
               {"dns_lookup_family", when(type != "STATIC", "V4_PREFERRED")},
               {"connect_timeout", if_set(options.duration("ConnectTimeout"))},
               {"load_assignment", single_endpoint(name, socket_address(server->host, server->port))}};
  if (server->tls) {
    const Json ca = trusted_ca_source(options.record("TLSCertificates").record("TrustedCA"));
    if (ca.absent()) context.warn(where + "without TrustedCA, the key server's certificate is not verified");
    const Json names = when(!ca.absent(), Json::list({host_name_match(server->host)}));
    const Json validation{{"trusted_ca", ca}, {"match_typed_subject_alt_names", names}};
    cluster.set("transport_socket",
                client_tls({{"validation_context", validation}}, remote.flag("UseSNI") ? server->host : ""));
  }
  context.add_cluster(name, cluster);
}

Json key_retries(const Part& retries) {
  if (!retries) return {};
  Json policy{{"num_retries", std::max<std::int64_t>(retries.integer("NumRetries"), 0)}};
  const Part back_off = retries.record("RetryPolicyBackOff");
  const Duration longest = back_off.duration("MaxInterval");
  const Duration first = back_off.has("BaseInterval") ? back_off.duration("BaseInterval")
                                                      : std::min<Duration>(longest, std::chrono::seconds(1));
  return policy.set("retry_back_off",
                    when(first.count() > 0, {{"base_interval", first}, {"max_interval", if_set(longest)}}));
}

Json key_set(Context& context, const std::string& provider, const Part& keys) {
  const std::string where = concat({"jwt-provider ", base::go_quote(provider), ": "});
  if (const Part local = keys.record("Local")) {
    if (!local.has("JWKS")) return {{"local_jwks", {{"filename", local.text("Filename")}}}};
    return {{"local_jwks", {{"inline_string", *base::decode_base64(local.text("JWKS"))}}}};
  }
  const Part remote = keys.record("Remote");
  const std::string cluster = "jwks_cluster_" + provider;
  add_key_cluster(context, cluster, remote, where);
  const Duration timeout =
      std::chrono::milliseconds(std::clamp<std::int64_t>(remote.integer("RequestTimeoutMs"), 0, UINT32_MAX));
  return {{"remote_jwks",
           {{"http_uri",
             {{"uri", remote.text("URI")},
              {"cluster", cluster},
              {"timeout", timeout.count() > 0 ? timeout : kDefaultConnectTimeout}}},
            {"cache_duration", if_set(remote.duration("CacheDuration"))},
            // Otherwise a slow key server would hold up the listener, and with it all intentions.
            {"async_fetch", {{"fast_listener", true}}},
            {"retry_policy", key_retries(remote.record("RetryPolicy"))}}}};
}

/// Where a provider looks for tokens, as members of its message.
Json token_locations(const Part& entry) {
  Json headers, parameters, cookies;
  for (const Part& location : entry.records("Locations")) {
    if (const Part header = location.record("Header"))
      headers.push({{"name", header.text("Name")}, {"value_prefix", if_set(header.text("ValuePrefix"))}});
    parameters.push(if_set(location.record("QueryParam").text("Name")));
    cookies.push(if_set(location.record("Cookie").text("Name")));
  }
  return {{"from_headers", headers}, {"from_params", parameters}, {"from_cookies", cookies}};
}

/// Stands in for a provider that Envoy rejects. It records no claims, so its key need not be secret.
Json inert_provider() {
  return {{"from_headers", Json::list({Json{{"name", "x-unavailable-jwt-provider"}}})},
          {"local_jwks", {{"inline_string", R"({"keys":[{"kty":"oct","alg":"HS256","k":"AAAA"}]})"}}}};
}

/// Holds if one of the providers in the list accepts a token, and also if none does.
Json try_providers(Json providers) {
  providers.push({{"allow_missing_or_failed", Json::object()}});
  return {{"requires_any", {{"requirements", providers}}}};
}

Json jwt_provider(Context& context, const std::string& name, bool keeps_token) {
  const Part entry = context.entry(model::kJwtProvider, name);
  bool forward = keeps_token;
  for (const Part& location : entry.records("Locations"))
    forward = forward || location.record("Header").flag("Forward");
  const Part forwarding = entry.record("Forwarding");
  Json provider{{"issuer", if_set(entry.text("Issuer"))},
                {"audiences", entry.texts("Audiences")},
                {"payload_in_metadata", payload_key(name)},
                {"forward", when(forward, true)},
                {"forward_payload_header", if_set(forwarding.text("HeaderName"))},
                {"pad_forward_payload_header", when(forwarding.flag("PadForwardPayloadHeader"), true)},
                {"clock_skew_seconds", if_set(entry.integer("ClockSkewSeconds"))}};
  if (const Part cache = entry.record("CacheConfig"))
    provider.set("jwt_cache_config", {{"jwt_cache_size", if_set(cache.integer("Size"))}});
  return provider.extend(token_locations(entry))
      .extend(key_set(context, name, entry.record("JSONWebKeySet")));
}

}  // namespace

PartName JwtVerifier::part_of(const std::string& provider) const {
  return {"jwt-provider " + base::go_quote(provider),
          hcl::to_json(*context_.entry(model::kJwtProvider, provider).content())};
}

Json JwtVerifier::depending(Json value, const Json& fallback) {
  for (const std::string& name : std::exchange(recent_, {}))
    value = switchable(part_of(name), value, fallback);
  return value;
}

Json JwtVerifier::require(const Part& requirement, bool* exists) {
  const std::vector<Part> uses = requirement.records("Providers");
  if (uses.empty()) return {};
  Json alternatives;
  for (const Part& use : uses) {
    const std::string_view name = use.text("Name");
    const Part entry = context_.entry(model::kJwtProvider, name);
    if (!entry || model::is_empty_key_set(entry.record("JSONWebKeySet"))) {
      context_.warn(concat({"jwt-provider ", base::go_quote(name), entry ? " has no keys" : " does not exist",
                            ", so none of its tokens is accepted"}));
      if (exists != nullptr) *exists = false;
      continue;
    }
    if (!providers_.contains(std::string(name))) {
      const Status valid = model::check_for_envoy(*context_.config.entry(model::kJwtProvider, name));
      if (!valid.ok()) {
        context_.fail(concat({"jwt-provider ", base::go_quote(name), ": ", valid.message()}));
        continue;
      }
    }
    providers_.emplace(name);
    recent_.emplace(name);
    Json rules;
    rules.push(entry.has("Issuer") ? claim_rule(name, {"iss"}, claim_value(entry.text("Issuer")))
                                   : claim_rule(name, {}, {{"present_match", true}}));
    for (const Part& claim : use.records("VerifyClaims"))
      rules.push(claim_rule(name, claim.texts("Path"), claim_value(claim.text("Value"))));
    alternatives.push(all_rules(rules));
  }
  return any_rule(alternatives);
}

/// Envoy runs providers in turn. Each clears its payload header, and removes a token that it has verified. So
/// several providers first keep the token, and run again until one of those with the same locations accepts.
Json JwtVerifier::filter() {
  if (providers_.empty()) return {};
  const bool several = providers_.size() > 1;
  Json providers, requirements, requirement;
  std::map<std::string, Json> by_locations;
  std::map<std::string_view, std::string> payload_headers;
  for (const std::string& name : providers_) {
    const PartName part = part_of(name);
    providers.set(name, switchable(part, jwt_provider(context_, name, several), inert_provider()));
    requirement = try_providers(Json::list({Json{{"provider_name", name}}}));
    requirements.push(requirement);
    if (!several) break;
    std::string again = name + "~again";
    while (providers_.contains(again)) again += '~';
    providers.set(again, switchable(part, jwt_provider(context_, name, false), inert_provider()));
    const Part entry = context_.entry(model::kJwtProvider, name);
    const std::string locations = token_locations(entry).text();
    by_locations[locations].push({{"provider_name", again}});
    const std::string_view header = entry.record("Forwarding").text("HeaderName");
    if (!header.empty() && payload_headers.try_emplace(header, locations).first->second != locations)
      context_.warn(concat({part.label, " shares the header ", base::go_quote(header),
                            " with a provider that has other Locations, so one clears the other's claims"}));
  }
  for (const auto& [locations, names] : by_locations) requirements.push(try_providers(names));
  if (several) requirement = Json{{"requires_all", {{"requirements", requirements}}}};
  const Json rule{{"match", route_match()}, {"requires", requirement}};
  return extension(kJwtFilter, "filters.http.jwt_authn.v3.JwtAuthentication",
                   {{"providers", providers}, {"rules", Json::list({rule})}});
}

}  // namespace discovery::envoy
