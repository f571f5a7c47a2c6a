#include "lib/frontend/envoy/jwt.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/frontend/envoy/matchers.h"
#include "lib/frontend/envoy/permissions.h"
#include "lib/frontend/envoy/transport.h"
#include "lib/model/config/field_checks.h"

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

struct KeyServer {
  bool tls = false;
  std::string_view host{};
  std::int64_t port = 0;
};

std::optional<KeyServer> key_server(std::string_view uri) {
  const std::size_t separator = uri.find("://");
  const std::string scheme = base::to_lower(uri.substr(0, separator));
  if (separator == std::string_view::npos || (scheme != "http" && scheme != "https")) return std::nullopt;
  uri.remove_prefix(separator + 3);
  KeyServer server{scheme == "https", uri.substr(0, uri.find_first_of("/?#")), scheme == "https" ? 443 : 80};
  std::string_view& host = server.host;
  if (const std::size_t colon = host.rfind(':'); colon != std::string_view::npos && !host.ends_with(']')) {
    const Result<std::int64_t> port = base::parse_go_int(host.substr(colon + 1));
    if (!port || *port < 1 || *port > Settings::kMaxPort) return std::nullopt;
    server.port = *port;
    host = host.substr(0, colon);
  }
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host.empty() || host.find('@') != std::string_view::npos) return std::nullopt;
  return server;
}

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

void add_key_cluster(Context& context, const std::string& name, const Part& remote,
                     const std::string& where) {
  const std::optional<KeyServer> server = key_server(remote.text("URI"));
  if (!server) return context.fail(where + "URI must be an http or https URL without credentials");
  const Part options = remote.record("JWKSCluster");
  const std::string_view type = options.has("DiscoveryType") ? options.text("DiscoveryType") : "STRICT_DNS";
  if (!model::checks::is_one_of(type, {"STRICT_DNS", "LOGICAL_DNS"}) &&
      !(type == "STATIC" && is_ip(server->host)))
    context.fail(concat({where, "DiscoveryType ", type, " cannot reach ", server->host}));
  Json cluster{{"type", type},
               {"dns_lookup_family", when(type != "STATIC", "V4_PREFERRED")},
               {"connect_timeout", if_set(options.duration("ConnectTimeout"))},
               {"load_assignment", single_endpoint(name, socket_address(server->host, server->port))}};
  if (server->tls) {
    const Part certificates = options.record("TLSCertificates");
    if (certificates.has("CaCertificateProviderInstance"))
      context.fail(where + "CaCertificateProviderInstance is not supported; use TrustedCA");
    const Json ca = trusted_ca_source(certificates.record("TrustedCA"));
    if (ca.absent()) context.warn(where + "without TrustedCA, the key server's certificate is not verified");
    cluster.set("transport_socket", client_tls({{"validation_context", {{"trusted_ca", ca}}}},
                                               remote.flag("UseSNI") ? server->host : ""));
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
    if (const Result<std::string> text = base::decode_base64(local.text("JWKS")))
      return {{"local_jwks", {{"inline_string", *text}}}};
    context.fail(where + "JWKS is not base64");
    return {};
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
            {"async_fetch", {{"fast_listener", remote.flag("FetchAsynchronously")}}},
            {"retry_policy", key_retries(remote.record("RetryPolicy"))}}}};
}

Json jwt_provider(Context& context, const std::string& name) {
  const Part entry = context.entry(model::kJwtProvider, name);
  Json headers, parameters, cookies;
  bool forward = false;
  for (const Part& location : entry.records("Locations")) {
    if (const Part header = location.record("Header")) {
      headers.push({{"name", header.text("Name")}, {"value_prefix", if_set(header.text("ValuePrefix"))}});
      forward = forward || header.flag("Forward");
    }
    parameters.push(if_set(location.record("QueryParam").text("Name")));
    cookies.push(if_set(location.record("Cookie").text("Name")));
  }
  const Part forwarding = entry.record("Forwarding");
  Json provider{{"issuer", if_set(entry.text("Issuer"))},
                {"audiences", entry.texts("Audiences")},
                {"payload_in_metadata", payload_key(name)},
                {"from_headers", headers},
                {"from_params", parameters},
                {"from_cookies", cookies},
                {"forward", when(forward, true)},
                {"forward_payload_header", if_set(forwarding.text("HeaderName"))},
                {"pad_forward_payload_header", when(forwarding.flag("PadForwardPayloadHeader"), true)},
                {"clock_skew_seconds", if_set(entry.integer("ClockSkewSeconds"))}};
  if (const Part cache = entry.record("CacheConfig"))
    provider.set("jwt_cache_config", {{"jwt_cache_size", if_set(cache.integer("Size"))}});
  return provider.extend(key_set(context, name, entry.record("JSONWebKeySet")));
}

}  // namespace

Json JwtVerifier::require(const Part& requirement) {
  const std::vector<Part> uses = requirement.records("Providers");
  if (uses.empty()) return {};
  Json alternatives;
  for (const Part& use : uses) {
    const std::string_view name = use.text("Name");
    const Part entry = context_.entry(model::kJwtProvider, name);
    if (!entry) {
      context_.warn(concat(
          {"jwt-provider ", base::go_quote(name), " does not exist, so none of its tokens is accepted"}));
      continue;
    }
    providers_.emplace(name);
    Json rules;
    rules.push(entry.has("Issuer") ? claim_rule(name, {"iss"}, claim_value(entry.text("Issuer")))
                                   : claim_rule(name, {}, {{"present_match", true}}));
    for (const Part& claim : use.records("VerifyClaims"))
      rules.push(claim_rule(name, claim.texts("Path"), claim_value(claim.text("Value"))));
    alternatives.push(all_rules(rules));
  }
  return any_rule(alternatives);
}

Json JwtVerifier::filter() {
  if (providers_.empty()) return {};
  const Json otherwise{{"allow_missing_or_failed", Json::object()}};
  Json providers, requirements, requirement;
  for (const std::string& name : providers_) {
    providers.set(name, jwt_provider(context_, name));
    requirement =
        Json{{"requires_any", {{"requirements", Json::list({Json{{"provider_name", name}}, otherwise})}}}};
    requirements.push(requirement);
  }
  if (providers_.size() > 1) requirement = Json{{"requires_all", {{"requirements", requirements}}}};
  const Json rule{{"match", route_match()}, {"requires", requirement}};
  return extension(kJwtFilter, "filters.http.jwt_authn.v3.JwtAuthentication",
                   {{"providers", providers}, {"rules", Json::list({rule})}});
}

}  // namespace discovery::envoy
