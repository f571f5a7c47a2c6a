#pragma once

/// \file
/// RaftNode: a program's own state, alike on several servers that agree on every change. It survives as long
/// as a majority of them does (Raft, https://raft.github.io/raft.pdf). What exactly is promised says
/// docs/raft.md.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/export.h>
#include <discovery/metric.h>
#include <discovery/raft_parts.h>
#include <discovery/status.h>
#include <discovery/tls.h>
#include <discovery/types.h>
#include <discovery/watch.h>

namespace discovery::api {
class RaftStack;
class RunningAgent;
}  // namespace discovery::api

namespace discovery::testing::inline v0 {
class Simulation;
}  // namespace discovery::testing::inline v0

namespace discovery::inline v0 {

/// Takes the next piece of a state. False: no more are wanted.
using SnapshotSink = std::function<bool(std::string_view)>;
/// Gives a whole state to a sink, piece by piece. False: it did not.
using SnapshotWriter = std::function<bool(const SnapshotSink&)>;

/// The state that is replicated: the host's. Each server has one, and all of them come to the same by the
/// same commands: what apply() does may depend on the state and the commands only, not on time, chance or the
/// server.
///
/// Threads: the calls come one after the other on the node's own thread, or the host's loop; they hold up the
/// node, so a millisecond is long. Who reads the state on other threads needs a lock of his own. Exceptions
/// that come out of it count as failures.
class StateMachine {
 public:
  /// A command that was accepted.
  struct Command {
    Index index = 0;          ///< its place in the log, which grows from command to command
    std::string_view data{};  ///< as it was proposed; valid during the call
    std::string result{};     ///< to be filled in, for who has proposed it: also what it was refused for
  };

  virtual ~StateMachine() = default;
  /// Applies all of these commands, which are accepted for good, in their order. A failure ends this server's
  /// part in the cluster: it is for commands that it cannot understand, e.g. of a newer version.
  virtual Status apply(std::span<Command> commands) = 0;
  /// What writes the state as it is now. It is called and destroyed on another thread, while apply() goes on:
  /// it has a copy, or shares what does not change.
  virtual SnapshotWriter snapshot() = 0;
  /// Replaces the state by one that a snapshot() has written, here or on another server.
  virtual Status restore(std::string_view state) = 0;
};

/// A server of a cluster.
struct RaftMember {
  std::string id{};       ///< unlike all others', and the same for as long as its data live
  std::string address{};  ///< where the others reach it: "10.0.0.1:7000", or a name with a port
  bool votes = true;      ///< else it has the state, and its absence keeps nobody from anything
};

/// What a server of a cluster is. It needs an id and a `data_dir`.
struct RaftOptions {
  std::string id{};       ///< this server's
  std::string address{};  ///< where the others reach it; empty: it is alone, and opens no port
  /// The IP address and port that it opens; empty: `address`, or the port of it on all addresses if it has a
  /// name.
  std::string listen{};
  std::string data_dir{};  ///< of its own: term and vote, log and snapshots
  /// Who belongs to a cluster that begins, this server among them; alike on all of them. Where there are data
  /// they say that, and this means nothing. Empty: waits until the others add it.
  std::vector<RaftMember> first_members{};
  /// A leader that is not heard for so long, and up to as long again, is replaced. Alike on all servers; well
  /// above what the network and a busy processor may take.
  Duration election_timeout = std::chrono::milliseconds(500);
  /// So many bytes of commands make a snapshot, four a second at most. A large state waits for more: until
  /// the commands, each counted as 512 bytes longer than it is, are half as large as the last snapshot.
  std::uint64_t snapshot_bytes = std::uint64_t{16} << 20;
  /// Bytes a second at which the state goes to a server that lacks it; 0: as fast as it can.
  std::uint64_t snapshot_rate = std::uint64_t{64} << 20;

  /// \name The host's own parts
  /// Each may be left out. Term and vote stay in `data_dir`.
  /// @{
  std::shared_ptr<LogStore> log_store{};            ///< null: files in `data_dir`
  std::shared_ptr<SnapshotStore> snapshot_store{};  ///< null: likewise
  std::shared_ptr<RaftTransport> transport{};       ///< null: TCP, at `listen`
  /// @}

