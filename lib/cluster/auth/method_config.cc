#include "lib/cluster/auth/method_config.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <set>
#include <span>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/hcl/hcl.h"

namespace discovery::auth {
namespace {

/// Reads the members of a configuration as Consul does: numbers for texts, and texts for numbers, are fine.
class ConfigReader {
 public:
  explicit ConfigReader(const codec::Opaque& config) {
    Result<hcl::Value> parsed = hcl::parse_json(config.json.empty() ? "{}" : config.json);
    if (parsed.ok()) config_ = *std::move(parsed);
  }

  void read(std::string_view name, std::string& out) {
    if (const hcl::Value* value = take(name); value != nullptr && !to_text(*value, out))
      errors_.push_back(quoted(name) + " expected type 'string'");
  }
  void read(std::string_view name, std::vector<std::string>& out) {
    const hcl::Value* value = take(name);
    if (value == nullptr) return;
    if (const hcl::Value::List* list = value->as_list()) {
      for (const hcl::Value& element : *list) to_text(element, out.emplace_back());
    } else {
      to_text(*value, out.emplace_back());
    }
  }
  void read(std::string_view name, std::map<std::string, std::string>& out) {
    const hcl::Value* value = take(name);
    if (value == nullptr) return;
    const hcl::Value::Object* members = value->as_object();
    if (members == nullptr) {
      errors_.push_back(quoted(name) + " expected a map");
      return;
    }
    for (const auto& [key, mapped] : *members) to_text(mapped, out[key]);
  }
  void read(std::string_view name, Duration& out) {
    const hcl::Value* value = take(name);
    std::string text;
    if (value == nullptr || !to_text(*value, text)) return;
    std::int64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || end != text.data() + text.size()) {
      errors_.push_back("cannot parse '" + std::string(name) + "' as int: strconv.ParseInt: parsing " +
                        base::go_quote(text) + ": invalid syntax");
    }
    out = Duration(number);
  }

  /// What was wrong with it, in Consul's words.
  Status finish() {
    std::string unknown;
    if (const hcl::Value::Object* members = config_.as_object()) {
      std::set<std::string> names;
      for (const auto& [name, value] : *members) {
        if (known_.count(base::to_lower(name)) == 0) names.insert(name);
      }
      for (const std::string& name : names) unknown += (unknown.empty() ? "" : ", ") + name;
    }
    if (!unknown.empty()) errors_.push_back("'' has invalid keys: " + unknown);
    if (errors_.empty()) return {};
    std::sort(errors_.begin(), errors_.end());
    std::string text = "error decoding config: " + std::to_string(errors_.size()) + " error(s) decoding:\n";
    for (const std::string& error : errors_) text += "\n* " + error;
    return invalid_argument(std::move(text));
  }

 private:
  static std::string quoted(std::string_view name) { return "'" + std::string(name) + "'"; }

  /// Names are compared without regard to case.
  const hcl::Value* take(std::string_view name) {
    known_.insert(base::to_lower(name));
    const hcl::Value::Object* members = config_.as_object();
    if (members == nullptr) return nullptr;
    for (const auto& [key, value] : *members) {
      if (base::equal_ignoring_case(key, name) && !value.is_null()) return &value;
    }
    return nullptr;
  }

  hcl::Value config_{hcl::Value::Object()};
  std::set<std::string> known_;
  std::vector<std::string> errors_;
};

}  // namespace

Result<JwtConfig> read_jwt_config(const model::AuthMethod& method) {
  JwtConfig config;
  ConfigReader reader(method.config);
  reader.read("JWTSupportedAlgs", config.algorithms);
  reader.read("BoundAudiences", config.rules.audiences);
  reader.read("ClaimMappings", config.claim_mappings);
  reader.read("ListClaimMappings", config.list_claim_mappings);
  reader.read("OIDCDiscoveryURL", config.discovery_url);
  reader.read("OIDCDiscoveryCACert", config.discovery_ca);
  if (method.type == model::kOidc) {
    std::string unused;
    reader.read("OIDCClientID", config.client_id);
    reader.read("OIDCClientSecret", config.client_secret);
    reader.read("OIDCScopes", config.scopes);
    reader.read("OIDCACRValues", config.acr_values);
    reader.read("AllowedRedirectURIs", config.redirect_uris);
    reader.read("VerboseOIDCLogging", unused);  // claims are never logged
  }
  reader.read("JWKSURL", config.jwks_url);
  reader.read("JWKSCACert", config.jwks_ca);
  reader.read("JWTValidationPubKeys", config.keys);
  reader.read("BoundIssuer", config.rules.issuer);
  reader.read("ExpirationLeeway", config.rules.expiration_leeway);
  reader.read("NotBeforeLeeway", config.rules.not_before_leeway);
  reader.read("ClockSkewLeeway", config.rules.clock_skew_leeway);
  if (Status status = reader.finish(); !status.ok()) return status;
  return config;
}

Result<Proven> take_claims(const hcl::Value& claims, const JwtConfig& config) {
  Proven who;
  for (const auto& [claim, name] : config.claim_mappings) {
    const hcl::Value* found = find_claim(claims, claim);
    if (found == nullptr || found->is_null()) {
      who.absent_values.push_back(name);
      continue;
    }
    if (!to_text(*found, who.values[name]))
      return invalid_argument("error converting claim '" + claim + "' to string from unknown type " +
                              (found->as_list() != nullptr ? "[]interface {}" : "map[string]interface {}"));
  }
  for (const auto& [claim, name] : config.list_claim_mappings) {
    const hcl::Value* found = find_claim(claims, claim);
    if (found == nullptr || found->is_null()) continue;
    std::vector<std::string>& values = who.lists[name];
    const hcl::Value::List* list = found->as_list();
    for (const hcl::Value& element : list != nullptr ? std::span(*list) : std::span(found, 1)) {
      std::string text;
      if (!to_text(element, text))
        return invalid_argument(base::go_quote(claim) + " list claim could not be converted to string list");
      if (!text.empty()) values.push_back(std::move(text));
    }
  }
  const hcl::Value* subject = claims.find("sub");
  if (subject != nullptr && to_text(*subject, who.subject) && !who.subject.empty()) return who;
  for (const auto& [name, value] : who.values)
    who.subject.append(who.subject.empty() ? "" : ",").append(name).append("=").append(value);
  return who;
}

Result<KubernetesConfig> read_kubernetes_config(const model::AuthMethod& method) {
  KubernetesConfig config;
  ConfigReader reader(method.config);
  reader.read("Host", config.host);
  reader.read("CACert", config.ca);
  reader.read("ServiceAccountJWT", config.token);
  if (Status status = reader.finish(); !status.ok()) return status;
  return config;
}

}  // namespace discovery::auth
