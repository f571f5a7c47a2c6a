#include "lib/frontend/envoy/clusters.h"

#include <algorithm>
#include <string>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/model/config/field_checks.h"

namespace discovery::envoy {

bool is_hash_based(const Part& load_balancer) {
  return model::checks::is_one_of(load_balancer.text("Policy"), {"ring_hash", "maglev"});
}

Duration connect_timeout(const Settings& settings, std::string_view key) {
  const Duration timeout = settings.milliseconds(key).value_or(Duration());
  return timeout.count() > 0 ? timeout : kDefaultConnectTimeout;
}

Json gateway_endpoints(const Context& context) {
  return {{"type", "EDS"}, {"eds_cluster_config", {{"eds_config", context.ads()}}}};
}

Json no_panic_mode() { return {{"common_lb_config", {{"healthy_panic_threshold", Json::object()}}}}; }

Json discovered_endpoints(const Context& context) {
  return gateway_endpoints(context).extend(no_panic_mode());
}

Json fixed_endpoint(Context& context, std::string_view cluster, std::string_view host, std::int64_t port,
                    bool healthy) {
  if (port < 0 || port > Settings::kMaxPort)
    context.fail(concat({std::to_string(port), " is not a valid port"}));
  Json fields{{"load_assignment", single_endpoint(cluster, socket_address(host, port), healthy)}};
  if (is_ip(host)) return fields.set("type", "STATIC");
  constexpr std::string_view kKey = "envoy_dns_discovery_type";
  const std::string type = base::to_lower(context.settings.text(kKey));
  if (!model::checks::is_one_of(type, {"", "logical_dns", "strict_dns"}))
    context.warn(context.settings.describe(kKey) + " is unknown, so LOGICAL_DNS applies");
  return fields.set("type", type == "strict_dns" ? "STRICT_DNS" : "LOGICAL_DNS")
      .set("dns_lookup_family", "V4_ONLY");
}

Json protocol_options(std::string_view protocol) {
  if (!is_http2(protocol)) return {};
  const Json options = packed("upstreams.http.v3.HttpProtocolOptions",
                              {{"explicit_http_config", {{"http2_protocol_options", Json::object()}}}});
  return {{"typed_extension_protocol_options",
           {{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions", options}}}};
}

Json balancing(Context& context, const Part& load_balancer) {
  const std::string_view policy = load_balancer.text("Policy");
  if (policy.empty() || policy == "round_robin") return {};
  if (policy == "random") return {{"lb_policy", "RANDOM"}};
  if (policy == "maglev") return {{"lb_policy", "MAGLEV"}};
  if (policy == "least_request") {
    const std::int64_t choices = load_balancer.record("LeastRequestConfig").integer("ChoiceCount");
    if (choices == 1) return {{"lb_policy", "RANDOM"}};  // equivalent, and Envoy requires two choices
    return {{"lb_policy", "LEAST_REQUEST"}, {"least_request_lb_config", {{"choice_count", if_set(choices)}}}};
  }
  if (policy != "ring_hash") context.fail("LoadBalancer.Policy: unknown policy " + base::go_quote(policy));
  context.check(load_balancer);
  constexpr std::int64_t kDefaultMinimum = 1024;
  const Part ring = load_balancer.record("RingHashConfig");
  const std::int64_t maximum = ring.integer("MaximumRingSize");
  const std::int64_t minimum =
      ring.has("MinimumRingSize") ? ring.integer("MinimumRingSize") : std::min(maximum, kDefaultMinimum);
  return {{"lb_policy", "RING_HASH"},
          {"ring_hash_lb_config",
           {{"minimum_ring_size", if_set(minimum)}, {"maximum_ring_size", if_set(maximum)}}}};
}

Json circuit_breakers(const Settings& limits) {
  Json threshold;
  threshold.set("max_connections", limits.number("max_connections"));
  threshold.set("max_pending_requests", limits.number("max_pending_requests"));
  threshold.set("max_requests", limits.number("max_concurrent_requests"));
  return {{"circuit_breakers", {{"thresholds", Json::list({threshold})}}}};
}

Json outlier_detection(const Settings& passive_health_check) {
  const Settings& check = passive_health_check;
  Json fields = Json::object();
  for (const char* key : {"interval", "base_ejection_time"})
    fields.set(key, if_set(check.duration(key).value_or(Duration())));
  fields.set("consecutive_5xx", check.has("consecutive_5xx")
                                    ? Json(check.number("consecutive_5xx"))
                                    : if_set(check.number("max_failures").value_or(0)));
  fields.set("consecutive_gateway_failure", check.number("consecutive_gateway_failure"));
  for (const char* key :
       {"enforcing_consecutive_5xx", "enforcing_consecutive_gateway_failure", "max_ejection_percent"})
    fields.set(key, check.number(key, 100));
  return {{"outlier_detection", fields}};
}

}  // namespace discovery::envoy
