#include "lib/frontend/envoy/rbac.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/frontend/envoy/jwt.h"
#include "lib/frontend/envoy/matchers.h"
#include "lib/frontend/envoy/permissions.h"
#include "lib/frontend/envoy/principals.h"
#include "lib/model/mesh/intention.h"

namespace discovery::envoy {
namespace {

/// Bounds the rules of one service, which grow quadratically if allow and deny permissions alternate.
constexpr std::size_t kMaxRuleBytes = std::size_t{4} << 20;

Json http_permission(const Part& http, bool denies) {
  Json rules;
  if (const PathCondition path = path_condition(http); !path.value.empty())
    rules.push({{"url_path", {{"path", string_matcher(path.kind, path.value)}}}});
  for (const Part& header : http.records("Header")) {
    // In Envoy a missing header fails even an inverted match, which would let a caller avoid a denial.
    const bool negates = denies && header.flag("Invert");
    const Json rule{{"header", named_matcher(header, !negates)}};
    rules.push(negates ? negated(rule) : rule);
  }
  if (const Json methods = method_matcher(http.texts("Methods")); !methods.absent())
    rules.push({{"header", methods}});
  return all_rules(rules);
}

/// The fields of an intention that it holds as JSON text.
class RequestConditions {
 public:
  RequestConditions(Context& context, const model::Intention& intention)
      : source_(read(context, "Permissions", intention.permissions, model::source_shape())),
        entry_(read(context, "JWT", intention.jwt, entry_shape())) {}

  std::vector<Part> permissions() const {
    return Part(model::source_shape(), &source_).records("Permissions");
  }
  Part jwt() const { return Part(entry_shape(), &entry_).record("JWT"); }
  bool empty() const { return permissions().empty() && jwt().records("Providers").empty(); }

 private:
  static const model::Shape& entry_shape() {
    return *model::find_config_kind(model::kServiceIntentions)->shape;
  }

  static hcl::Value read(Context& context, std::string_view field, const codec::Opaque& value,
                         const model::Shape& shape) {
    if (value.empty()) return {};
    const std::string text = concat({"{\"", field, "\":", value.json, "}"});
    Result<codec::Tree> tree = codec::parse_json(text);
    std::vector<std::string> unknown;
    Result<hcl::Value> content =
        tree ? model::read_content(tree->root(), shape, unknown, true) : tree.status();
    if (content && unknown.empty()) return *std::move(content);
    context.fail("an intention cannot be enforced: " +
                 (content ? "unknown field " + unknown.front() : content.status().message()));
    return {};
  }

  const hcl::Value source_, entry_;
};

class RuleBuilder {
 public:
  /// Without `jwt`, the rules are for connections.
  RuleBuilder(Context& context, JwtVerifier* jwt)
      : context_(context), jwt_(jwt), default_allow_(context.config.default_allow) {}

  Json build(std::string_view service) {
    const proxycfg::Identity& identity = context_.identity(service);
    const Principals principals(context_, identity.peers, jwt_ != nullptr);
    (default_allow_ ? layer4_ : excluded_) = principals.ambiguous();
    std::map<std::string_view, Sources> by_peer;
    model::Intentions ranked = identity.intentions;
    std::stable_sort(ranked.begin(), ranked.end(),
                     [](const auto& a, const auto& b) { return outranks(*a, *b); });
    for (const model::IntentionPtr& intention : ranked) {
      Sources& earlier = by_peer[intention->source_peer];
      // A wildcard hides all intentions of lower precedence with the same peer.
      if (earlier.names.contains("*") || !earlier.names.insert(base::to_lower(intention->source)).second)
        continue;
      const Json source = principals.source(intention->source_peer, intention->source);
      if (source.absent()) continue;
      add(*intention, intention->source == "*" ? principal_except(source, earlier.principals) : source);
      earlier.principals.push(source);
    }
    // A peer must not escape its intentions because its trust bundle or the gateway's header is missing.
    if (default_allow_ && by_peer.size() > by_peer.count("")) layer4_.push(principals.unattributed());
    if (!layer4_.absent()) add_policy("consul-intentions-layer4", Json::list({always()}), layer4_);
    return {{"action", default_allow_ ? "DENY" : "ALLOW"}, {"policies", policies_}};
  }

 private:
  struct Sources {
    std::set<std::string> names;  ///< in lower case
    Json principals;
  };

