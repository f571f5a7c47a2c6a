#include "lib/sdk/api/checks.h"

#include <cstdint>
#include <utility>
#include <variant>

#include "lib/foundation/base/url_parts.h"
#include "lib/net/dial/url.h"

namespace discovery::api {
namespace {

constexpr std::int64_t kSteps = 1'000'000;  // of thresholds

Status too_short(const char* what) {
  return invalid_argument(std::string("CheckSpec: ") + what + " must be at least 1 ms");
}

Status validate_times(Duration interval, Duration timeout) {
  if (interval < kMinCheckInterval) return too_short("interval");
  if (timeout < kMinCheckInterval) return too_short("timeout");
  return {};
}

Status validate_probe(const TtlCheck& probe) {
  return probe.ttl < kMinCheckInterval ? too_short("ttl") : Status();
}

/// For those whose target is "host:port".
template <class Probe>
Status validate_server(const char* what, const Probe& probe) {
  if (const auto target = base::split_host_port(probe.address); !target.ok())
    return invalid_argument(what + (": " + std::string(target.status().message())));
  return validate_times(probe.interval, probe.timeout);
}

Status validate_probe(const TcpCheck& probe) { return validate_server("TcpCheck", probe); }
Status validate_probe(const UdpCheck& probe) { return validate_server("UdpCheck", probe); }
Status validate_probe(const GrpcCheck& probe) { return validate_server("GrpcCheck", probe); }
Status validate_probe(const Http2PingCheck& probe) { return validate_server("Http2PingCheck", probe); }

Status validate_probe(const HttpCheck& probe) {
  if (const auto url = health::parse_url(probe.url); !url.ok())
    return invalid_argument("HttpCheck: " + std::string(url.status().message()));
  model::CheckSpec spec;
  spec.http = probe.url;
  spec.method = probe.method;
  spec.expected_status.assign(probe.expected_status.begin(), probe.expected_status.end());
  spec.expected_body = probe.expected_body;
  if (const Status status = model::validate_expected_response(spec); !status.ok())
    return invalid_argument("HttpCheck: " + status.message());
  return validate_times(probe.interval, probe.timeout);
}

Status validate_probe(const CallCheck& probe) {
  if (!probe.probe) return invalid_argument("CallCheck: a function is required");
  return validate_times(probe.interval, probe.timeout);
}

}  // namespace

Status validate(const CheckSpec& check) {
  if (check.passes_to_recover < 1 || check.passes_to_recover > kSteps || check.failures_to_trip < 1 ||
      check.failures_to_trip > kSteps) {
    return invalid_argument("CheckSpec: passes_to_recover and failures_to_trip must be 1 to 1,000,000");
  }
  if (check.initial == Health::kMaintenance)
    return invalid_argument("CheckSpec: a check cannot be in maintenance");
  return std::visit([](const auto& probe) { return validate_probe(probe); }, check.probe);
}

Health public_health(health::Health health) {
  switch (health) {
    case health::Health::kPassing:
      return Health::kPassing;
    case health::Health::kWarning:
      return Health::kWarning;
    case health::Health::kCritical:
      break;
  }
  return Health::kCritical;
}

health::CallSpec to_call_spec(std::string id, const CheckSpec& check) {
  const auto& call = std::get<CallCheck>(check.probe);
  return {std::move(id), call.probe, call.interval, call.timeout,
          health::Thresholds(check.passes_to_recover, check.failures_to_trip, check.failures_to_trip)};
}

}  // namespace discovery::api
