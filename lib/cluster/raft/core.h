#pragma once

/// \file
/// Consensus: Raft (https://raft.github.io/raft.pdf) by the rules that hashicorp/raft's servers keep among
/// themselves, so that they can be members of the same cluster. All of it is in a pure class that is told
/// what happens and says what to do; lib/cluster/raft/node.h does it.
///
/// Beyond the paper: nobody stands who would not win (pre-vote); nobody votes against a leader whom it hears;
/// a leader that hears no majority any more gives up, and until then answers reads without asking (lease);
/// members change one at a time; a snapshot is staged like an uncommitted entry (core_staging.cc).

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/raft/configuration.h"
#include "lib/cluster/raft/freshness.h"
#include "lib/cluster/raft/hard_state.h"
#include "lib/cluster/raft/log.h"
#include "lib/cluster/raft/log_store.h"
#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/progress.h"
#include "lib/foundation/base/draw.h"
#include "lib/foundation/base/text.h"

namespace discovery::raft {

struct CoreOptions {
  std::string id{};
  /// A follower that hears nothing for this long, and up to as long again, stands for election; a leader that
  /// hears no majority for this long gives up. Heartbeats are ten times as frequent. All servers should have
  /// about the same; a follower has more patience with a leader whose heartbeats are slower.
  Duration election_timeout = std::chrono::seconds(1);
  /// The shortest election timeout that any member may have, which bounds the lease; 0: all have this one's.
  Duration shortest_timeout{};
  /// Heartbeats are at least this frequent, however patient followers are; 0: only as above.
  Duration heartbeat{};
  /// How long followers may wait to hear that something is committed if there is nothing else to tell them.
  Duration commit_delay = std::chrono::milliseconds(10);
  std::size_t batch_bytes = std::size_t{1} << 20;   ///< of entries in one message
  std::size_t window_bytes = std::size_t{8} << 20;  ///< of entries on their way to one server
  std::size_t write_bytes = std::size_t{8} << 20;   ///< of entries that go to the disk together
  std::size_t kept_bytes = std::size_t{16} << 20;   ///< of entries in memory, for followers that are late
  /// Of entries that were not applied yet; beyond it nothing new is taken, from callers or from a leader.
  std::size_t max_unapplied_bytes = std::size_t{256} << 20;
  /// A random number for the ID that this server proposes if it leads a cluster without one; 0: it proposes
  /// none.
  ClusterId new_cluster_id = 0;
};

/// \name What comes out of a Core
/// @{

/// What the disk has to do, in this order. There is one at a time: the next one has gathered when
/// Core::written() says that this one is safe.
struct Write {
  std::optional<HardState> hard_state{};
  std::optional<SnapshotRequest> snapshot{};  ///< becomes the latest one, and all entries go
  std::optional<Index> cut_behind{};
  std::vector<Entry> entries{};
  bool restages = false;  ///< `staged`, or its absence, replaces the staged log on disk
  std::optional<StagedLog> staged{};
};
/// Entries that are not in memory any more, to be read for a follower; see Core::loaded().
struct Load {
  std::string to{};
  Index from = 0;
  std::size_t bytes = 0;
};
/// The answer to Core::read(). The state may be read when the entry `index` was applied; 0: nobody is known
/// to lead.
struct ReadAnswer {
  std::uint64_t id = 0;
  Index index = 0;
};

/// Whoever drives a Core takes this after each call, and does all of it.
struct Output {
  std::vector<Message> messages{};
  std::optional<Write> write{};
  std::optional<SnapshotRequest> restore{};  ///< takes the state's place, before what follows is applied
  std::vector<Entry> committed{};            ///< to be applied, in this order
  std::vector<ReadAnswer> reads{};
  std::vector<Load> loads{};
  bool changed = false;  ///< who leads, the own role, the term, or who belongs to the cluster
  /// The leader's log contradicts what is committed here, so this server must stop. The leader has another
  /// history: it belongs to a cluster without an ID, has lost a restore, or has recovered from lost quorum.
  bool forsaken = false;
  Status disk_fault{};  ///< why the leader is giving up its leadership
};
/// @}

enum class Role : std::uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

/// What the peers of a server that started with an empty disk say about it.
enum class Origin : std::uint8_t { kUnknown, kNew, kLostData };

/// The lowest bit of a cluster ID says whether it is in the first entry after the founding configuration.
inline ClusterId make_cluster_id(std::uint64_t random, bool at_founding) {
  return random << 1 | (at_founding ? 1 : 0);
}
inline bool dates_from_founding(ClusterId id) { return (id & 1) != 0; }

/// The refusal of a change during a restore.
inline Status restore_in_progress() {
  return {Code::kUnavailable, "a snapshot is being restored; nothing was changed"};
}

/// One server's part in the agreement. Pure: it is told the time, and its random numbers follow from a seed.
/// Threads: not shared.
class Core {
 public:
  /// Goes on with what the disk has: `log` with all entries that are there. `snapshot` is the latest one.
  Core(CoreOptions options, HardState hard, SnapshotMark snapshot, Log log, std::uint64_t seed, Time now,
       std::optional<StagedLog> staged = std::nullopt);

