#pragma once

/// \file
/// A server of a Raft cluster in the world: the core (lib/cluster/raft/core.h) with a disk, a clock and
/// connections. It does what the core says and tells it what came of that; what may be said and done when is
/// decided there.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/raft/core.h"
#include "lib/cluster/raft/log_store.h"
#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/raft/staged_files.h"
#include "lib/cluster/raft/watermark.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"

namespace discovery::raft {

/// Brings messages to other servers. Threads: the loop's.
class Transport {
 public:
  using Receive = UniqueFunction<void(Message)>;

  virtual ~Transport() = default;
  /// What comes in goes to `receive`, never inside a call of send(). Once, and before all else.
  virtual void start(std::string id, Receive receive) = 0;
  /// Sends a request to where `to` says, or an answer to whoever has asked: its ticket is that of the
  /// request. Each request but TimeoutNow gets an answer, which may be lost_answer().
  virtual void send(const Server& to, Message message) = 0;
  /// Where `server` is reached now, which the Raft configuration may not say yet.
  virtual const std::string& address_of(const Server& server) const { return server.address; }
};

class SnapshotTransfer;
struct Storage;

/// An index after `last` that a lost history cannot have reached: the time in microseconds, since no cluster
/// sustains a million entries a second. A fixed distance would repeat when one backup is used twice.
Index index_after_lost_history(Index last, std::chrono::system_clock::time_point now);

/// Somebody who waits for an entry that he has proposed.
class Proposal {
 public:
  virtual ~Proposal() = default;
  /// The entry does not come here. kNotLeader, kUnavailable, kResourceExhausted, kCancelled: nothing was
  /// changed; kUnknownOutcome: it may be accepted yet.
  virtual void fail(Status why) = 0;
};

/// A command that was accepted.
struct Accepted {
  const Entry* entry = nullptr;
  Proposal* own = nullptr;  ///< what propose() was given with it here, or null
};

/// Whom the log is for. Its calls come from the loop, in order, and never inside a call of Node but start().
/// They may call the node, and must not destroy it.
class Consumer {
 public:
  /// Applies accepted commands in their order, and takes from the front of `commands` what it has applied;
  /// the rest comes again in a later turn.
  /// What a command fails with is no failure here: it is alike everywhere. kResourceExhausted: there is no
  /// memory, and what is left comes again; anything else, as kDataLoss: this server cannot read a command,
  /// and must go no further. See also Node::pause_applying().
  virtual Status apply(std::span<const Accepted>& commands) = 0;
  /// What writes the state with all that was applied so far. It is called once, on another thread, while
  /// others go on to change the state, and destroyed there. Null: not now. See also Node::pause_applying().
  virtual WriteState snapshot() = 0;
  /// With StateIn::kDisk: makes the state durable, and returns the index of its last command or snapshot. A
  /// failure other than kResourceExhausted is fatal. See also Node::pause_applying().
  virtual Result<Index> persist() { return Index{0}; }
  /// Entries were applied, so there may be room for more commands.
  virtual void progressed() {}
  /// Replaces the state. `last` is the last entry that is in it. kDataLoss. See also Node::pause_applying().
  virtual Status restore(Index last, const base::Blob& state) = 0;
  /// This server leads, and all that was accepted before was applied here; or it leads no more.
  virtual void lead(bool leads) = 0;
  /// The term, the leader or the members are others than before.
  virtual void changed() {}
  /// Until when the applied state is the latest in the cluster; zero: it may not be. Called after each turn,
  /// and before any message that could let another server show a later state.
  virtual void set_lease(Time /*until*/) {}
  /// Whether another server is known to stage snapshots, rather than install them before they are committed.
  virtual bool stages_snapshots(const std::string& /*id*/) const { return true; }
  /// A CommandRequest or CommandReply has come: they belong to a Router, if there is one.
  virtual void receive(Message&& /*message*/) {}

