#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "lib/cluster/server/leader/autopilot.h"
#include "lib/cluster/server/log/raft_log.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"

namespace discovery::server {

/// Holds a follower's reads until it has applied the leader's read index (section 6.4 of the Raft
/// dissertation). One round serves all reads that arrived before it began. A leader's serving loops use the
/// same rounds for consistent reads. Threads: the loop's.
class ReadRounds {
 public:
  enum class Outcome : std::uint8_t {
    kCurrent,  ///< the local state has every write that was committed before await()
    kForward,  ///< this server lags, or has lost its leader
    kStopped
  };
  using Done = UniqueFunction<void(Outcome)>;

  static constexpr Duration kTimeout = std::chrono::milliseconds(100);  ///< of a round
  static constexpr Duration kRetryInterval = std::chrono::seconds(1);   ///< after a failed round
  static constexpr std::size_t kMaxQueued = 16384;

  /// The arguments outlive it.
  ReadRounds(env::Env& env, RaftLog& log, const Autopilot& autopilot)
      : env_(env), log_(log), autopilot_(autopilot), timer_(env.make_timer()) {}
  ~ReadRounds();
  ReadRounds(const ReadRounds&) = delete;
  ReadRounds& operator=(const ReadRounds&) = delete;

  /// False: reads must be forwarded. After a failed round that holds until a probe, which this call may
  /// start, has succeeded.
  bool available();
  /// Whether a read barrier works at this follower.
  bool leader_serves_read_index() const;
  /// `done` is never called inside this call.
  void await(Done done);

 private:
  bool has_barrier() const;
  void schedule_round();
  void begin_round();
  void end_round(Outcome outcome);

  env::Env& env_;
  RaftLog& log_;
  const Autopilot& autopilot_;
  std::vector<Done> queued_, in_round_;
  std::uint64_t round_ = 0;
  bool busy_ = false;  ///< a round is scheduled or running
  bool lagging_ = false;
  Duration probe_at_{};
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::server