  /// \name What happens
  /// After each of them take() is to be called.
  /// @{
  /// REQUIRES: admits(); a snapshot that would_stage() is on disk, unless it is marked as committed.
  void receive(Time now, Message message);
  /// It is next_wake(), or later.
  void wake(Time now);
  Time next_wake() const noexcept;
  /// When the next heartbeats are due; kNever unless this server leads.
  Time next_heartbeat() const noexcept { return heartbeat_at_; }
  /// The write is safe on the disk.
  void written(Time now);
  /// The disk was full: nothing of the write counts, and it will be given out again later. What nobody else
  /// can have is taken back: last() says how much stays.
  void not_written(Time now);
  /// All entries up to here were applied.
  void applied(Index index);
  /// The last entry in the latest snapshot.
  Index snapshot_index() const noexcept { return snapshot_.last.index; }
  /// A snapshot of the state is safe on the disk.
  void snapshot_saved(SnapshotMark mark) {
    if (mark.last > snapshot_.last) snapshot_ = std::move(mark);
  }
  /// The disk has no entries up to here any more; they are in a snapshot.
  void dropped(Index until) { stored_log().drop_until(until); }
  /// What a Load asked for; nothing if it is not there.
  void loaded(Time now, std::string_view to, std::vector<Entry> entries);
  /// @}

  /// \name What somebody wants
  /// After each of them take() is to be called; several may come before it, and then go together.
  /// @{
  /// Puts an entry into the log, and returns its index. It is accepted if it comes out to be applied with the
  /// same term. kNotLeader, kUnavailable (leadership is being handed over), kResourceExhausted.
  Result<Index> propose(Time now, EntryType type, base::Text data, base::Text extensions = {});
  /// Changes who belongs to the cluster. Errors: as propose() and changed(), and kFailedPrecondition while
  /// another change is under way.
  Result<Index> change(Time now, const Change& change);
  /// The position for a snapshot that replaces the state: after the last entry and after `from`. kNotLeader,
  /// kUnavailable, and kFailedPrecondition until the whole log is committed and applied.
  Result<SnapshotMark> plan_replacement(Index from) const;
  /// Stages a snapshot that is on disk with such a mark. It is committed like an entry, and nothing can be
  /// proposed until then. Returns the index of a no-op entry that follows it. Errors: as plan_replacement(),
  /// and kUnavailable if the mark is outdated.
  Result<Index> replace(Time now, SnapshotRequest snapshot);
  /// Makes a leader whose staged snapshot does not reach a quorum step down, so that others can go on without
  /// it. With `discard`, it also drops a snapshot of its own term.
  void abandon_staged(Time now, bool discard);
  /// Asks from which entry on a read sees all that was accepted before this call.
  void read(Time now, std::uint64_t id);
  /// Lets somebody else lead: the given one, or the one with most of the log. It has an election timeout for
  /// it; see transferring(). kNotLeader, kNotFound, kFailedPrecondition.
  Status transfer(Time now, std::string_view to = {});
  /// Whether this server may lead. One that cannot apply what the log has must not.
  void set_electable(bool electable) { electable_ = electable; }
  void set_origin(Origin origin) { origin_ = origin; }
  /// The log was committed up to `index` before the restart, so no leader may replace those entries.
  void remember_commit(Index index) { earlier_commit_ = std::min(index, stored_log().last().index); }
  /// The state machine has applied the log up to `index` before the restart. Precedes all other calls.
  void resume_at(Index index) { commit_ = given_ = applied_ = std::max(applied_, index); }
  /// @}

  Output take();

  /// The committed ID of this server's cluster; 0: it has none yet.
  ClusterId cluster_id() const noexcept { return hard_.cluster; }
  /// What its messages say of its cluster.
  ClusterClaim claim() const noexcept;
  /// False for a request that comes from another cluster, or may.
  bool admits(const Message& message) const;
  /// The highest commit index that it knows, also from before a restart.
  Index known_commit() const noexcept { return std::max(commit_, earlier_commit_); }
  /// Whether there is no other vote than its own.
  bool is_alone() const { return configuration().voters() == 1 && configuration().votes(options_.id); }

