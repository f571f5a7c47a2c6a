#include "lib/frontend/envoy/http_routes.h"

#include <algorithm>
#include <set>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/deflate/crc32.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/gateways.h"
#include "lib/frontend/envoy/matchers.h"
#include "lib/frontend/envoy/permissions.h"
#include "lib/frontend/envoy/rbac.h"
#include "lib/frontend/envoy/upstreams.h"

namespace discovery::envoy {
namespace {

std::set<std::string> route_hosts(const Part& listener, const Part& route) {
  const std::string own = listener.has("Hostname") ? base::to_lower(listener.text("Hostname")) : "*";
  const std::vector<std::string_view> wanted = route.texts("Hostnames");
  if (wanted.empty()) return {own};
  const std::string suffix = own.substr(1);  // with its dot
  std::set<std::string> hosts;
  for (const std::string_view name : wanted) {
    std::string host = base::to_lower(name);
    if (own.starts_with('*') ? host.ends_with(suffix) : host == own) hosts.insert(std::move(host));
  }
  return hosts;
}

std::string host_checksum(std::string_view host) {
  std::string digits;
  for (std::uint32_t rest = base::crc32(host); rest != 0; rest /= 16)
    digits.insert(0, 1, "0123456789abcdef"[rest % 16]);
  return digits;
}

/// `without_patterns` leaves out the conditions with regular expressions. A `prefix` replaces the path.
Json rule_match(const Part& match, bool without_patterns = false, std::string_view prefix = {}) {
  const auto is_kept = [&](const Part& condition) {
    return !without_patterns || condition.text("Match") != "regex";
  };
  const auto conditions = [&](std::string_view field) {
    Json list;
    for (const Part& one : match.records(field)) {
      if (is_kept(one)) list.push(named_matcher(one.text("Name"), one.text("Match"), one.text("Value")));
    }
    return list;
  };
  const Part path = is_kept(match.record("Path")) ? match.record("Path") : Part();
  return route_match({path.text("Match"), prefix.empty() ? path.text("Value") : prefix})
      .set("headers", conditions("Headers").push(method_matcher({match.text("Method")})))
      .set("query_parameters", conditions("Query"));
}

/// The filters of a rule's only service replace those of the rule.
Part rule_filter(const Part& rule, std::string_view name) {
  const std::vector<Part> services = rule.records("Services");
  const bool replaced = services.size() == 1 && services.front().record("Filters").has(name);
  return (replaced ? services.front() : rule).record("Filters").record(name);
}

/// Whether a rule authorizes its requests, so that they must not fall through to another one.
bool is_guarded(const Part& rule) {
  std::vector<Part> owners = rule.records("Services");
  owners.push_back(rule);
  return std::any_of(owners.begin(), owners.end(), [](const Part& owner) {
    const Part filters = owner.record("Filters");
    return filters.has("JWT") || filters.has("ExtAuthz") || filters.has("ExtProc");
  });
}

/// Of a rule or one of its services.
HeaderChanges filter_headers(const Part& owner) {
  return {owner.record("Filters").records("Headers"), owner.record("ResponseFilters").records("Headers")};
}

void check_filters(Context& context, const Part& filters, bool one_of_several, const std::string& where) {
  context.check(filters);
  if (!one_of_several) return;
  if (filters.has("JWT")) context.fail("JWT must be set on the rule when the rule has several services");
  for (const char* name : {"URLRewrite", "RetryFilter", "TimeoutFilter"}) {
    if (filters.has(name))
      context.warn(concat({where, name, " is not applied to one of several services; set it on the rule"}));
  }
}

}  // namespace

HttpRouteTable::HttpRouteTable(Context& context)
    : context_(context), upstreams_(upstreams_by_service(context)), jwt_(context) {}

void HttpRouteTable::add(const Part& listener, const Part& route) {
  const std::string label = "http-route " + base::go_quote(route.text("Name"));
  std::vector<Rule> rules;
  for (const Part& rule : route.records("Rules")) add_rule(rules, listener, rule, label);
  const std::set<std::string> names = route_hosts(listener, route);
  if (names.empty())
    context_.warn(concat(
        {label, " has no host name that listener ", base::go_quote(listener.text("Name")), " serves"}));
  for (const std::string& name : names) {
    Host& host = hosts_[name];
    host.name = concat({context_.config.name(), "-", listener.text("Name"), "-", host_checksum(name)});
    host.rules.insert(host.rules.end(), rules.begin(), rules.end());
  }
}

void HttpRouteTable::add_rule(std::vector<Rule>& rules, const Part& listener, const Part& rule,
                              const std::string& name) {
  const std::string label = "a rule of " + name;
  Json fields;
  if (!context_.attempt(label, [&] { fields = rule_fields(listener, rule, name + ": "); })) fields = {};
  if (fields.absent()) fields.set("direct_response", {{"status", 503}});
  std::vector<Part> matches = rule.records("Matches");
  if (matches.empty()) matches.emplace_back();
  for (const Part& match : matches) {
    const Part path = match.record("Path");
    const auto add = [&](const Json& route) {
      rules.push_back({{std::max<std::size_t>(path.text("Value").size(), 1), match.records("Headers").size(),
                        match.records("Query").size(), path.text("Match") == "exact", match.has("Method")},
                       route});
    };
    const Json unmatched = when(is_guarded(rule), closed_route(rule_match(match, true)));
    if (!context_.attempt(label, [&] { context_.check(match); })) {
      add(unmatched);
      continue;
    }
    const std::string longer = slashed_prefix(path.text("Match") == "prefix" ? path.text("Value") : "",
                                              rule_filter(rule, "URLRewrite").text("Path"));
    if (!longer.empty()) add(switchable_route(label, rule_match(match, false, longer), fields, unmatched));
    add(switchable_route(label, rule_match(match), fields, unmatched));
  }
}

/// Absent if the rule leads nowhere.
Json HttpRouteTable::rule_fields(const Part& listener, const Part& rule, const std::string& where) {
  const std::vector<Part> services = rule.records("Services");
  check_filters(context_, rule.record("Filters"), false, where);
  context_.check(rule.record("ResponseFilters"));
  for (const Part& service : services) {
    check_filters(context_, service.record("Filters"), services.size() > 1, where);
    context_.check(service.record("ResponseFilters"));
  }
  const Part only = services.size() == 1 ? services.front() : Part();
  const auto filter = [&](std::string_view name) { return rule_filter(rule, name); };
  Json route = action(services);
  if (route.absent()) return {};
  route.set("prefix_rewrite", if_set(filter("URLRewrite").text("Path")));
  route.set("retry_policy", retry_policy(filter("RetryFilter")));
  route.set("timeout", if_set(filter("TimeoutFilter").duration("RequestTimeout")));
  route.set("idle_timeout", if_set(filter("TimeoutFilter").duration("IdleTimeout")));
  HeaderChanges headers = filter_headers(rule);
  headers.append(filter_headers(only));
  return Json{{"route", route}, {"typed_per_filter_config", authorization(listener, filter("JWT"))}}.extend(
      headers.fields());
}

/// A service's splitter and resolver apply; the http-route takes the place of its router.
Json HttpRouteTable::action(const std::vector<Part>& services) {
  std::vector<RouteShare> all;
  Part load_balancer;
  for (const Part& service : services) {
    const auto found = upstreams_.find(service.text("Name"));
    if (found == upstreams_.end()) continue;
    std::vector<RouteShare> shares;
    if (const model::DiscoveryChainPtr& chain = found->second->chain) {
      shares = shares_of(context_, *chain, default_node(*chain));
      if (!is_hash_based(load_balancer)) load_balancer = default_node(*chain).load_balancer.part;
    } else {
      shares.push_back({add_unavailable_cluster(context_, found->second->definition)});
    }
    for (RouteShare& share : shares) {
      share.fraction *= static_cast<double>(std::max<std::int64_t>(service.integer("Weight"), 1));
      if (services.size() > 1) share.headers.append(filter_headers(service));
      all.push_back(std::move(share));
    }
  }
  return all.empty() ? Json() : route_action(all, load_balancer);
}

/// The listener's `Override` always applies, and its `Default` unless the rule has a requirement.
Json HttpRouteTable::authorization(const Part& listener, const Part& requirement) {
  Json own = jwt_.require(requirement);
  if (own.absent()) own = jwt_.require(listener.record("Default").record("JWT"));
  const Json required = Json::list({own, jwt_.require(listener.record("Override").record("JWT"))});
  if (required.absent()) return {};
  authorizes_ = true;
  // A provider that Envoy rejects records no claims, so that the requirement fails.
  const Json policy{{"permissions", Json::list({all_rules(required)})},
                    {"principals", Json::list({always()})}};
  const Json rules{{"action", "ALLOW"}, {"policies", {{"jwt", policy}}}};
  return {{kHttpRbacFilter, packed("filters.http.rbac.v3.RBACPerRoute", {{"rbac", {{"rules", rules}}}})}};
}

Json HttpRouteTable::virtual_hosts(std::int64_t port) {
  std::set<std::string> taken;
  Json list;
  for (auto& [name, host] : hosts_) {
    std::stable_sort(host.rules.begin(), host.rules.end(), [](const Rule& a, const Rule& b) {
      return a.precedence > b.precedence;
    });  // NOLINT(modernize-use-nullptr)
    Json routes;
    for (const Rule& rule : host.rules) routes.push(rule.route);
    if (const Json domains = host_domains({name}, port, taken); !domains.absent())
      list.push(virtual_host(host.name, routes, domains));
  }
  return list;
}

Json HttpRouteTable::filters() {
  return when(authorizes_,
              Json::list({jwt_.filter(), extension(kHttpRbacFilter, "filters.http.rbac.v3.RBAC")}));
}

}  // namespace discovery::envoy
