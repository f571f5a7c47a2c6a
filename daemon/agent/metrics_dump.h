#pragma once

#include <string>
#include <string_view>

namespace discovery {

/// Formats the result of metrics::Registry::to_json() as the lines that SIGUSR1 prints
/// (https://developer.hashicorp.com/consul/docs/agent/telemetry): `[TIME][G] 'name': 1.000`. Pure.
std::string format_metrics_dump(std::string_view json);

}  // namespace discovery