  /// Mutual TLS for the built-in transport, on all servers or none. Needs a CA, a certificate and its key.
  /// With `server_name`, every peer's certificate must have that name. Without it, a certificate must match
  /// the host of its server's address, and any certificate of the CA may connect.
  TlsOptions tls{};
  /// Addresses of some members, through which a server that is not yet a member can call set_member().
  std::vector<std::string> contacts{};
};

/// How a cluster stands, as one of its servers sees it.
struct RaftView {
  std::uint64_t term = 0;  ///< goes up with each election
  std::string leader{};    ///< the id of who leads; empty: nobody, as far as this server knows
  bool leads = false;      ///< this server does, and its state has all that was accepted before
  std::vector<RaftMember> members{};
  bool removed{};    ///< a peer reports that this server is no longer a member; it has stopped campaigning
  bool lost_data{};  ///< a peer knows this ID with another `data_dir`, which is unsafe: replace this server
};

/// One server of a cluster, within this process. Several may live side by side.
///
/// Without RaftOptions::tls, traffic is unencrypted and anything that reaches the port is trusted as a
/// member.
///
/// Threads: safe. Results come on Environment::executor or, without one, on the node's own thread. Owns: that
/// thread; one for the disk and one for snapshots, once there is something to write; none but those on a
/// host's loop (discovery/asio.h).
class DISCOVERY_EXPORT RaftNode {
 public:
  /// Brings the state back from `data_dir`, and takes up its part. Of `environment`, `on_fatal` is told if
  /// that ends: the disk has failed, or the machine. Blocks: while it reads the data. kInvalidArgument,
  /// kUnavailable (the address or the directory is in use), kPermissionDenied, kResourceExhausted,
  /// kFailedPrecondition (data of a newer version), kDataLoss; the message says what to do.
  static Result<std::unique_ptr<RaftNode>> start(const RaftOptions& options,
                                                 std::shared_ptr<StateMachine> machine,
                                                 const Environment& environment = {});
  /// Stops. If it leads and has a thread of its own, it lets another server take over first. Calls that wait
  /// end with kCancelled or, if they may have changed something, kUnknownOutcome. The machine is called no
  /// more, and let go of. Blocks: at most a second and a write to the disk; on the node's own thread not at
  /// all.
  ~RaftNode();
  RaftNode(const RaftNode&) = delete;
  RaftNode& operator=(const RaftNode&) = delete;

  /// Lets the cluster accept a command, and returns what applying it has given. On any server: who does not
  /// lead passes it on, and while nobody does it waits. Commands that are under way at the same time may come
  /// into any order. kUnavailable, kResourceExhausted: nothing was changed, and nothing will be.
  /// kUnknownOutcome: it may be accepted or not, now or a little later. Of `call` the timeout (30 seconds if
  /// there is none) and the stop count.
  Async<std::string> propose(std::string command, const Call& call = {});

  /// Completes when this server's state has all that was accepted anywhere before the call: what is read then
  /// is up to date. On any server; calls at the same time share one question to the others. kUnavailable or
  /// kDeadlineExceeded: there was no leader whom a majority confirms.
  Async<Unit> read_barrier(const Call& call = {});

  /// Adds a server, or changes the address or the vote of one that belongs. A new one that votes has no vote
  /// until it has the state, which the call waits for. If it is unreachable, the call times out with
  /// kUnknownOutcome and the server stays a non-voter: repeat the call once it runs, or remove it.
  ///
  /// On any server; the leader makes one change after the other. The default timeout is 30 seconds, and none
  /// on the leader. kNotLeader (no member or contact is known, or the leader runs version 0.1.0),
  /// kUnavailable, kInvalidArgument, kFailedPrecondition (no voter would remain), kUnknownOutcome.
  Async<Unit> set_member(RaftMember member, const Call& call = {});
  /// Removes a server, which may be the leader itself. It hears no more of the others; stop it then. Errors:
  /// as set_member(), and kNotFound.
  Async<Unit> remove_member(std::string id, const Call& call = {});
  /// Lets another server lead: the given one, or the one with most of the log. Others hardly notice. On the
  /// leader. kNotLeader, kNotFound, kFailedPrecondition, kUnavailable: nobody took over in time.
  Async<Unit> transfer_leadership(std::string to = {}, const Call& call = {});

  /// Replaces RaftOptions::tls for new connections; established ones stay open. Blocks: reads the files.
  /// kInvalidArgument (the previous certificates stay in use), kFailedPrecondition (started without TLS).
  Async<Unit> set_tls(const TlsOptions& tls);

  /// Who leads, and who belongs. Equal views are delivered once.
  Watch<RaftView> watch() const;
  /// What the node has counted and measured so far, by name.
  Async<std::vector<Metric>> metrics() const;

 private:
  friend class testing::Simulation;
  using Place = std::shared_ptr<api::RaftStack*>;
  RaftNode(std::unique_ptr<api::RunningAgent> running, Place place);
  template <class T, class Work>
  Async<T> ask(const Call& call, bool writes, Work work) const;

  std::unique_ptr<api::RunningAgent> running_;
  Place place_;  ///< where the loop finds the node
};

}  // namespace discovery::inline v0
