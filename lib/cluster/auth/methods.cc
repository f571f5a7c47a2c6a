#include "lib/cluster/auth/methods.h"

#include <algorithm>
#include <set>
#include <utility>

#include "lib/cluster/auth/template_binding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/filter/filter.h"
#include "lib/foundation/filter/schema.h"
#include "lib/foundation/hcl/interpolation.h"
#include "lib/net/tls/certificate.h"
#include "lib/net/tls/signature.h"

namespace discovery::auth {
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
