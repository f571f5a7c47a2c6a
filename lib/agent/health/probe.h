#pragma once

/// \file
/// What all kinds of checks that run have in common: a probe looks once at its target.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/foundation/env/env.h"
#include "lib/model/agent/check_spec.h"
#include "lib/net/dial/dial.h"
#include "lib/net/http1/proxy.h"
#include "lib/net/http1/read_buffer.h"
#include "lib/net/tls/connection.h"

namespace discovery::health {

/// Longer timeouts and intervals count as this, which can be added to the time of any clock.
inline constexpr Duration kCentury = std::chrono::hours(24 * 365 * 100);

/// What a check says. Worse ones are larger.
enum class Health : std::uint8_t { kPassing, kWarning, kCritical };

/// "passing", "warning" or "critical".
std::string_view to_string(Health health);

/// What a probe has seen.
struct ProbeResult {
  Health health = Health::kCritical;
  int code = 0;                      ///< HTTP status or exit code; 0 where there is none
  std::string output;                ///< for people; no longer than the check's limit, but for a note
  Refused refused = Refused::kNone;  ///< the most of any host that it dialed
};

/// One check's probe. It holds little while it does not run, since there may be thousands.
/// Threads: one, the loop's. Blocks: never.
class Probe {
 public:
  using Done = UniqueFunction<void(ProbeResult)>;

  virtual ~Probe() = default;
  /// Looks at the target and calls `done` once, from the loop, never inside this call. REQUIRES: not running.
  /// Destroying the probe cancels it: the callback then never runs.
  virtual void start(Done done) = 0;
};

/// What the probes of one agent share. All must outlive them.
struct ProbeWorld {
  env::Env& env;
  Dialer& dialer;
  std::shared_ptr<const tls::Context> tls;             ///< for servers that must prove who they are
  std::shared_ptr<const tls::Context> tls_unverified;  ///< for those that need not
  std::string docker_host{};                           ///< parse_docker_host()
  http1::ProxySettings proxies{};                      ///< for HTTP and gRPC checks
  std::string tls_server_name{};                       ///< for checks that name none; empty: their host
  http1::BufferPool buffers{};                         ///< for answers
  std::unique_ptr<env::Workers> callers{};             ///< for functions; made when there is one
};

}  // namespace discovery::health