  void add_policy(const std::string& name, const Json& permissions, Json principals) {
    if (!excluded_.absent())
      principals = Json::list({principal_except(any_principal(principals), excluded_)});
    policies_.set(name, {{"permissions", permissions}, {"principals", principals}});
  }

  void add(const model::Intention& intention, const Json& source) {
    const std::string label = concat({"the intention from ", base::go_quote(intention.source), " to ",
                                      base::go_quote(intention.destination)});
    bool allow = intention.action == model::kAllow;
    std::optional<Json> rules;
    const bool ok = context_.attempt(label, [&] {
      const RequestConditions conditions(context_, intention);
      if (conditions.empty() || (!allow && conditions.permissions().empty())) return;
      allow = false;
      if (jwt_ == nullptr)
        return context_.warn(label + " needs an HTTP listener, so it denies all connections");
      rules = layer7_rules(conditions);
    });
    // Policies list the exceptions from the default, so this one denies the source.
    const Json denial = Json::list({default_allow_ ? always() : negated(always())});
    if (rules) {
      const PartName part(label, intention.source_peer + intention.permissions.json + intention.jwt.json);
      rules = jwt_->depending(switchable(part, *rules, denial), denial);
    }
    if (!ok || !rules) {
      if ((ok && allow) != default_allow_) layer4_.push(source);
    } else if (!rules->absent()) {
      add_policy("consul-intentions-layer7-" + std::to_string(layer7_count_++), *rules, Json::list({source}));
    }
  }

  Json layer7_rules(const RequestConditions& conditions) {
    const std::vector<Part> permissions = conditions.permissions();
    for (const Part& permission : permissions) context_.check(permission);
    Json rules = exceptions(permissions);
    if (const Json token = jwt_->require(conditions.jwt()); !token.absent()) {
      if (default_allow_) {
        rules.push(negated(token));
      } else {
        rules = Json::list({permissions.empty() ? token : all_rules(Json::list({token, any_rule(rules)}))});
      }
    }
    return fits(rules) ? rules : Json();
  }

  /// The first permission whose HTTP conditions match decides. If its JWT requirement is not met, an allow
  /// permission denies, and a deny permission leaves the request to the default.
  Json exceptions(const std::vector<Part>& permissions) {
    Json rules, earlier;
    for (const Part& permission : permissions) {
      const bool allow = permission.text("Action") == model::kAllow;
      const bool differs = allow != default_allow_;
      const Json match = http_permission(permission.record("HTTP"), !allow);
      bool providers_exist = true;
      Json token = jwt_->require(permission.record("JWT"), &providers_exist);
      if (!allow && !providers_exist)
        token = {};  // the denial must not depend on a token that cannot be read
      if (differs || (allow && !token.absent())) {
        rules.push(all_rules(Json::list(
            {match, differs ? token : negated(token), when(!earlier.absent(), negated(any_rule(earlier)))})));
      }
      if (!differs || !token.absent()) earlier.push(match);
      if (!fits(rules)) break;
    }
    return rules;
  }

  bool fits(const Json& rules) {
    if (policies_.text().size() + rules.text().size() > kMaxRuleBytes)
      context_.fail("the Permissions of the intentions need more than 4 MiB of RBAC rules");
    return context_.failure.ok();
  }

  Context& context_;
  JwtVerifier* const jwt_;
  const bool default_allow_;
  Json policies_, layer4_;
  Json excluded_;  ///< principals that no policy may match
  int layer7_count_ = 0;
};

}  // namespace

Json connection_authorization(Context& context, std::string_view service) {
  return extension(
      "envoy.filters.network.rbac", "filters.network.rbac.v3.RBAC",
      {{"stat_prefix", "connect_authz"}, {"rules", RuleBuilder(context, nullptr).build(service)}});
}

Json deny_connections() {
  return extension("envoy.filters.network.rbac", "filters.network.rbac.v3.RBAC",
                   {{"stat_prefix", "connect_authz"}, {"rules", {{"action", "ALLOW"}}}});
}

Json request_authorization(Context& context, std::string_view service) {
  JwtVerifier jwt(context);
  const Json rules = RuleBuilder(context, &jwt).build(service);
  return Json::list(
      {jwt.filter(), extension(kHttpRbacFilter, "filters.http.rbac.v3.RBAC", {{"rules", rules}})});
}

}  // namespace discovery::envoy