 protected:
  ~Consumer() = default;
};

/// Totals since a node started, for metrics.
struct NodeStats {
  std::uint64_t elections = 0;    ///< terms in which it was a candidate
  std::uint64_t leaderships = 0;  ///< terms in which it led
  std::uint64_t restores = 0;     ///< snapshots installed while running
  Duration last_restore{};        ///< time taken by the latest restore, at startup or later
  Duration busy{};                ///< time spent driving the core, `applying` included
  Duration applying{};            ///< time spent in the state machine
};

struct NodeOptions {
  CoreOptions core{};       ///< with the server's id
  std::string directory{};  ///< of its own
  std::string address{};    ///< its own, for a recovery as the only member
  /// Who belongs to a cluster that begins; alike on all its first servers. Where there are data they say
  /// that. Empty: waits to be added to one.
  std::vector<Server> bootstrap{};
  /// False: `bootstrap` counts only for data that are there and name nobody, as a server that was always
  /// alone has written them.
  bool bootstraps_new = true;
  /// Who belongs to the cluster from now on, whatever the data say: an operator's way out where a majority
  /// is lost for good. Alike on all of them, and none may run meanwhile. Empty: as the data say.
  std::vector<Server> recover{};
  /// Whether the log continues at index_after_lost_history() after a recovery. REQUIRES: `snapshots` is null.
  bool skips_lost_indexes = false;
  /// Whether a server without a cluster ID may follow a non-member into that cluster. Null: it may.
  std::function<bool(ClusterId)> may_join{};
  Index last_index = 0;  ///< a new log's first command follows this one; only for a server that is alone
  std::shared_ptr<const LogBackend> log = file_log_backend();
  std::shared_ptr<SnapshotStore> snapshots{};  ///< null: files in `directory`
  /// Bytes a second at which a state goes to a server of our own kind; 0: as fast as it can.
  std::uint64_t snapshot_rate = std::uint64_t{64} << 20;
  /// So many bytes of entries make a snapshot, once they take about as long to replay as the last one takes
  /// to restore; four a second at most.
  std::uint64_t snapshot_bytes = std::uint64_t{4} << 20;
  Duration timeout = std::chrono::seconds(30);  ///< for whoever names none
  /// Told once why this server takes no part any more: its disk, or a command that it cannot read.
  std::function<void(Status)> on_fatal{};
  /// With kDisk, the log is compacted after checkpoints, and the state is written only for other servers.
  StateIn state_in = StateIn::kMemory;
};

/// The end of a server's log, before any recovery.
struct FoundLog {
  Position last{};
  Index committed = 0;  ///< a lower bound
  Configuration members{};
};

/// Threads: the loop's. Blocks: start() and bootstrap() only.
class Node {
 public:
  /// `transport` may be null for a server that is alone. All outlive the node.
  Node(env::Env& env, NodeOptions options, Consumer& consumer, Transport* transport);
  /// Those who wait are told that it has stopped.
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Brings the state back and takes up its part. A server that is alone leads when this returns, unless its
  /// disk is full. kDataLoss, kFailedPrecondition (a newer version's data) and what the disk says; the
  /// message says what to do.
  Status start();
  /// Instead of start(), and without changing the consumer's state: reads the log, and with
  /// NodeOptions::recover also repairs it and appends the recovery. Errors: as start().
  Result<FoundLog> open_offline();
  /// Whether this server knows of a cluster, or ever has.
  bool has_cluster() const noexcept;
  /// Whether the log ends with a recovery that no leader has followed yet.
  bool awaits_survivors() const;
  /// Founds a cluster as with NodeOptions::bootstrap, unless has_cluster(). It replaces core(), and calls the
  /// consumer as start() does. A failure of the disk is fatal.
  void bootstrap(const std::vector<Server>& servers);

  /// Puts a command into the log. `own` comes back to Consumer::apply(), or fails, after `timeout` at the
  /// latest (0: the node's own).
  void propose(base::Text data, Duration timeout, std::unique_ptr<Proposal> own);
  /// Calls `passed` when all that was accepted before this call can be read here, on any server.
  /// kUnavailable: until `timeout` there was no leader whom a majority confirms.
  void barrier(Duration timeout, UniqueFunction<void(Status)> passed);
  /// Completes all pending barriers with `why`.
  void cancel_barriers(const Status& why);
  /// Whether all that was accepted can be read here at once: it leads, and nobody else can.
  bool reads_at_once() const;

  /// For a consumer that moves long work off the loop, inside apply(), restore(), snapshot() or persist():
  /// that call is not done, and is repeated after resume_applying(). Consensus goes on meanwhile.
  /// REQUIRES: may_pause().
  void pause_applying() noexcept { paused_ = true; }
  void resume_applying();
  /// False during start(), which applies everything before it returns.
  bool may_pause() const noexcept { return core_ != nullptr && !starting_; }

  /// Where its files are.
  const std::string& directory() const noexcept { return options_.directory; }

