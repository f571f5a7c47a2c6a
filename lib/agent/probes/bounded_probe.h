#pragma once

/// \file
/// What most kinds of checks are made of: a run that ends in time, a connection to the target, and the end of
/// a program, on this machine or in a container.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/types.h>

#include "lib/agent/probes/probes.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/check_spec.h"
#include "lib/net/dial/opening.h"

namespace discovery::health {

/// How long checks that ask a server wait unless their definition says otherwise.
inline constexpr Duration kDefaultTimeout = std::chrono::seconds(10);
inline Duration timeout_of(const model::CheckSpec& spec, Duration otherwise = kDefaultTimeout) {
  return spec.timeout > Duration::zero() ? std::min(spec.timeout, kCentury) : otherwise;
}

/// A probe whose runs end after some time, whatever their target does.
class BoundedProbe : public Probe {
 public:
  void start(Done done) final {
    done_ = std::move(done);
    deadline_ = now() + timeout_;
    refused_ = Refused::kNone;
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
  /// For the dialer; end() adds it to the result.
  Refused* refused() noexcept { return &refused_; }

  void end(ProbeResult result) {
    const auto timer = std::move(timer_);
    auto done = std::move(done_);
    result.refused = refused_;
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
  Refused refused_ = Refused::kNone;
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