  Role role() const noexcept { return role_; }
  std::uint64_t term() const noexcept { return hard_.term; }
  /// The id of the leader; empty if none is known.
  const std::string& leader() const noexcept { return leader_; }
  /// Whether it leads, and all that was accepted before has come out to be applied.
  bool ready() const noexcept { return role_ == Role::kLeader && commit_ >= term_start_; }
  /// Until then nobody else can lead, so that reads need not ask. 0: there is no such time.
  Time lease_until() const;
  bool transferring() const noexcept { return transfer_.has_value(); }
  Index commit() const noexcept { return commit_; }
  Position last() const noexcept { return log_.last(); }
  /// The last entry that is on this server's disk.
  Index durable() const noexcept { return staged_ ? staged_->durable : durable_; }
  /// The same without a staged snapshot and its entries.
  Index installed() const noexcept { return durable_; }
  /// Whether the unapplied entries leave room for a command. One of any size fits when there are none.
  bool has_room(std::size_t bytes) const noexcept {
    const std::uint64_t backlog = log_.bytes_behind(applied_);
    return backlog == 0 || backlog + bytes <= options_.max_unapplied_bytes;
  }
  /// Whether the latest write failed for lack of space.
  bool disk_full() const noexcept { return full_until_ != Time{}; }
  /// See HardState::recovering.
  bool recovering() const noexcept { return hard_.recovering; }
  /// See HardState::repairing.
  bool repairing() const noexcept { return hard_.repairing; }
  /// Whether it has stayed out of an election because it is recovering, and no leader is known.
  bool abstaining() const noexcept { return abstained_ && hard_.recovering && leader_.empty(); }
  /// Whether a survivor that recovered without a term leap has more entries, and no leader is known.
  bool outranked() const noexcept { return outranked_ && log_.last_before_recovery() != log_.last(); }
  /// The snapshot at the base of log() that is not known to be committed, or null.
  const SnapshotRequest* staged() const noexcept { return staged_ ? &staged_->snapshot : nullptr; }
  /// Whether receive() would stage this snapshot.
  bool would_stage(const Message& message, const SnapshotRequest& request) const;
  /// Whether the disk needs no staged snapshot but staged().
  bool staging_written() const noexcept;
  const Log& log() const noexcept { return log_; }
  const Configuration& configuration() const noexcept { return log_.configuration(); }
  /// Whom it sends the log to, while it leads.
  const std::vector<Progress>& followers() const noexcept { return followers_; }
  /// When it last heard from a leader, or from a quorum as the leader; 0: never. Not updated while it leads.
  Time last_contact() const noexcept { return contact_; }
  /// When its applied state was last known to be current; 0: never. Not updated while it leads.
  Time current_at() const noexcept { return freshness_.current_at(); }
  const CoreOptions& options() const noexcept { return options_; }

  /// More terms and entries than this nobody has seen; who names one is no server.
  static constexpr std::uint64_t kMaxNumber = std::uint64_t{1} << 62;
  /// Reads that wait at a time, for one server; more are answered with 0.
  static constexpr std::size_t kMaxReads = 65536;

 private:
  /// A message that says something that the disk must know first.
  struct Waiting {
    Index entries = 0;           ///< up to here
    std::uint64_t promises = 0;  ///< the terms and votes so far
    Message message{};
  };
  /// What is with the disk.
  struct Writing {
    Time began{};
    Index behind = 0, last = 0;
    std::uint64_t promises = 0;
    std::optional<Index> cut{};
    std::optional<SnapshotRequest> snapshot{};
    bool restages = false;
    Index staged_last = 0;
    /// \name At a leader, to tell whether the followers' disks have stalled too
    /// @{
    Index awaited = 0;  ///< the next entry that they must store
    Time awaited_since{}, shared_until{};
    /// @}
  };
  struct Staged {
    SnapshotRequest snapshot{};
    Log previous;       ///< the log that becomes current again if the snapshot is discarded
    Index durable = 0;  ///< the last staged index on disk
  };
  struct Read {
    std::uint64_t id = 0, round = 0;
    Index index = 0;
    std::string from{};  ///< a follower; empty: a caller here
    Ticket ticket{};
  };
  struct Transfer {
    std::string to{};
    Time deadline{};
  };

