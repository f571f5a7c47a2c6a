#pragma once

/// \file
/// Parts of clusters. Each function returns members for Json::extend().

#include <chrono>
#include <cstdint>
#include <string_view>

#include "lib/frontend/envoy/context.h"

namespace discovery::envoy {

inline constexpr Duration kDefaultConnectTimeout = std::chrono::seconds(5);

constexpr bool is_http2(std::string_view protocol) { return protocol == "http2" || protocol == "grpc"; }
bool is_hash_based(const Part& load_balancer);
/// The milliseconds in `key` if they are positive, or else the default.
Duration connect_timeout(const Settings& settings, std::string_view key);

/// Unhealthy endpoints are never used.
Json no_panic_mode();
/// Endpoints come over the stream, and unhealthy ones are never used.
Json discovered_endpoints(const Context& context);
/// The same with Envoy's panic mode: if fewer than half are healthy, all are used.
Json gateway_endpoints(const Context& context);
/// One IP address, or a name that Envoy resolves.
Json fixed_endpoint(Context& context, std::string_view cluster, std::string_view host, std::int64_t port,
                    bool healthy = true);
Json protocol_options(std::string_view protocol);
Json balancing(Context& context, const Part& load_balancer);
Json circuit_breakers(const Settings& limits);
Json outlier_detection(const Settings& passive_health_check);

}  // namespace discovery::envoy
