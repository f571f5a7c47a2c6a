#include "lib/cluster/auth/methods.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <set>
#include <span>
#include <utility>

#include <absl/strings/str_replace.h>

#include "lib/cluster/auth/template_binding.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/filter/filter.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/foundation/hcl/interpolation.h"
#include "lib/net/tls/certificate.h"
#include "lib/net/tls/signature.h"

namespace discovery::auth {
namespace {

/// The form of base64 that is safe in URLs, without padding (RFC 4648, section 5).
Result<std::string> decode_base64url(std::string_view text) {
  std::string standard(text);
  for (char& letter : standard) {
    if (letter == '+' || letter == '/' || letter == '=') letter = '!';
    if (letter == '-') letter = '+';
    if (letter == '_') letter = '/';
  }
  if (standard.size() % 4 == 1)
    return invalid_argument("illegal base64 data at input byte " + std::to_string(standard.size() - 1));
  standard.append((4 - standard.size() % 4) % 4, '=');
  return base::decode_base64(standard);
}

/// A moment, in seconds; 0 if it is not said.
std::int64_t seconds_in(const hcl::Value& claims, std::string_view name) {
  const hcl::Value* value = claims.find(name);
  if (value == nullptr) return 0;
  if (const std::int64_t* whole = value->as_int()) return *whole;
  constexpr double kFarAway = 1e15;
  const double* real = value->as_double();
  return real != nullptr && std::abs(*real) < kFarAway ? static_cast<std::int64_t>(*real) : 0;
}

std::int64_t leeway(Duration wanted, std::int64_t otherwise) {
  if (wanted < Duration::zero()) return 0;
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(wanted).count();
  return seconds == 0 ? otherwise : seconds;
}

/// One text, or several.
std::vector<std::string> texts_in(const hcl::Value& claims, std::string_view name) {
  const hcl::Value* value = claims.find(name);
  if (value == nullptr) return {};
  if (const std::string* text = value->as_string()) return {*text};
  std::vector<std::string> texts;
  if (const hcl::Value::List* list = value->as_list()) {
    for (const hcl::Value& element : *list) {
      if (const std::string* text = element.as_string()) texts.push_back(*text);
    }
  }
  return texts;
}

Status wrong_claims(std::string_view why) {
  return invalid_argument("error validating claims: " + std::string(why));
}

Status check_audiences(const std::vector<std::string>& bound, const std::vector<std::string>& named) {
  if (bound.empty()) {
    return named.empty() ? Status() : wrong_claims("audience claim found in JWT but no audiences are bound");
  }
  const bool met = std::any_of(named.begin(), named.end(), [&](const std::string& name) {
    return std::find(bound.begin(), bound.end(), name) != bound.end();
  });
  return met ? Status() : wrong_claims("aud claim does not match any bound audience");
}

/// Follows one reference token of a JSON pointer.
const hcl::Value* follow_pointer(const hcl::Value& value, std::string_view token) {
  const hcl::Value::List* list = value.as_list();
  if (list == nullptr) return value.find(absl::StrReplaceAll(std::string(token), {{"~1", "/"}, {"~0", "~"}}));
  std::size_t index = 0;
  const auto [end, error] = std::from_chars(token.data(), token.data() + token.size(), index);
  const bool valid = error == std::errc() && end == token.data() + token.size() && index < list->size();
  return valid ? &(*list)[index] : nullptr;
}

}  // namespace

Result<Jwt> parse_jwt(std::string_view text) {
  if (text.size() > kMaxToken) return invalid_argument("the token is too long");
  const std::vector<std::string_view> parts = base::split(text, '.');
  if (parts.size() != 3) return invalid_argument("square/go-jose: compact JWS format must have three parts");
  std::vector<std::string> decoded;
  for (const std::string_view part : parts) {
    Result<std::string> bytes = decode_base64url(part);
    if (!bytes.ok()) return bytes.status();
    decoded.push_back(*std::move(bytes));
  }
  const Result<hcl::Value> header = hcl::parse_json(decoded[0]);
  Result<hcl::Value> claims = hcl::parse_json(decoded[1]);
  if (!header.ok()) return header.status();
  if (!claims.ok()) return claims.status();
  if (claims->as_object() == nullptr) return invalid_argument("the token has no claims");
  const auto text_of = [&](std::string_view name) {
    const hcl::Value* value = header->find(name);
    const std::string* found = value == nullptr ? nullptr : value->as_string();
    return found == nullptr ? std::string() : *found;
  };
  return Jwt{text_of("alg"), text_of("kid"), std::string(parts[0]).append(".").append(parts[1]),
             std::move(decoded[2]), *std::move(claims)};
}

Status check_claims(const hcl::Value& claims, const ClaimRules& rules, std::chrono::seconds now) {
  constexpr std::int64_t kDefaultLeeway = 150;
  constexpr std::int64_t kDefaultSkew = 60;
  const std::string invalid = "square/go-jose/jwt: validation failed, ";
  const std::int64_t issued = seconds_in(claims, "iat");
  std::int64_t expires = seconds_in(claims, "exp");
  std::int64_t begins = seconds_in(claims, "nbf");
  if (issued == 0 && expires == 0 && begins == 0)
    return invalid_argument("no issue time, notbefore, or expiration time encoded in token");
  if (expires == 0) expires = std::max(issued, begins) + leeway(rules.expiration_leeway, kDefaultLeeway);
  if (begins == 0) begins = issued != 0 ? issued : expires - leeway(rules.not_before_leeway, kDefaultLeeway);
  const std::vector<std::string> issuers = texts_in(claims, "iss");
  if (!rules.issuer.empty() && (issuers.size() != 1 || issuers.front() != rules.issuer))
    return wrong_claims(invalid + "invalid issuer claim (iss)");
  const std::int64_t skew = leeway(rules.clock_skew_leeway, kDefaultSkew);
  if (now.count() + skew < begins) return wrong_claims(invalid + "token not valid yet (nbf)");
  if (now.count() - skew > expires) return wrong_claims(invalid + "token is expired (exp)");
  if (now.count() + skew < issued)
    return wrong_claims("square/go-jose/jwt: validation field, token issued in the future (iat)");
  return check_audiences(rules.audiences, texts_in(claims, "aud"));
}

Status check_oidc_claims(const hcl::Value& claims, const JwtConfig& config, std::chrono::seconds now) {
  constexpr std::int64_t kNotBeforeSkew = 60;
  std::string issuer;
  if (const hcl::Value* named = claims.find("iss")) to_text(*named, issuer);
  if (issuer == "accounts.google.com") issuer.insert(0, "https://");  // Google may omit the scheme
  if (issuer != config.discovery_url)
    return wrong_claims("invalid issuer claim (iss): expected " + base::go_quote(config.discovery_url) +
                        " got " + base::go_quote(issuer));
  const std::int64_t expires = seconds_in(claims, "exp");
  if (expires == 0) return wrong_claims("token has no expiration time (exp)");
  if (expires <= now.count()) return wrong_claims("token is expired (exp)");
  if (now.count() + kNotBeforeSkew < seconds_in(claims, "nbf"))
    return wrong_claims("token not valid yet (nbf)");
  const std::vector<std::string> audiences = texts_in(claims, "aud");
  if (!config.client_id.empty()) {
    Status for_client = check_audiences({config.client_id}, audiences);
    if (!for_client.ok() || config.rules.audiences.empty()) return for_client;
  }
  return check_audiences(config.rules.audiences, audiences);
}

const hcl::Value* find_claim(const hcl::Value& claims, std::string_view name) {
  if (!name.starts_with('/')) return claims.find(name);
  const hcl::Value* value = &claims;
  for (const std::string_view part : base::split(name.substr(1), '/')) {
    if (value != nullptr) value = follow_pointer(*value, part);
  }
  return value;
}

bool to_text(const hcl::Value& value, std::string& text) {
  if (const std::string* found = value.as_string()) {
    text = *found;
  } else if (const bool* truth = value.as_bool()) {
    text = *truth ? "true" : "false";
  } else if (const std::int64_t* whole = value.as_int()) {
    text = std::to_string(*whole);
  } else if (const double* real = value.as_double(); real != nullptr && std::abs(*real) < 1e18) {
    text = std::to_string(static_cast<std::int64_t>(*real));
  } else {
    return false;
  }
  return true;
}

// --- method config -----------------------------------------------------------------------------------------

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

// --- methods -----------------------------------------------------------------------------------------------

namespace {

constexpr std::size_t kLongestRoleName = 256;

/// Whoever a method lets in, as far as it is known beforehand: so all names are there.
Proven nobody(const model::AuthMethod& method) {
  Proven who;
  const Result<JwtConfig> config = read_jwt_config(method);
  if (method.type == kKubernetes || !config.ok()) return who;
  for (const auto& [claim, name] : config->claim_mappings) who.values[name];
  for (const auto& [claim, name] : config->list_claim_mappings) who.lists[name];
  return who;
}

/// What templates may name, in lower case as names have to be.
std::vector<std::pair<std::string, std::string>> variables_of(const Proven& who, bool is_account) {
  std::vector<std::pair<std::string, std::string>> variables;
  for (const auto& [name, value] : who.values) variables.emplace_back("value." + name, base::to_lower(value));
  for (const std::string& name : who.absent_values) variables.emplace_back("value." + name, "");
  if (is_account) {
    variables.emplace_back("serviceaccount.namespace", base::to_lower(who.account.name_space));
    variables.emplace_back("serviceaccount.name", base::to_lower(who.account.name));
    variables.emplace_back("serviceaccount.uid", base::to_lower(who.account.uid));
  }
  return variables;
}

Result<std::string> fill_in(const std::string& text,
                            const std::vector<std::pair<std::string, std::string>>& variables) {
  Result<hcl::Interpolation> parsed = hcl::Interpolation::parse(text);
  if (!parsed.ok()) return parsed.status();
  const std::vector<std::pair<std::string_view, std::string_view>> views(variables.begin(), variables.end());
  return parsed->evaluate({.variables = views});
}

bool is_bind_name(std::string_view type, std::string_view name) {
  if (type == model::kBindsPolicy) return model::check_policy_name(name).ok();
  return type == kBindsRole ? model::is_acl_name(name, kLongestRoleName) : model::is_identity_name(name);
}

/// A selector that cannot be read fits nobody.
bool selects(const std::string& selector, const Proven& who) {
  if (selector.empty()) return true;
  const Result<filter::Filter> filter = filter::Filter::compile(selector, filter::schema_of<Proven>());
  if (!filter.ok()) return false;
  const Result<bool> fits = filter->matches(who);
  return fits.ok() && *fits;
}

template <class Map>
Status check_targets(const Map& mappings, std::string_view what) {
  std::set<std::string> targets;
  for (const auto& [claim, name] : mappings) {
    if (!targets.insert(name).second)
      return invalid_argument(std::string(what) + " contains multiple mappings for key " +
                              base::go_quote(name));
  }
  return {};
}

Status check_jwt(const model::AuthMethod& method) {
  const Result<JwtConfig> config = read_jwt_config(method);
  if (!config.ok()) return config.status();
  if (method.type == model::kOidc) {
    const std::pair<std::string, bool> lacks[] = {{"OIDCDiscoveryURL", config->discovery_url.empty()},
                                                  {"OIDCClientID", config->client_id.empty()},
                                                  {"OIDCClientSecret", config->client_secret.empty()},
                                                  {"AllowedRedirectURIs", config->redirect_uris.empty()}};
    for (const auto& [name, missing] : lacks) {
      if (missing) return invalid_argument("'" + name + "' must be set for type \"oidc\"");
    }
  }
  const int sources = static_cast<int>(!config->discovery_url.empty()) +
                      static_cast<int>(!config->keys.empty()) + static_cast<int>(!config->jwks_url.empty());
  if (sources != 1) {
    return invalid_argument(
        "exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set for type "
        "\"jwt\"");
  }
  if (config->jwks_url.empty() && !config->jwks_ca.empty())
    return invalid_argument("'JWKSCACert' should not be set unless 'JWKSURL' is set");
  for (std::size_t at = 0; at < config->keys.size(); ++at) {
    if (const auto key = tls::read_public_key(config->keys[at]); !key.ok()) {
      return invalid_argument("error parsing public key JWTValidationPubKeys[" + std::to_string(at) +
                              "]: " + std::string(key.status().message()));
    }
  }
  if (config->discovery_url.empty() && !config->discovery_ca.empty())
    return invalid_argument("'OIDCDiscoveryCACert' should not be set unless 'OIDCDiscoveryURL' is set");
  for (const std::string& algorithm : config->algorithms) {
    constexpr std::string_view kKnown[] = {"RS256", "RS384", "RS512", "ES256", "ES384",
                                           "ES512", "PS256", "PS384", "PS512"};
    if (std::find(std::begin(kKnown), std::end(kKnown), algorithm) == std::end(kKnown))
      return invalid_argument("Invalid supported algorithm: " + algorithm);
  }
  if (Status status = check_targets(config->claim_mappings, "ClaimMappings"); !status.ok()) return status;
  return check_targets(config->list_claim_mappings, "ListClaimMappings");
}

Status check_kubernetes(const model::AuthMethod& method) {
  const Result<KubernetesConfig> config = read_kubernetes_config(method);
  if (!config.ok()) return config.status();
  if (config->host.empty()) return invalid_argument("Config.Host is required");
  if (config->ca.empty()) return invalid_argument("Config.CACert is required");
  if (const auto ca = tls::inspect_certificate(config->ca); !ca.ok())
    return invalid_argument(
        "error parsing kubernetes ca cert: data does not contain any valid RSA or ECDSA certificates");
  if (config->token.empty()) return invalid_argument("Config.ServiceAccountJWT is required");
  if (const auto token = parse_jwt(config->token); !token.ok()) {
    return invalid_argument("Config.ServiceAccountJWT is not a valid JWT: " +
                            std::string(token.status().message()));
  }
  return {};
}

}  // namespace

bool is_method_type(std::string_view type) {
  return type == kJwt || type == model::kOidc || type == kKubernetes;
}

Status check_method(const model::AuthMethod& method) {
  return method.type == kKubernetes ? check_kubernetes(method) : check_jwt(method);
}

Status check_rule(const model::BindingRule& rule, const model::AuthMethod& method) {
  const std::string prefix = "Invalid Binding Rule: ";
  if (!rule.selector.empty()) {
    const auto filter = filter::Filter::compile(rule.selector, filter::schema_of<Proven>());
    if (!filter.ok()) {
      std::string_view why = filter.status().message();
      if (why.starts_with(filter::kCompileError)) why.remove_prefix(filter::kCompileError.size());
      return invalid_argument("invalid Binding Rule: Selector is invalid: " + std::string(why));
    }
  }
  if (rule.bind_type.empty()) return invalid_argument(prefix + "no BindType is set");
  if (rule.bind_name.empty()) return invalid_argument(prefix + "no BindName is set");
  if (rule.bind_type != kBindsService && rule.bind_type != kBindsNode && rule.bind_type != kBindsRole &&
      rule.bind_type != model::kBindsPolicy && rule.bind_type != model::kBindsTemplate)
    return invalid_argument(prefix + "unknown BindType " + base::go_quote(rule.bind_type));
  auto variables = variables_of(nobody(method), method.type == kKubernetes);
  for (auto& [name, value] : variables) value = "fake";
  if (rule.bind_type == model::kBindsTemplate) {
    model::AclToken trial;
    const Status status = bind_template(rule, variables, trial);
    return status.ok() ? status : invalid_argument(prefix + status.message());
  }
  const Result<std::string> name = fill_in(rule.bind_name, variables);
  if (!name.ok())
    return invalid_argument(prefix + "invalid BindName: " + std::string(name.status().message()));
  return is_bind_name(rule.bind_type, *name) ? Status() : invalid_argument(prefix + "invalid BindName");
}

Status bind(const std::vector<model::BindingRulePtr>& rules, const Proven& who, std::string_view datacenter,
            const std::function<std::string(const std::string& role)>& find_role, model::AclToken& token) {
  const auto variables = variables_of(who, !who.account.name.empty());
  for (const model::BindingRulePtr& rule : rules) {
    if (!selects(rule->selector, who)) continue;
    if (rule->bind_type == model::kBindsTemplate) {
      if (Status status = bind_template(*rule, variables, token); !status.ok()) return status;
      continue;
    }
    const std::string target = base::go_quote(rule->bind_type) + " bind name for bind target";
    const Result<std::string> name = fill_in(rule->bind_name, variables);
    if (!name.ok())
      return invalid_argument("cannot compute " + target + ": " + std::string(name.status().message()));
    if (!is_bind_name(rule->bind_type, *name))
      return invalid_argument("computed " + target + " is invalid: " + base::go_quote(*name));
    if (rule->bind_type == kBindsService) {
      token.service_identities.push_back({*name, {}});
    } else if (rule->bind_type == kBindsNode) {
      token.node_identities.push_back({*name, std::string(datacenter)});
    } else if (rule->bind_type == model::kBindsPolicy) {
      token.policies.push_back({"", *name});
    } else if (rule->bind_type != kBindsRole) {  // from the snapshot of a later release
      return invalid_argument("unknown BindType " + base::go_quote(rule->bind_type));
    } else if (std::string role = find_role(*name); !role.empty()) {
      token.roles.push_back({std::move(role), ""});
    }
  }
  return {};
}

bool holds(const std::string& assertion, const std::string& node, const Proven& who) {
  // The name becomes part of an expression.
  const std::string name = base::to_lower(node);
  if (name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) return false;
  const auto selector = fill_in(assertion, {{"node", name}, {"segment", ""}, {"partition", "default"}});
  return selector.ok() && !selector->empty() && selects(*selector, who);
}

}  // namespace discovery::auth
