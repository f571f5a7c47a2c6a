#include "lib/foundation/base/encoding.h"
#include "lib/model/config/config_checks.h"
#include "lib/model/config/field_checks.h"

namespace discovery::model::checks {
namespace {

Status check_one_of(const Part& part, std::initializer_list<std::string_view> fields, std::string message) {
  return count_set(part, fields) == 1 ? Status() : refuse(std::move(message));
}

Status check_remote_keys(const Part& remote) {
  const std::string uri(remote.text("URI"));
  if (uri.empty()) return refuse("Remote JWKS URI is required");
  if (uri.front() != '/' && uri.find(':') == std::string::npos) {
    return refuse("Remote JWKS URI is invalid: parse " + base::go_quote(uri) +
                  ": invalid URI for request, uri: " + uri);
  }
  const Part pause = remote.record("RetryPolicy").record("RetryPolicyBackOff");
  if (pause.has("MaxInterval") && pause.integer("BaseInterval") > pause.integer("MaxInterval"))
    return refuse("retry policy backoff's MaxInterval should be greater or equal to BaseInterval");
  const Part cluster = remote.record("JWKSCluster");
  const std::string_view type = cluster.text("DiscoveryType");
  if (!is_one_of(type, {"", "STATIC", "STRICT_DNS", "LOGICAL_DNS", "EDS", "ORIGINAL_DST"}))
    return refuse("unsupported jwks cluster discovery type: " + base::go_quote(type));
  const Part tls = cluster.record("TLSCertificates");
  if (!tls) return {};
  Status status = check_one_of(
      tls, {"CaCertificateProviderInstance", "TrustedCA"},
      "must specify exactly one of: CaCertificateProviderInstance or TrustedCA for JKWS' TLSCertificates");
  const Part trusted = tls.record("TrustedCA");
  if (!status.ok() || !trusted) return status;
  return check_one_of(
      trusted, {"Filename", "EnvironmentVariable", "InlineString", "InlineBytes"},
      "must specify exactly one of: Filename, EnvironmentVariable, InlineString or InlineBytes for "
      "JWKS' TrustedCA");
}

Status check_key_set(const Part& keys) {
  if (!keys) return refuse("JSONWebKeySet is required");
  Status status =
      check_one_of(keys, {"Local", "Remote"}, "must specify exactly one of Local or Remote JSON Web key set");
  if (!status.ok()) return status;
  if (const Part remote = keys.record("Remote")) return check_remote_keys(remote);
  const Part local = keys.record("Local");
  status = check_one_of(local, {"JWKS", "Filename"},
                        "must specify exactly one of String or filename for local keyset");
  if (!status.ok() || !local.has("JWKS") || base::decode_base64(local.text("JWKS")).ok()) return status;
  return refuse("JWKS must be valid base64 encoded string");
}

Status check_location(const Part& location) {
  Status status = check_one_of(location, {"Header", "QueryParam", "Cookie"},
                               "must set exactly one of: JWT location header, query param or cookie");
  if (!status.ok()) return status;
  for (const auto& [field, words] : {std::pair{"Header", "header"}, std::pair{"QueryParam", "query param"},
                                     std::pair{"Cookie", "cookie"}}) {
    const Part place = location.record(field);
    if (place && !place.has("Name"))
      return refuse("JWT location " + std::string(words) + " name must be specified");
  }
  return {};
}

}  // namespace

Status jwt_provider(ConfigEntry& entry) {
  constexpr std::int64_t kDefaultSkew = 30;  // seconds
  if (!entry.root().has("ClockSkewSeconds")) entry.edit().set("ClockSkewSeconds", kDefaultSkew);
  const Part root = entry.root();
  if (Status status = require_name(entry); !status.ok()) return status;
  if (Status status = check_meta(root); !status.ok()) return status;
  if (Status status = check_key_set(root.record("JSONWebKeySet")); !status.ok()) return status;
  Mistakes mistakes;
  for (const Part& location : root.records("Locations")) mistakes.add(check_location(location));
  if (Status status = mistakes.status(); !status.ok()) return status;
  const Part forwarding = root.record("Forwarding");
  if (forwarding && !forwarding.has("HeaderName"))
    return refuse("Header name required for forwarding config");
  return {};
}

}  // namespace discovery::model::checks