  /// Changes who belongs to the cluster; `done` is called when that is accepted, or will not be. A new voter
  /// has no vote until it has the log: else nothing might be accepted meanwhile. A change waits for the one
  /// that is under way. Errors: as Core::change(), and kUnknownOutcome.
  void change(const Change& change, UniqueFunction<void(Status)> done);
  /// As change() for a new voter, but a non-voting member must catch up too.
  void add_voter(const Change& change, UniqueFunction<void(Status)> done);
  /// Replaces the state of all servers or of none, after what was proposed before and after the index `from`.
  /// `done` is called when that is committed, and applied here; other changes are refused until then. `state`
  /// is called once all earlier entries are applied, and its result owns its bytes. Errors: as propose().
  /// REQUIRES: NodeOptions::snapshots is null.
  void replace(UniqueFunction<base::Blob()> state, Index from, UniqueFunction<void(Status)> done);
  /// Hands leadership over, see Core::transfer(); `done` is called when this server leads no more. Errors
  /// as there, and kUnavailable: nobody has taken over in time.
  void transfer(std::string_view to, UniqueFunction<void(Status)> done);

  /// Gets the index of a snapshot. kFailedPrecondition: nothing was applied yet; kUnavailable.
  using SnapshotDone = UniqueFunction<void(Result<Index>)>;
  /// Stores a state elsewhere. Runs on a worker.
  using Export = std::function<Status(SnapshotMeta, const WriteState&)>;
  /// Takes a snapshot of at least what is applied now, and compacts the log; or only gives it to `target`.
  void request_snapshot(Export target, SnapshotDone done);

  /// Whether this server may campaign.
  void set_electable(bool electable) { core_->set_electable(electable); }
  void set_origin(Origin origin) { core_->set_origin(origin); }

  const Core& core() const noexcept { return *core_; }
  const NodeStats& stats() const noexcept { return stats_; }
  bool leads() const noexcept { return leads_; }
  Index applied() const noexcept { return applied_; }
  /// The uncompressed size of the last snapshot and of the entries that were applied since.
  std::uint64_t replay_bytes() const noexcept { return state_bytes_ + bytes_since_snapshot_; }
  /// Whether nobody waits for a command or a change of members.
  bool idle() const noexcept { return waiting_.empty() && !replacement_; }
  /// Whether a restore that was requested here is in progress.
  bool replacing() const noexcept { return replacement_.has_value(); }
  /// Whether a restore or a membership change is in progress, which a new leader would not complete.
  /// The promotion of a server that is down does not count.
  bool reconfiguring() const;
  /// Why the cluster has no working leader, if this server knows more than that; otherwise empty. A literal.
  std::string_view obstacle() const noexcept;
  /// Describes a recent contact with a server of another cluster; otherwise empty.
  std::string_view conflict() const;
  /// Why it takes no part any more; ok if it does.
  const Status& broken() const noexcept { return broken_; }
  /// The leader as the configuration has it; null if none is known.
  const Server* leader() const { return core_->configuration().find(core_->leader()); }

 private:
  /// The fixed cost of applying an entry, expressed in bytes.
  static constexpr std::size_t kEntryCost = 1024;

  struct Waiting {
    Index index = 0;
    std::uint64_t term = 0;
    Time due{};
    std::unique_ptr<Proposal> own{};
  };
  struct Reader {
    std::uint64_t id = 0;
    Time due{};
    UniqueFunction<void(Status)> passed{};
    Index index = 0;    ///< 0: not known yet
    bool asked = true;  ///< else it is to be asked for again
    bool failed = false;
  };
  /// A server that will have a vote once it has the log.
  struct Staged {
    Change change{};
    Index goal = 0;  ///< the last entry when it was looked at last
    int rounds = 0;  ///< how often it has reached its goal
    UniqueFunction<void(Status)> done{};
    bool cancelled = false;  ///< a later change made it a non-voter
  };
  /// A restore, from the request until it is applied.
  struct Replacement {
    UniqueFunction<base::Blob()> state{};  ///< null once the leader has begun to store it
    Index from = 0;
    std::uint64_t term = 0;  ///< in which it was requested
    Time due{};              ///< for earlier entries to commit
    UniqueFunction<void(Status)> done{};
  };
  /// A leader's attempt to bring a staged snapshot to a quorum.
  struct Spreading {
    Time due{};
    bool irrevocable = false;  ///< it was sent to a server that may install it at once
  };
  /// What the disk does in one go.
  struct Job {
    std::optional<Write> write{};
    std::vector<Load> loads{};
    Index drop_until = 0;
    Watermark watermark{};      ///< after `write`; `durable` is 0 if that adds nothing to the log
    Index unreadable_from = 0;  ///< the start of a load whose entries are damaged or gone
    Status result{};
    Status compacted{}, read{};  ///< failures that do not stop the server
    Index first = 0;
    std::vector<std::vector<Entry>> loaded{};
  };
  /// What is to be applied: a state, or an entry.
  struct Step {
    std::optional<SnapshotRequest> restore{};
    Entry entry{};
  };
  struct SnapshotOrder {
    bool checkpoint = false;
    std::optional<SnapshotMark> mark{};  ///< nothing: at the last applied entry, once its turn comes
    Export target{};
    SnapshotDone done{};  ///< null for the node's own
  };
  /// Waits for an entry that the consumer never sees, such as a change of members.
  class OwnProposal final : public Proposal {
   public:
    explicit OwnProposal(UniqueFunction<void(Status)> done) : done_(std::move(done)) {}
    void fail(Status why) override { done_(std::move(why)); }

