#pragma once

/// \file
/// An agent's metrics, for export to the host program's monitoring.

#include <cstdint>
#include <string>
#include <vector>

#include <discovery/export.h>
#include <discovery/instance.h>

namespace discovery::inline v0 {

/// How to interpret a metric's values.
enum class MetricKind : std::uint8_t {
  kGauge,    ///< a current value
  kCounter,  ///< a total since the agent started
  kSample,   ///< measurements since the agent started, such as times in milliseconds
};

/// One series of values (https://developer.hashicorp.com/consul/docs/agent/telemetry). Threads: a value.
struct Metric {
  std::string name{};  ///< with dots, e.g. "state.services" or "remote.up"
  Labels labels{};
  MetricKind kind = MetricKind::kGauge;
  double value = 0;         ///< a gauge's value, or else the sum
  std::uint64_t count = 0;  ///< the number of values in the sum
  double min = 0;
  double max = 0;
};

/// The metrics in Prometheus' text format 0.0.4, where "remote.up" becomes `discovery_remote_up`. A sample
/// becomes a summary without quantiles. Any order is allowed, and metrics with the same name and labels are
/// added up. Pure.
DISCOVERY_EXPORT std::string prometheus_text(const std::vector<Metric>& metrics);

}  // namespace discovery::inline v0
