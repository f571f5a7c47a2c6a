#pragma once

/// \file
/// What all kinds of checks that run have in common: a probe looks once at its target.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/env/env.h"
#include "lib/model/agent/local_agent.h"
#include "lib/net/dial/dial.h"
#include "lib/net/dial/opening.h"
#include "lib/net/http1/message.h"
#include "lib/net/tls/connection.h"

namespace discovery::health {

/// What a check says. Worse ones are larger.
enum class Health : std::uint8_t { kPassing, kWarning, kCritical };

/// "passing", "warning" or "critical".
std::string_view to_string(Health health);

/// What a probe has seen.
struct ProbeResult {
  Health health = Health::kCritical;
  int code = 0;        ///< HTTP status or exit code; 0 where there is none
  std::string output;  ///< for people; no longer than the check's limit, but for a note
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

/// The probe that a definition describes; null for kinds that are not run: those that are reported on, or
/// follow others.
std::unique_ptr<Probe> make_probe(ProbeWorld& world, const model::CheckSpec& spec, std::size_t max_output);

/// Whether there can be checks of this kind. kFailedPrecondition with Consul's text: services of Windows.
Status can_run(model::CheckKind kind);

/// \name One for each kind
/// @{
std::unique_ptr<Probe> make_http_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                       std::size_t max_output);
std::unique_ptr<Probe> make_tcp_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_udp_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_h2ping_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_grpc_probe(ProbeWorld& world, const model::CheckSpec& spec);
std::unique_ptr<Probe> make_script_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                         std::size_t max_output);
std::unique_ptr<Probe> make_docker_probe(ProbeWorld& world, const model::CheckSpec& spec,
                                         std::size_t max_output);
/// @}

// --- bounded probe -----------------------------------------------------------------------------------------
// What most kinds of checks are made of: a run that ends in time, a connection to the target, and the end of
// a program, on this machine or in a container.

/// How long checks that ask a server wait unless their definition says otherwise.
inline constexpr Duration kDefaultTimeout = std::chrono::seconds(10);
/// Longer timeouts and intervals count as this, which can be added to the time of any clock.
inline constexpr Duration kCentury = std::chrono::hours(24 * 365 * 100);

inline Duration timeout_of(const model::CheckSpec& spec, Duration otherwise = kDefaultTimeout) {
  return spec.timeout > Duration::zero() ? std::min(spec.timeout, kCentury) : otherwise;
}

/// A probe whose runs end after some time, whatever their target does.
class BoundedProbe : public Probe {
 public:
  void start(Done done) final {
    done_ = std::move(done);
    deadline_ = now() + timeout_;
    run();
  }

 protected:
  BoundedProbe(ProbeWorld& world, Duration timeout) : world_(world), timeout_(timeout) {}

  /// Looks at the target. It calls end() later, or end_after() with what to say then.
  virtual void run() = 0;
  /// Lets go of what a run has held. It may be inside a callback of that.
  virtual void rest() = 0;

  ProbeWorld& world() const noexcept { return world_; }
  Duration timeout() const noexcept { return timeout_; }
  /// Of the time that this run has.
  Duration left() const { return std::max(deadline_ - now(), Duration(1)); }

  void end(ProbeResult result) {
    const auto timer = std::move(timer_);
    auto done = std::move(done_);
    rest();
    done(std::move(result));  // may destroy this
  }
  void fail(std::string why) { end({Health::kCritical, 0, std::move(why)}); }
  /// Ends the run with this result unless it ends before; instead of what was to be said until now.
  void end_after(Duration delay, ProbeResult result) {
    if (!timer_) timer_ = world_.env.make_timer();
    timer_->start(delay, [this, result = std::move(result)]() mutable { end(std::move(result)); });
  }
  /// For what is wrong from the start.
  void fail_soon(std::string why) { end_after(Duration::zero(), {Health::kCritical, 0, std::move(why)}); }

 private:
  Duration now() const { return world_.env.clock().monotonic(); }

  ProbeWorld& world_;
  const Duration timeout_;
  Duration deadline_{};
  Done done_;
  std::unique_ptr<env::Timer> timer_;
};

/// Starts connecting to a check's target with the TLS settings that all checks share.
std::unique_ptr<Opening> open_target(ProbeWorld& world, Route route, Duration timeout, Opening::Done done);

/// How long programs may take unless their definition says otherwise.
inline constexpr Duration kProgramTimeout = std::chrono::seconds(30);

inline Health health_of_exit(std::int64_t exit_code) {
  return exit_code == 0 ? Health::kPassing : exit_code == 1 ? Health::kWarning : Health::kCritical;
}

/// The output of which `kept` is the end, with a note on how much there was if that is less than `size`.
inline std::string captured_output(std::string_view kept, std::uint64_t size) {
  if (size <= kept.size()) return std::string(kept);
  return "Captured " + std::to_string(kept.size()) + " of " + std::to_string(size) + " bytes\n...\n" +
         std::string(kept);
}

}  // namespace discovery::health