  /// \name The rules that all safety hangs on
  /// @{
  /// Whether an entry is in this log, as in that of whoever leads: what is committed is alike everywhere. A
  /// staged snapshot stands for the entries before it, unless one of them excludes it.
  bool has(const Position& entry) const noexcept {
    if (staged_ && entry.index <= log_.base().index) return !excludes_staged(entry);
    return entry.index <= commit_ || log_.term(entry.index) == entry.term;
  }
  /// Whether a log with this entry cannot contain the staged snapshot, since terms never fall along a log.
  bool excludes_staged(const Position& entry) const noexcept {
    if (!staged_) return false;
    const Position& base = log_.base();
    return entry.index == base.index ? entry.term != base.term
                                     : entry.index < base.index && entry.term > base.term;
  }
  /// Whether a leader has another entry where this server has one that it took for committed.
  bool contradicts(const Position& entry) const noexcept {
    if (entry.index > known_commit()) return false;
    if (const auto known = stored_log().term(entry.index)) return *known != entry.term;
    const std::uint64_t later = stored_log().base().term;
    return later > 0 && entry.term > later;
  }
  /// Whether a server that may have lost its disk stays out of an election. A candidate with no more than the
  /// first configuration is founding the cluster, so there is nothing to have lost.
  bool abstains(const Position& candidate) const noexcept {
    if (hard_.repairing) return true;
    if (!hard_.recovering || origin_ == Origin::kNew) return false;
    return origin_ == Origin::kLostData || candidate.index > 1;
  }
  /// Whether a candidate has all that may be committed. A survivor that joins a recovery late can have the
  /// later term without that.
  bool is_complete(const Position& candidate) const noexcept {
    return candidate >= log_.last() && candidate.index >= commit_;
  }
  /// Whether the vote of this term is still there for somebody.
  bool may_vote_for(std::string_view candidate) const noexcept {
    return hard_.voted_for.empty() || hard_.voted_for == candidate;
  }
  /// Whether this server has promised a leader not to help others into its place.
  bool has_promised(std::string_view candidate) const noexcept {
    return role_ == Role::kLeader || (now_ < promised_until_ && promised_to_ != candidate);
  }
  /// Whether a majority's having an entry makes it committed: entries of former terms may yet be replaced.
  bool counts(Index index) const noexcept { return index >= term_start_; }
  /// Whether the disk has all entries up to here.
  bool is_safe(Index index) const noexcept { return index <= durable(); }
  /// Whether the disk has the term, and the vote in it.
  bool is_promise_safe() const noexcept { return promises_ == safe_promises_; }
  /// Whether the configuration is one that cannot be taken back any more.
  bool is_settled() const noexcept { return log_.configuration_index() <= commit_; }
  /// @}

  void handle(Message& message, AppendRequest& request);
  void handle(Message& message, AppendReply& reply);
  void handle(Message& message, VoteRequest& request);
  void handle(Message& message, VoteReply& reply);
  void handle(Message& message, SnapshotRequest& request);
  void handle(Message& message, SnapshotReply& reply);
  void handle(Message& message, TimeoutNow& request);
  void handle(Message& message, ReadRequest& request);
  void handle(Message& message, ReadReply& reply);
  void handle(Message& /*message*/, CommandRequest& /*request*/) {}
  void handle(Message& /*message*/, CommandReply& /*reply*/) {}

  template <class Body>
  void answer(const Message& request, Body body, Index needs = 0);
  void post(Message message, Index needs);

  // Following, and standing for election.
  void promise(std::uint64_t term, std::string vote);
  void follow(std::uint64_t term, const std::string& leader);
  void hear_leader(const Message& message, bool heartbeat);
  void note_freshness(const AppendRequest& request);
  std::uint64_t stamp() const noexcept { return stamp_base_ + static_cast<std::uint64_t>(now_.count()); }
  bool disk_hangs() const noexcept;
  Duration patience() const noexcept;
  Duration up_to(Duration limit);
  Duration heartbeat_interval() const noexcept;
  bool may_lead() const;
  void campaign();
  void keep_election_open();
  void stand(bool transfer);
  void ask_for_votes(VoteRequest request);
  void note_survivor(const std::string& id, const Position& last);
  bool awaits_all_survivors(const std::vector<std::string>& votes);
  bool wins_with(const std::vector<std::string>& votes);
  bool is_sound(const Message& message, const AppendRequest& request) const;
  void cut_behind(Index index);
  void forsake(Index behind);
  void refuse_waiting(Index behind);
  void append_entry(Entry entry);
  void commit_up_to(Index index);
  void finish_recovery();
  void step_back();