   private:
    UniqueFunction<void(Status)> done_;
  };

  std::string path(std::string_view name) const { return options_.directory + "/" + std::string(name); }
  void note(Level level, const std::string& message) { env_.log().write(level, "raft", message); }
  Time now() const { return env_.clock().monotonic(); }

  Status write_first_members(const std::vector<Server>& servers, bool founds, Storage& storage);
  Status impose_members(const Configuration& members, Storage& storage);
  Status undo_pending_recovery(Storage& storage);
  Result<Storage> load_storage(const Configuration& imposed, bool repairs);
  Status load_state(const Storage& storage);
  Status start_core(Storage storage);
  void take_first_turn();
  void note_recovery(const Entry& applied);
  void skip_lost_indexes();

  bool admits(const Message& message) const;
  void refuse(const Message& request);
  std::string report_conflict(const Message& message);
  void stop_diverged();

  void settle_soon();
  void settle();
  void arm();
  Time read_lease() const;
  void receive(Message message);
  void deliver(Message message);
  void send(Message message);
  void send_snapshot(Message message);
  bool answers(std::string_view id) const;

  void tend_staging();
  void store_staged(const SnapshotRequest& snapshot, UniqueFunction<void(Status)> done);
  void queue_snapshot(Message message);
  void store_incoming();
  void send_staged(Message message);
  void watch_spreading();
  void sweep_staged();
  void begin_replacement();
  void commit_replacement(SnapshotRequest snapshot);
  void end_replacement(Status status);

  void report_role();
  void report_followers();
  void report_failure(std::string_view action, const Status& status);

  Watermark watermark_at(Index durable) const;
  void begin_job();
  void run(Job& job);
  Status write(const Write& write);
  Status install(const SnapshotRequest& snapshot);
  Status make_room(const Write& write);
  void keep_reserve();
  void land(Job& job);
  void begin_chores();

  void apply();
  bool may_apply(const Step& step) const;
  Status restore_next();
  Status apply_commands(std::size_t& room);
  void finish(const Entry& entry);
  void wait(Index index, Time due, std::unique_ptr<Proposal> own);
  /// Who waits for an entry, or null; `from` goes on to where those for later ones begin at the earliest.
  Proposal* own(const Entry& entry, std::deque<Waiting>::const_iterator& from) const;
  template <class Which>
  void fail_waiting(Which&& which, const Status& why);
  void take_answers(const std::vector<ReadAnswer>& answers);
  void ask_again();
  void answer_readers();
  void promote_staged();
  bool changes_members() const;
  void change_next();
  void finish_transfer();
  void follow_leadership();
  void watch();
  void end_late();
  bool log_piles_up() const;
  bool replay_is_long() const;
  void snapshot_if_due();
  void checkpoint_if_due();
  bool follower_needs_log() const;
  bool state_follows_log() const;
  bool may_snapshot() const;
  void order_snapshot(SnapshotOrder order);
  void take_snapshot();
  void capture_state();
  void write_snapshot(SnapshotMeta meta, WriteState write);
  void finish_snapshot(const Result<Index>& oldest, std::uint64_t bytes);
  void break_down(const Status& why, std::string_view remedy = {});
  void end_all(Status why, const Status& unknown);

  env::Env& env_;
  env::BackgroundTask snapshot_task_{env_, "snapshot"};
  env::BackgroundTask compaction_task_{env_, "files", "compacting the Raft log"};
  const NodeOptions options_;
  Consumer& consumer_;
  Transport* const transport_;
  const std::shared_ptr<SnapshotStore> snapshots_;
  /// Null with the host's own snapshot store. Such a cluster has no restores, so its snapshots are committed.
  const std::unique_ptr<StagedFiles> staged_files_;
  const std::unique_ptr<SnapshotTransfer> transfer_;  ///< null without a transport
  std::unique_ptr<LogStore> store_;
  WatermarkFile watermark_{env_.files(), path("watermark")};
  ClusterId saved_cluster_ = 0;  ///< used by the disk's thread after the start
  std::unique_ptr<Core> core_;
  Status broken_;

