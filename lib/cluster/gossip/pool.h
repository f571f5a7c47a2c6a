#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/gossip/envelope.h"
#include "lib/cluster/gossip/member_snapshot.h"
#include "lib/cluster/gossip/serf.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"

namespace discovery::gossip {

struct PoolOptions {
  SerfOptions serf{};    ///< where its address has no IP, it is the one that is bound; so is its port
  env::Endpoint bind{};  ///< of packets and streams alike; port 0 finds a free one
  EnvelopeOptions envelope{};
  std::vector<std::string> keys{};  ///< the bytes of each; none: not encrypted. A keyring's file goes before
  std::string keyring_file{};       ///< where keys are kept; empty: nowhere
  std::string snapshot_file{};      ///< where it is kept whom to join again; empty: nowhere
  bool rejoin_after_leave = false;
  bool reaps_snapshot = false;  ///< retries its unmet members until the reconnect timeout, then forgets them
  /// Looks first who is there, and tells nothing of itself where SwimOptions::admit refuses somebody.
  bool look_before_joining = false;
  /// Whether a member would refuse this one in turn. It is then asked all the same, so that both can report
  /// it.
  std::function<bool(const Node&)> would_refuse{};
  Duration stream_timeout = std::chrono::seconds(10);
  std::string log_unit = "serf";  ///< who speaks in its log lines
};

/// A member of a pool in the world: Serf with sockets, timers and files.
/// Threads: the loop's of `env`. Blocks: never, but start(), a change of keys, and the end of one that keeps
/// a snapshot, which write small files.
class Pool {
 public:
  /// Hears what happens; called from the loop, never inside a call of the pool's. It may destroy the pool.
  using OnEvent = std::function<void(const SerfEvent&)>;

  /// Binds, and joins those again whom it knew. `env` outlives the pool. kUnavailable (address in use, no
  /// Nettle), kPermissionDenied, kInvalidArgument (a key, or tags that are too long).
  static Result<std::unique_ptr<Pool>> start(env::Env& env, PoolOptions options, OnEvent on_event);
  /// Goes without a word. Others will take it for dead, unless it has left.
  ~Pool();
  Pool(const Pool&) = delete;
  Pool& operator=(const Pool&) = delete;

  /// Calls `call(serf, now)`, sees to what comes of it, and returns what it does.
  template <class Call>
  auto act(Call&& call) {
    auto result = call(*serf_, env_.clock().monotonic());
    settle();
    return result;
  }
  const Serf& serf() const noexcept { return *serf_; }
  /// Includes members that have not been met since a restart.
  const MemberSnapshot& snapshot() const noexcept { return snapshot_; }
  const Keyring& keyring() const noexcept { return *keyring_; }

  /// Joins the pools of all that are named, as "[name/]host[:port]"; a host's name stands for all its
  /// addresses. The result is how many answered, or why none did, in memberlist's words; it does not come if
  /// the pool goes first.
  void join(const std::vector<std::string>& addresses, bool ignore_old_events,
            UniqueFunction<void(Result<std::size_t>)> done);

  /// Why the last join() failed at one or more addresses. Ok while another member is alive.
  Status join_failure() const;
  /// kFailedPrecondition while the other members know this member's name at another address.
  const Status& name_conflict() const noexcept { return name_conflict_; }

  /// Streams that others have opened at a time, and the memory of all streams together. Who comes with one
  /// more is not heard.
  static constexpr std::size_t kMaxAccepted = 64, kMaxBuffered = std::size_t{64} << 20;
  /// The snapshot is written so long after a change.
  static constexpr Duration kSnapshotDelay = std::chrono::milliseconds(500);
  static constexpr Duration kSnapshotRetry = std::chrono::seconds(30);

 private:
  class Conversation;
  struct Joining;

  Pool(env::Env& env, PoolOptions options, OnEvent on_event);
  Status open();
  Status load_keys();
  void load_snapshot();
  Status bind();
  void receive(const env::Datagram& datagram);
  void settle();
  void deliver();
  void arm();
  void note(const SerfEvent& event);
  void join_address(const env::Endpoint& at, const std::string& name, bool ignore_old_events,
                    const std::shared_ptr<Joining>& joining);
  std::vector<const Member*> live_peers() const;
  void check_own_name(const PushPull& remote);
  void schedule_reclaim(std::uint64_t retry);
  void rejoin(std::vector<std::string> previous);
  void exchange_join(const env::Endpoint& at, const std::string& name, bool ignore_old_events,
                     UniqueFunction<void(Status)> done);
  void open_stream(Exchange exchange, UniqueFunction<void(Status)> done, bool only_looks = false);
  void accept(std::unique_ptr<env::Stream> stream);
  void queue_state(std::uint64_t conversation);
  void take_state();
  std::size_t buffered() const;
  void snapshot_changed(Duration delay = kSnapshotDelay);
  void write_snapshot();
  void retry_unmet(Duration remaining);
  void retry_saved(const std::string& name, const std::string& address);
  std::string snapshot_text() const;
  void log(Level level, const std::string& message) const {
    env_.log().write(level, options_.log_unit, message);
  }

  env::Env& env_;
  env::BackgroundTask snapshot_task_{env_, "files"};
  PoolOptions options_;
  const OnEvent on_event_;
  base::Lifetime lifetime_;
  std::unique_ptr<Keyring> keyring_ = std::make_unique<Keyring>();
  std::optional<Envelope> envelope_;
  std::unique_ptr<Serf> serf_;
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<env::DatagramSocket> socket_;
  std::unique_ptr<env::Timer> timer_, snapshot_timer_, reclaim_timer_, unmet_timer_;
  Status join_failure_, name_conflict_;
  std::unique_ptr<env::Workers> workers_;
  Time armed_ = kNever;
  bool delivering_ = false;  // a task is posted for it
  bool left_ = false;
  MemberSnapshot snapshot_;
  bool snapshot_armed_ = false;
  std::uint64_t snapshot_changes_ = 0, snapshot_written_ = 0;  // the latter: of them are on the disk
  std::uint64_t conversation_ = 0;
  std::map<std::uint64_t, std::unique_ptr<Conversation>> conversations_;
  std::deque<std::uint64_t> states_;  // of them have brought one that is not taken in yet
};

}  // namespace discovery::gossip
