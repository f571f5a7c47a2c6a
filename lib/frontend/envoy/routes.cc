#include "lib/frontend/envoy/routes.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <map>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/matchers.h"
#include "lib/model/config/envoy_format.h"

namespace discovery::envoy {
namespace {

Json header_fields(std::string_view direction, const std::vector<Part>& changes) {
  std::map<std::string, std::string> added, replaced;
  Json to_add, to_remove;
  for (const Part& change : changes) {
    for (const auto& [name, value] : change.labels("Add"))
      added[name.str()] = model::to_envoy_format(value).text;
    for (const auto& [name, value] : change.labels("Set"))
      replaced[name.str()] = model::to_envoy_format(value).text;
    for (const std::string_view name : change.texts("Remove")) to_remove.push(if_set(name));
  }
  added.erase("");  // Consul stores such a name
  replaced.erase("");
  for (const auto& [name, value] : added) to_add.push({{"header", {{"key", name}, {"value", value}}}});
  for (const auto& [name, value] : replaced) {
    to_add.push(
        {{"header", {{"key", name}, {"value", value}}}, {"append_action", "OVERWRITE_IF_EXISTS_OR_ADD"}});
    // For Envoys that predate append_action. Removal comes first, so a variable could not read the old value.
    if (!value.empty() && value.find('%') == std::string::npos) to_remove.push(name);
  }
  return Json()
      .set(concat({direction, "_headers_to_add"}), to_add)
      .set(concat({direction, "_headers_to_remove"}), to_remove);
}

/// Old Envoys require `total_weight` unless the weights add up to 100, and new ones deprecate it.
Json weighted_clusters(const std::vector<RouteShare>& shares) {
  constexpr int kTotal = 10'000;
  std::vector<std::int64_t> weights;
  double sum = 0, running = 0;
  for (const RouteShare& share : shares) sum += share.fraction;
  std::int64_t assigned = 0;
  bool whole_percents = true;
  for (const RouteShare& share : shares) {
    running += share.fraction;
    weights.push_back(std::llround(running / sum * kTotal) - assigned);
    assigned += weights.back();
    whole_percents = whole_percents && weights.back() % 100 == 0;
  }
  Json clusters;
  for (std::size_t i = 0; i < shares.size(); ++i) {
    if (weights[i] == 0) continue;
    clusters.push(
        Json{{"name", shares[i].cluster}, {"weight", weights[i] / (whole_percents ? 100 : 1)}}.extend(
            shares[i].headers.fields()));
  }
  return {{"clusters", clusters}, {"total_weight", when(!whole_percents, kTotal)}};
}

Json hash_policy(const Part& policy) {
  const std::string_view field = policy.text("Field"), name = policy.text("FieldValue");
  Json result{{"terminal", when(policy.flag("Terminal"), true)}};
  if (policy.flag("SourceIP")) return result.set("connection_properties", {{"source_ip", true}});
  if (field == "header") return result.set("header", {{"header_name", name}});
  if (field == "query_parameter") return result.set("query_parameter", {{"name", name}});
  if (field != "cookie") return {};
  const Part cookie = policy.record("CookieConfig");
  return result.set("cookie",
                    {{"name", name},
                     {"ttl", cookie.flag("Session") ? Json(Duration()) : if_set(cookie.duration("TTL"))},
                     {"path", if_set(cookie.text("Path"))}});
}

Json router_match(const Context& context, const Part& http, PathCondition path) {
  Json headers, parameters;
  for (const Part& header : http.records("Header")) headers.push(named_matcher(header));
  for (const Part& parameter : http.records("QueryParam")) parameters.push(named_matcher(parameter));
  // A gRPC call is always a POST, but has no method yet when the client routes it.
  const std::vector<std::string_view> methods = http.texts("Methods");
  if (!context.for_grpc() || std::count(methods.begin(), methods.end(), "POST") == 0)
    headers.push(method_matcher(methods));
  return route_match(path, http.flag("CaseInsensitive"))
      .set("headers", headers)
      .set("query_parameters", parameters);
}

Json request_timeout(const Context& context, Duration timeout) {
  if (timeout.count() == 0) return {};
  if (context.for_grpc()) return {{"max_stream_duration", {{"max_stream_duration", timeout}}}};
  return {{"timeout", timeout}};
}

}  // namespace

HeaderChanges HeaderChanges::of(const Part& owner) {
  return {{owner.record("RequestHeaders")}, {owner.record("ResponseHeaders")}};
}

void HeaderChanges::append(const HeaderChanges& later) {
  request.insert(request.end(), later.request.begin(), later.request.end());
  response.insert(response.end(), later.response.begin(), later.response.end());
}

Json HeaderChanges::fields() const {
  return header_fields("request", request).extend(header_fields("response", response));
}

std::string peer_cluster(const Context& context, std::string_view service, const std::string& peer) {
  const auto known = context.config.peers.find(peer);
  return concat({service, ".default.", peer, ".external.",
                 known != context.config.peers.end() ? known->second.trust_domain : context.trust_domain});
}

std::string target_cluster(const Context& context, const model::DiscoveryChain& chain,
                           const std::string& target_id) {
  const model::ChainTarget& target = chain.targets.at(target_id);
  const std::string name =
      target.peer.empty() ? target.name : peer_cluster(context, target.service, target.peer);
  if (context.for_mesh_gateway()) return "exported~" + base::to_lower(name);
  return concat({chain.customization, chain.customization.empty() ? "" : "~", name});
}

const model::ChainNode& default_node(const model::DiscoveryChain& chain) {
  const model::ChainNode& start = chain.nodes.at(chain.start);
  return start.type == "router" ? chain.nodes.at(start.branches.back().next) : start;
}

std::vector<RouteShare> shares_of(const Context& context, const model::DiscoveryChain& chain,
                                  const model::ChainNode& node) {
  if (node.type == "resolver") return {RouteShare{target_cluster(context, chain, node.target)}};
  std::vector<RouteShare> shares;
  shares.reserve(node.branches.size());
  for (const model::ChainBranch& split : node.branches) {
    shares.push_back({target_cluster(context, chain, chain.nodes.at(split.next).target),
                      std::max(split.weight, 0.0) / 100, HeaderChanges::of(split.definition.part)});
  }
  return shares;
}

Json route_action(const std::vector<RouteShare>& shares, const Part& load_balancer) {
  Json policies;
  if (is_hash_based(load_balancer)) {
    for (const Part& policy : load_balancer.records("HashPolicies")) policies.push(hash_policy(policy));
  }
  if (shares.size() == 1 && shares.front().headers.fields().absent())
    return {{"cluster", shares.front().cluster}, {"hash_policy", policies}};
  return {{"weighted_clusters", weighted_clusters(shares)}, {"hash_policy", policies}};
}

Json retry_policy(const Part& retries) {
  std::vector<std::string_view> conditions = retries.texts("RetryOn");
  if (retries.flag("RetryOnConnectFailure")) conditions.emplace_back("connect-failure");
  Json policy;
  if (const hcl::Value* codes = retries.find("RetryOnStatusCodes");
      codes != nullptr && !codes->as_list()->empty()) {
    conditions.emplace_back("retriable-status-codes");
    policy.set("retriable_status_codes", Json(*codes));
  }
  return policy.set("retry_on", if_set(join(conditions, ",")))
      .set("num_retries", if_set(retries.integer("NumRetries")));
}

Json single_route(const Json& action, std::string_view exact_path) {
  return Json::list({Json{{"match", route_match({"exact", exact_path})}, {"route", action}}});
}

Json closed_route(const Json& match) { return {{"match", match}, {"direct_response", {{"status", 503}}}}; }

Json switchable_route(const std::string& label, const Json& match, const Json& fields,
                      const Json& unmatched) {
  const Json route = switchable({label, match.text() + fields.text()}, Json{{"match", match}}.extend(fields),
                                closed_route(match));
  return switchable({"the match of " + label, match.text()}, route, unmatched);
}

std::string slashed_prefix(std::string_view prefix, std::string_view rewrite) {
  const bool doubles = !prefix.empty() && !prefix.ends_with('/') && rewrite.ends_with('/');
  return doubles ? concat({prefix, "/"}) : std::string();
}

namespace {

/// Fails for the header changes of a splitter that Envoy would reject.
Json chain_action(Context& context, const model::DiscoveryChain& chain, const model::ChainNode& node) {
  for (const model::ChainBranch& split : node.branches) context.check(split.definition.part);
  for (const Part& policy : node.load_balancer.part.records("HashPolicies")) context.check(policy);
  return route_action(shares_of(context, chain, node), node.load_balancer.part);
}

/// The routes for one branch of a router. One whose match is invalid matches nothing.
Json branch_routes(Context& context, const model::DiscoveryChain& chain, const model::ChainBranch& branch) {
  const Part& definition = branch.definition.part;
  const Part http = definition.record("Match").record("HTTP"), destination = definition.record("Destination");
  const PathCondition path = path_condition(http);
  const std::string label = concat({"the route ", base::go_quote(path.value.empty() ? "/" : path.value),
                                    " of service-router ", base::go_quote(chain.service)});
  if (!context.attempt(label, [&] { context.check(http); })) return {};
  const Json match = router_match(context, http, path);
  Json action;
  const bool ok = context.attempt(label, [&] {
    context.check(destination);
    action = chain_action(context, chain, chain.nodes.at(branch.next));
  });
  if (!ok) return Json::list({closed_route(match)});
  action.set("prefix_rewrite", if_set(destination.text("PrefixRewrite")));
  action.extend(request_timeout(context, destination.duration("RequestTimeout")));
  action.set("idle_timeout", if_set(destination.duration("IdleTimeout")));
  action.set("retry_policy", retry_policy(destination));
  const Json fields = Json{{"route", action}}.extend(HeaderChanges::of(destination).fields());
  Json routes;
  const std::string longer = slashed_prefix(http.text("PathPrefix"), destination.text("PrefixRewrite"));
  if (!longer.empty())
    routes.push(switchable_route(label, router_match(context, http, {"prefix", longer}), fields));
  return routes.push(switchable_route(label, match, fields));
}

}  // namespace

Json chain_routes(Context& context, const model::DiscoveryChain& chain) {
  const model::ChainNode& start = chain.nodes.at(chain.start);
  Json routes;
  if (start.type == "router") {
    for (const model::ChainBranch& branch : start.branches)
      routes.extend(branch_routes(context, chain, branch));
    return routes;
  }
  const bool ok = context.attempt("the routes to service " + base::go_quote(chain.service), [&] {
    routes = single_route(
        chain_action(context, chain, start).extend(request_timeout(context, start.request_timeout)));
  });
  return ok ? routes : Json::list({closed_route(route_match())});
}

Json virtual_host(std::string_view name, const Json& routes, const Json& domains) {
  return {{"name", name}, {"domains", domains}, {"routes", routes}};
}

Json host_domains(const std::vector<std::string>& hosts, std::int64_t port, std::set<std::string>& taken) {
  Json domains;
  const auto add = [&](const std::string& domain) {
    if (taken.insert(base::to_lower(domain)).second) domains.push(domain);
  };
  for (const std::string& host : hosts) {
    add(host);
    if (host.find(':') == std::string::npos || host.ends_with(']'))
      add(concat({host, ":", std::to_string(port)}));
  }
  return domains;
}

}  // namespace discovery::envoy