  // Identity.
  void adopt_cluster(ClusterId id);
  bool lacks_identity() const noexcept;
  base::Text founding_identity() const;
  void propose_identity();

  // Staging.
  /// The log that the log store holds, or will.
  Log& stored_log() noexcept { return staged_ ? staged_->previous : log_; }
  const Log& stored_log() const noexcept { return staged_ ? staged_->previous : log_; }
  void stage(SnapshotRequest snapshot);
  void discard_staged();
  void install_staged();
  void note_staging();
  void restage(Index unchanged);

  // Leading.
  void lead();
  void stop_leading();
  Index append(EntryType type, base::Text data, base::Text extensions = {});
  Status may_append() const;
  void meet_members();
  Progress* follower(std::string_view id);
  const Progress* follower(std::string_view id) const;
  void tend();
  bool yield_for_disk();
  void send_heartbeats();
  void send_heartbeat(const Progress& to);
  void replicate(Progress& to);
  void send_entries(Progress& to, std::vector<Entry> entries);
  void tell_commit(Progress& to);
  void advance_commit();
  std::pair<bool, Index> fitness(const Progress& follower) const;
  void finish_change();
  void ask_to_stand(const Progress& successor);
  Time last_majority() const;
  void serve_reads();
  void answer_read(const Read& read, Index index);
  void ask_leader();

  bool has_to_write() const noexcept;
  void begin_write();

  const CoreOptions options_;
  const std::uint64_t stamp_base_;  ///< random, so that stamps from before a restart mean nothing
  base::Draw draw_;
  Time now_;
  HardState hard_;
  SnapshotMark snapshot_;
  Log log_;
  std::optional<Staged> staged_;
  bool restages_ = false;  ///< the staged log has changed since the disk was given it
  Origin origin_ = Origin::kUnknown;
  bool abstained_ = false;
  std::set<std::string> leapt_;  ///< survivors whose logs are known to have the term leap of a recovery
  bool outranked_ = false;
  std::optional<Time> unanimous_until_;  ///< see awaits_all_survivors()
  Index recovered_at_ = 0;  ///< recovery ends when the log is on disk up to here; 0: not known yet
  Role role_ = Role::kFollower;
  std::string leader_;
  bool electable_ = true;
  Index commit_ = 0, earlier_commit_ = 0;
  Index given_ = 0;     ///< the last entry that came out to be applied
  Index applied_ = 0;   ///< and the last one that was
  Index restored_ = 0;  ///< the last snapshot that came out to be restored

  std::uint64_t promises_ = 0, safe_promises_ = 0;  ///< how often the term or vote has changed; on the disk
  Index handed_ = 0;                                ///< the last entry that the disk was given
  Index durable_ = 0;                               ///< the last one that is safe there
  std::optional<Index> cut_;                        ///< what it has to take back before it gets more
  std::optional<SnapshotRequest> install_;
  std::optional<Writing> writing_;
  std::deque<Waiting> waiting_;
  Time full_until_{};  ///< the disk was full, and is not asked before
  Time full_since_{};

  Time election_at_{};
  Time contact_{}, heartbeat_{};  ///< when the leader was last heard, and its last heartbeat
  Duration pace_{};               ///< of its heartbeats
  bool leader_is_older_ = false;  ///< it runs Consul or a release before 0.4
  Index leader_commit_ = 0;       ///< the highest that the present leader has announced
  Duration backlog_left_{};       ///< while positive, messages may have waited in a socket
  Freshness freshness_;
  Time promised_until_{};
  std::string promised_to_;
  std::vector<std::string> votes_;      ///< for this term
  std::vector<std::string> pre_votes_;  ///< for the next term; empty unless it has asked for them
  Time election_open_until_{};          ///< it grants no pre-vote until then

  Index term_start_ = 0;  ///< the last of the entries that this leader appended on its election
  Time led_since_{}, heartbeat_at_ = kNever, commit_at_ = kNever;
  std::vector<Progress> followers_;
  std::optional<Transfer> transfer_;
  bool has_lease_ = false;
  std::uint64_t round_ = 0;  ///< the latest round of heartbeats that was sent for reads
  std::deque<Read> reads_;

  std::vector<std::uint64_t> own_reads_, asked_reads_;  ///< of a follower: to ask the leader for; asked
  std::uint64_t read_request_;                          ///< the latest one

  Output output_;
};

}  // namespace discovery::raft
