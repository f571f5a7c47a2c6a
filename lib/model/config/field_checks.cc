#include "lib/model/config/field_checks.h"

#include <algorithm>
#include <set>

namespace discovery::model::checks {
namespace {

/// Of metadata;
/// https://developer.hashicorp.com/consul/docs/services/configuration/services-configuration-reference#meta
constexpr std::size_t kMaxMeta = 64;
constexpr std::size_t kMaxMetaKey = 128;
constexpr std::size_t kMaxMetaValue = 512;

constexpr std::string_view kAutoVersion = "TLS_AUTO";
constexpr std::string_view kNewestVersion = "TLSv1_3";

}  // namespace

void check_meta(const Labels& meta, Mistakes& mistakes) {
  if (meta.size() > kMaxMeta) mistakes.add("Meta exceeds maximum element count " + std::to_string(kMaxMeta));
  for (const auto& [key, value] : meta) {
    if (key.size() > kMaxMetaKey)
      mistakes.add("Meta key " + base::go_quote(key) + " exceeds maximum length " +
                   std::to_string(kMaxMetaKey));
    if (value.size() > kMaxMetaValue)
      mistakes.add("Meta value for key " + base::go_quote(key) + " exceeds maximum length " +
                   std::to_string(kMaxMetaValue));
  }
}

Status check_meta(const Part& entry) {
  Mistakes mistakes;
  check_meta(entry.labels("Meta"), mistakes);
  return mistakes.status();
}

Status require_name(const ConfigEntry& entry) {
  return entry.name.empty() ? invalid_argument("Name is required") : Status();
}

bool is_domain_name(std::string_view text) {
  constexpr std::size_t kMaxLabel = 63;
  constexpr std::size_t kMaxName = 253;
  if (text.ends_with('.') && text.size() > 1) text.remove_suffix(1);
  const std::vector<std::string_view> labels = base::split(text, '.');
  return text.size() <= kMaxName && std::all_of(labels.begin(), labels.end(), [](std::string_view label) {
           return !label.empty() && label.size() <= kMaxLabel;
         });
}

bool is_http_method(std::string_view text) {
  return is_one_of(text, {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "CONNECT", "OPTIONS", "TRACE"});
}

Status check_tls(const Part& part, std::string_view min_field, std::string_view max_field) {
  const std::string_view min = part.text(min_field);
  const std::string_view max = part.text(max_field);
  const auto is_numbered = [](std::string_view version) {
    return is_one_of(version, {"TLSv1_0", "TLSv1_1", "TLSv1_2", kNewestVersion});
  };
  for (const std::string_view version : {min, max}) {
    if (version.empty() || version == kAutoVersion || is_numbered(version)) continue;
    return invalid_argument("no matching TLS version found for " + std::string(version) +
                            ", please specify one of [TLS_AUTO, TLSv1_0, TLSv1_1, TLSv1_2, TLSv1_3]");
  }
  if (is_numbered(min) && is_numbered(max) && max < min) {
    return invalid_argument("configuring max version " + std::string(max) +
                            " less than the configured min version " + std::string(min) + " is invalid");
  }
  const std::vector<std::string_view> suites = part.texts("CipherSuites");
  if (suites.empty()) return {};
  if (min == kNewestVersion) {
    return invalid_argument(
        "configuring CipherSuites is only applicable to connections negotiated with TLS 1.2 or earlier, "
        "TLSMinVersion is set to " +
        std::string(min));
  }
  std::string unknown;
  for (const std::string_view suite : suites) {
    const bool elliptic =
        suite.starts_with("TLS_ECDHE_ECDSA_WITH_") || suite.starts_with("TLS_ECDHE_RSA_WITH_");
    const std::string_view cipher = suite.substr(std::min(suite.find("WITH_") + 5, suite.size()));
    const bool known = (elliptic || suite.starts_with("TLS_RSA_WITH_")) &&
                       (is_one_of(cipher, {"AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "AES_128_CBC_SHA",
                                           "AES_256_CBC_SHA"}) ||
                        (elliptic && cipher == "CHACHA20_POLY1305_SHA256"));
    if (!known) unknown.append(unknown.empty() ? "" : ",").append(suite);
  }
  if (unknown.empty()) return {};
  return invalid_argument("no matching Envoy TLS cipher suite found for " + unknown);
}

Status check_paths(const Part& http, const std::string& where, std::string_view separator) {
  for (const std::string_view field : {"PathExact", "PathPrefix"}) {
    const std::string_view path = http.text(field);
    if (path.empty() || path.starts_with('/')) continue;
    return invalid_argument(where + std::string(separator) + std::string(field) +
                            " doesn't start with '/': " + base::go_quote(path));
  }
  if (count_set(http, {"PathExact", "PathPrefix", "PathRegex"}) <= 1) return {};
  return invalid_argument(where + " should only contain at most one of PathExact, PathPrefix, or PathRegex");
}

Status check_headers(const Part& http, const std::string& where, std::string_view separator) {
  const std::vector<Part> headers = http.records("Header");
  for (std::size_t at = 0; at < headers.size(); ++at) {
    const std::string header = where + std::string(separator) + element("Header", at);
    if (!headers[at].has("Name")) return invalid_argument(header + " missing required Name field");
    // Only the headers of permissions have that field.
    const bool contains = headers[at].shape()->find("Contains") != nullptr && headers[at].has("Contains");
    if (count_set(headers[at], {"Present", "Exact", "Regex", "Prefix", "Suffix"}) != (contains ? 0 : 1)) {
      return invalid_argument(header +
                              " should only contain one of Present, Exact, Prefix, Suffix, or Regex");
    }
  }
  return {};
}

Status check_methods(const Part& http, const std::string& where, std::string_view separator) {
  std::set<std::string_view> found;
  for (const std::string_view method : http.texts("Methods")) {
    const std::string methods = where + std::string(separator) + "Methods contains ";
    if (!is_http_method(method))
      return invalid_argument(methods + "an invalid method " + base::go_quote(method));
    if (!found.insert(method).second)
      return invalid_argument(methods + base::go_quote(method) + " more than once");
  }
  return {};
}

}  // namespace discovery::model::checks
