#include "lib/model/config/key_sets.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/config/field_checks.h"

namespace discovery::model {
namespace {

/// Whether a JSON Web Key has the members that its type requires (RFC 7518, section 6; RFC 8037).
bool is_usable_key(const hcl::Value& key) {
  const auto text = [&](std::string_view name) {
    const hcl::Value* const member = key.find(name);
    return member != nullptr && member->as_string() != nullptr ? *member->as_string() : std::string();
  };
  const std::string type = text("kty");
  if (type == "RSA") return !text("n").empty() && !text("e").empty();
  if (type == "EC") return !text("x").empty() && !text("y").empty();
  if (type == "OKP") return text("crv") == "Ed25519" && !text("x").empty();
  return type == "oct" && !text("k").empty();
}

Status check_local_keys(const Part& local) {
  if (!local.has("JWKS")) return {};
  const Result<std::string> text = base::decode_base64(local.text("JWKS"));
  if (!text.ok()) return invalid_argument("Local.JWKS is not base64");
  const Result<hcl::Value> set = hcl::parse_json(*text);
  const hcl::Value* const keys = set.ok() ? set->find("keys") : nullptr;
  if (keys == nullptr || keys->as_list() == nullptr)
    return invalid_argument(R"(Local.JWKS must be a key set: {"keys": [...]})");
  if (!keys->as_list()->empty() &&
      std::none_of(keys->as_list()->begin(), keys->as_list()->end(), is_usable_key))
    return invalid_argument("Local.JWKS has no complete RSA, EC, OKP or oct key");
  return {};
}

Status check_key_cluster(const Part& cluster, const KeyServer& server) {
  if (!server.tls) return {};
  const Part certificates = cluster.record("TLSCertificates");
  if (certificates.has("CaCertificateProviderInstance"))
    return invalid_argument(
        "Remote.JWKSCluster.TLSCertificates.CaCertificateProviderInstance is not supported; use TrustedCA");
  const std::string_view pem = certificates.record("TrustedCA").text("InlineString");
  if (!pem.empty() && pem.find("-----BEGIN CERTIFICATE-----") == std::string_view::npos)
    return invalid_argument(
        "Remote.JWKSCluster.TLSCertificates.TrustedCA.InlineString has no PEM certificate");
  return {};
}

Status check_remote_keys(const Part& remote) {
  const std::optional<KeyServer> server = key_server(remote.text("URI"));
  if (!server) return invalid_argument("Remote.URI must be an http or https URL without credentials");
  const Part back_off = remote.record("RetryPolicy").record("RetryPolicyBackOff");
  constexpr Duration kShortest = std::chrono::milliseconds(1);
  if (remote.has("CacheDuration") && remote.duration("CacheDuration") < kShortest)
    return invalid_argument("Remote.CacheDuration must be at least 1ms");
  for (const char* field : {"BaseInterval", "MaxInterval"}) {
    if (back_off.has(field) && back_off.duration(field) < kShortest)
      return invalid_argument("Remote.RetryPolicy.RetryPolicyBackOff." + std::string(field) +
                              " must be at least 1ms");
  }
  if (back_off.has("MaxInterval") && back_off.duration("MaxInterval") < back_off.duration("BaseInterval"))
    return invalid_argument("Remote.RetryPolicy.RetryPolicyBackOff.MaxInterval is less than BaseInterval");
  return check_key_cluster(remote.record("JWKSCluster"), *server);
}

}  // namespace

std::optional<KeyServer> key_server(std::string_view uri) {
  const base::UrlParts url = base::split_url(uri);
  const std::string scheme = base::to_lower(url.scheme.value_or(""));
  const base::AddressParts address = base::split_address(url.address);
  if ((scheme != "http" && scheme != "https") || url.user_info || address.host.empty()) return std::nullopt;
  KeyServer server{scheme == "https", address.host, scheme == "https" ? 443 : 80};
  if (address.port) {
    const Result<std::int64_t> port = base::parse_go_int(*address.port);
    if (!port || *port < 1 || *port > UINT16_MAX) return std::nullopt;
    server.port = *port;
  }
  return server;
}

bool is_empty_key_set(const Part& keys) {
  const Result<std::string> text = base::decode_base64(keys.record("Local").text("JWKS"));
  const Result<hcl::Value> set = text.ok() ? hcl::parse_json(*text) : text.status();
  const hcl::Value* const list = set.ok() ? set->find("keys") : nullptr;
  return list != nullptr && list->as_list() != nullptr && list->as_list()->empty();
}

bool lacks_trusted_ca(const Part& keys) {
  const Part remote = keys.record("Remote");
  const std::optional<KeyServer> server = key_server(remote.text("URI"));
  const Part ca = remote.record("JWKSCluster").record("TLSCertificates").record("TrustedCA");
  if (server && !server->tls)
    return server->host != "localhost" && server->host != "127.0.0.1" && server->host != "::1";
  return server && !ca.has("Filename") && !ca.has("EnvironmentVariable") && !ca.has("InlineString") &&
         !ca.has("InlineBytes");
}

Status check_usable_key_set(const Part& keys) {
  const Part local = keys.record("Local");
  return local ? check_local_keys(local) : check_remote_keys(keys.record("Remote"));
}

}  // namespace discovery::model
