#include "lib/frontend/envoy/http_routes.h"

#include <algorithm>
#include <set>
#include <utility>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/strings.h"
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
  // As when the route was bound, "*.example.com" covers every name that ends with "example.com".
  const std::string suffix = own.substr(own.starts_with("*.") ? 2 : 1);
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

Json rule_match(const Part& match) {
  const auto conditions = [&](std::string_view field) {
    Json list;
    for (const Part& one : match.records(field))
      list.push(named_matcher(one.text("Name"), one.text("Match"), one.text("Value")));
    return list;
  };
  const Part path = match.record("Path");
  return route_match({path.text("Match"), path.text("Value")})
      .set("headers", conditions("Headers").push(method_matcher({match.text("Method")})))
      .set("query_parameters", conditions("Query"));
}

/// Of a rule or one of its services.
HeaderChanges filter_headers(const Part& owner) {
  return {owner.record("Filters").records("Headers"), owner.record("ResponseFilters").records("Headers")};
}

void check_filters(Context& context, const Part& filters, bool one_of_several, const std::string& where) {
  for (const char* name : {"ExtProc", "ExtAuthz"}) {
    const hcl::Value* const value = filters.find(name);
    if (value != nullptr && !value->is_null() && *value != hcl::Value(hcl::Value::List()))
      context.fail(concat({where, "the filter ", name, " is not supported"}));
  }
  if (!one_of_several) return;
  if (filters.has("JWT")) context.fail(where + "JWT must be set on the rule if that has several services");
  for (const char* name : {"URLRewrite", "RetryFilter", "TimeoutFilter"}) {
    if (filters.has(name))
      context.warn(concat({where, name, " is not applied to one of several services; set it on the rule"}));
  }
}

}  // namespace

HttpRouteTable::HttpRouteTable(Context& context)
    : context_(context), upstreams_(upstreams_by_service(context)), jwt_(context) {}

void HttpRouteTable::add(const Part& listener, const Part& route) {
  const std::string where = concat({"http-route ", base::go_quote(route.text("Name")), ": "});
  std::vector<Rule> rules;
  for (const Part& rule : route.records("Rules")) {
    const Json fields = rule_fields(listener, rule, where);
    std::vector<Part> matches = rule.records("Matches");
    if (matches.empty()) matches.emplace_back();
    for (const Part& match : matches) {
      const Part path = match.record("Path");
      rules.push_back({{std::max<std::size_t>(path.text("Value").size(), 1), match.records("Headers").size(),
                        match.records("Query").size(), path.text("Match") == "exact", match.has("Method")},
                       Json{{"match", rule_match(match)}}.extend(fields)});
    }
  }
  for (const std::string& name : route_hosts(listener, route)) {
    Host& host = hosts_[name];
    host.name = concat({context_.config.name(), "-", listener.text("Name"), "-", host_checksum(name)});
    host.rules.insert(host.rules.end(), rules.begin(), rules.end());
  }
}

Json HttpRouteTable::rule_fields(const Part& listener, const Part& rule, const std::string& where) {
  const std::vector<Part> services = rule.records("Services");
  check_filters(context_, rule.record("Filters"), false, where);
  for (const Part& service : services)
    check_filters(context_, service.record("Filters"), services.size() > 1, where);
  // The filters of a rule's only service replace those of the rule.
  const Part only = services.size() == 1 ? services.front() : Part();
  const auto filter = [&](std::string_view name) {
    return (only.record("Filters").has(name) ? only : rule).record("Filters").record(name);
  };
  Json route = action(services);
  if (route.absent()) return {{"direct_response", {{"status", 503}}}};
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
