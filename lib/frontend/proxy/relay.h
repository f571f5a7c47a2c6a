#pragma once

#include <array>
#include <memory>

#include "lib/foundation/base/adaptive_buffer.h"
#include "lib/foundation/env/env.h"

namespace discovery::proxy {

/// Copies bytes between two streams, and passes on a half-close. Each direction reads only after its last
/// write has finished, so a slow receiver slows down the sender. Threads: the loop's.
class Relay {
 public:
  /// The idle timeout of a half-closed connection that has no other.
  static constexpr Duration kHalfClosedTimeout = std::chrono::hours(1);

  /// An `idle_timeout` of 0 is none. `done` is called from the loop, and must destroy the relay.
  Relay(env::Env& env, std::unique_ptr<env::Stream> a, std::unique_ptr<env::Stream> b, Duration idle_timeout,
        UniqueFunction<void(const Status&)> done);
  ~Relay();
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

 private:
  void read(std::size_t from);
  void end_direction();
  void check_idle();
  void finish(const Status& status);

  env::Env& env_;
  std::array<base::AdaptiveBuffer, 2> buffers_;
  const std::array<std::unique_ptr<env::Stream>, 2> streams_;
  Duration idle_timeout_;
  Duration last_read_;
  bool half_closed_ = false;
  const std::unique_ptr<env::Timer> timer_;
  UniqueFunction<void(const Status&)> done_;
};

}  // namespace discovery::proxy