  bool starting_ = false;
  bool settling_ = false;  ///< a turn is under way or posted
  bool job_runs_ = false;
  bool installing_ = false;     ///< it writes a snapshot from a leader
  std::optional<Write> write_;  ///< what waits for the disk
  Watermark write_watermark_;
  std::vector<Load> loads_;
  Index drop_until_ = 0;

  std::deque<Step> steps_;
  bool paused_ = false;  ///< the consumer works on the first step, or on the first snapshot order
  bool step_begun_ = false, capture_begun_ = false;  ///< which of them must be offered again
  bool apply_delayed_ = false;                       ///< after kResourceExhausted
  /// The state machine's index at the start. It exceeds `applied_` while a damaged log is repaired.
  Index stored_index_ = 0;
  std::optional<Time> restore_began_;
  Index applied_ = 0;
  std::deque<Waiting> waiting_;  ///< by their indexes
  std::vector<Reader> readers_;  ///< by their ids
  std::uint64_t last_reader_ = 0;
  bool asks_again_ = false;  ///< for those whose reads nobody could answer
  bool watching_ = false;    ///< for those whose time is over
  std::vector<Staged> staged_;
  std::vector<Staged> queued_;  ///< changes that wait for another one
  UniqueFunction<void(Status)> handed_over_;
  std::optional<Replacement> replacement_;
  std::optional<Spreading> spreading_;
  std::optional<Message> incoming_;  ///< a leader's snapshot that waits to be stored
  Time store_again_at_{};            ///< after a failure
  bool staging_busy_ = false;        ///< `staging_worker_` runs
  bool sweep_due_ = true;
  Position swept_for_{};  ///< the staged snapshot at the last sweep
  Index installed_ = 0;   ///< the latest snapshot that replaced the log
  /// A recovery was applied, and its indexes are not skipped yet. No snapshot may hide that from a restart.
  bool skip_due_ = false;
  bool skipping_ = false;
  bool leads_ = false;
  std::uint64_t ready_in_ = 0;  ///< the term of the latest leadership here
  Index ready_at_ = 0;          ///< what was accepted before it

  std::uint64_t bytes_since_snapshot_ = 0;
  std::uint64_t bytes_in_snapshot_ = 0;        ///< of those, the ones that the running snapshot covers
  std::uint64_t bytes_between_snapshots_ = 0;  ///< of entries that are kept for the older one
  std::uint64_t state_bytes_ = 0;              ///< of the last snapshot
  bool snapshotting_ = false;                  ///< snapshots are being written or read
  std::vector<Message> snapshot_requests_;     ///< waiting for the snapshot that is being loaded
  std::deque<SnapshotOrder> snapshot_orders_;  ///< the first may be in progress
  std::optional<SnapshotMark>
      full_snapshot_;  ///< the latest one with a state, until a checkpoint replaces it
  Time burst_counts_until_{};
  Time no_snapshot_before_{};         ///< after the last one
  std::atomic<bool> ending_ = false;  ///< a snapshot that is being written is of no use any more

  NodeStats stats_;
  bool reported_abstaining_ = false;
  Role reported_role_ = Role::kFollower;
  std::uint64_t reported_term_ = 0;
  std::string reported_leader_;
  Time role_since_{}, next_failure_report_{};
  std::string conflict_;
  Time conflict_at_{}, next_conflict_report_{};
  std::set<std::string> unreachable_;  ///< IDs of followers that were logged as such

  Time armed_ = kNever;
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> timer_, late_, again_;
  env::DelayedTasks later_;
  // Their work uses what is above.
  const std::unique_ptr<env::Workers> disk_;
  const std::unique_ptr<env::Workers> snapshot_worker_, staging_worker_, chores_;
};

template <class Which>
void Node::fail_waiting(Which&& which, const Status& why) {
  if (std::none_of(waiting_.begin(), waiting_.end(), which)) return;
  std::deque<Waiting> kept, failed;
  for (Waiting& each : waiting_) (which(each) ? failed : kept).push_back(std::move(each));
  waiting_ = std::move(kept);  // first: who is told may propose again
  for (const Waiting& each : failed) each.own->fail(why);
}

}  // namespace discovery::raft
