#pragma once

/// \file
/// RaftNode replicates a program's own state across several servers with Raft
/// (https://raft.github.io/raft.pdf). The state survives as long as a majority of them does. See
/// docs/developers/raft.md for the guarantees.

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

/// Receives the next chunk of a snapshot. Returns false to cancel the snapshot.
using SnapshotSink = std::function<bool(std::string_view)>;
/// Writes a complete snapshot to a sink, in chunks. Returns false if it did not finish.
using SnapshotWriter = std::function<bool(const SnapshotSink&)>;

/// The replicated state, which the host program implements. Each server has one. apply() must be
/// deterministic: its effect may depend only on the state and the commands, not on time, randomness or the
/// server.
///
/// Threads: calls do not overlap, and run on the node's own thread or the host's event loop. They block the
/// node, so keep them well under a millisecond. Reading the state from other threads needs your own lock. An
/// exception counts as a failure.
class StateMachine {
 public:
  /// A committed command.
  struct Command {
    Index index = 0;          ///< its position in the log, which increases
    std::string_view data{};  ///< as proposed; valid during the call
    std::string result{};     ///< set this to return a result, or a refusal, to the proposer
  };

  virtual ~StateMachine() = default;
  /// Applies committed commands in order. A failure stops Raft on this server, so return one only for a
  /// command that cannot be understood, such as one of a newer version.
  virtual Status apply(std::span<Command> commands) = 0;
  /// Returns a function that writes the current state. That function is called and destroyed on another
  /// thread while apply() continues, so it must hold a copy or share only immutable data.
  virtual SnapshotWriter snapshot() = 0;
  /// Replaces the state with a snapshot from this or another server.
  virtual Status restore(std::string_view state) = 0;
};

/// A server of the cluster.
struct RaftMember {
  std::string id{};       ///< unique, and unchanged for the lifetime of its data
  std::string address{};  ///< "10.0.0.1:7000", or a host name and port
  bool votes = true;      ///< a non-voter replicates the state, but is not part of the quorum
};

/// The options of RaftNode::start(). `id` and `data_dir` are required.
struct RaftOptions {
  std::string id{};       ///< this server's ID
  std::string address{};  ///< its advertised address; empty: it runs alone and opens no port
  /// The IP address and port to listen on. Empty: `address`, or its port on all interfaces if it has a host
  /// name.
  std::string listen{};
  std::string data_dir{};  ///< for its term, vote, log and snapshots; not shared
  /// The initial members of a new cluster, including this server; the same on all of them. Ignored if
  /// `data_dir` has data. Empty: the server waits to be added.
  std::vector<RaftMember> first_members{};
  /// An election starts after one to two times this long without contact from the leader. Use the same value
  /// on all servers, well above the delays of the network and of a busy CPU.
  Duration election_timeout = std::chrono::milliseconds(500);
  /// A snapshot is taken after this many bytes of commands, at most four times a second. With a large state,
  /// it waits until the commands, plus 512 bytes for each, reach half the size of the last snapshot.
  std::uint64_t snapshot_bytes = std::uint64_t{16} << 20;
  /// The rate limit for sending a snapshot to another server, in bytes per second; 0: unlimited.
  std::uint64_t snapshot_rate = std::uint64_t{64} << 20;

  /// \name Custom storage and transport
  /// Each is optional. The term and vote always stay in `data_dir`.
  /// @{
  std::shared_ptr<LogStore> log_store{};            ///< null: files in `data_dir`
  std::shared_ptr<SnapshotStore> snapshot_store{};  ///< null: files in `data_dir`
  std::shared_ptr<RaftTransport> transport{};       ///< null: TCP, at `listen`
  /// @}

  /// Mutual TLS for the built-in transport, on all servers or none. Needs a CA, a certificate and its key.
  /// With `server_name`, every peer's certificate must have that name. Without it, a certificate must match
  /// the host of its server's address, and any certificate of the CA may connect.
  TlsOptions tls{};
  /// Addresses of some members, through which a server that is not yet a member can call set_member().
  std::vector<std::string> contacts{};
};

/// The cluster as one server sees it.
struct RaftView {
  std::uint64_t term = 0;  ///< increases with each election
  std::string leader{};    ///< the leader's ID; empty: none is known
  bool leads = false;      ///< this server leads, and has applied all earlier commits
  std::vector<RaftMember> members{};
  bool removed{};    ///< a peer reports that this server is no longer a member; it has stopped campaigning
  bool lost_data{};  ///< a peer knows this ID with another `data_dir`, which is unsafe: replace this server
};

/// One Raft server. A process can run several.
///
/// Without RaftOptions::tls, traffic is unencrypted and anything that reaches the port is trusted as a
/// member.
///
/// Threads: safe. Results arrive on Environment::executor or, without one, on the node's own thread. It owns
/// that thread, unless it runs on the host's event loop (discovery/asio.h), and starts one for the disk and
/// one for snapshots on demand.
class DISCOVERY_EXPORT RaftNode {
 public:
  /// Restores the state from `data_dir` and starts the server. Blocks while it reads the data.
  /// Environment::on_fatal is called if a failure of the disk or the state machine later stops the server.
  /// Fails with kInvalidArgument, kUnavailable (the address or directory is in use), kPermissionDenied,
  /// kResourceExhausted, kFailedPrecondition (the data is from a newer version) or kDataLoss; the message
  /// gives a remedy.
  static Result<std::unique_ptr<RaftNode>> start(const RaftOptions& options,
                                                 std::shared_ptr<StateMachine> machine,
                                                 const Environment& environment = {});
  /// Stops the server. A leader with its own thread first transfers leadership. Pending calls fail with
  /// kCancelled, or with kUnknownOutcome if they may have taken effect. The state machine is released and not
  /// called again. Blocks for at most a second plus one disk write; does not block on the node's own thread.
  ~RaftNode();
  RaftNode(const RaftNode&) = delete;
  RaftNode& operator=(const RaftNode&) = delete;

  /// Commits a command and returns the result of applying it. A follower forwards it to the leader, and waits
  /// while there is none. Concurrent commands commit in any order. After kUnavailable or kResourceExhausted
  /// the command will never commit; after kUnknownOutcome it may have committed, or may commit shortly. Uses
  /// only Call::timeout (default: 30 seconds) and Call::stop.
  Async<std::string> propose(std::string command, const Call& call = {});

  /// Completes when this server has applied every command that was committed before the call, so that a
  /// following read is linearizable. Works on any server; concurrent calls share one round trip. Fails with
  /// kUnavailable or kDeadlineExceeded if no leader is confirmed by a majority.
  Async<Unit> read_barrier(const Call& call = {});

  /// Adds a server, or changes a member's address or voting status. A new voter first catches up as a
  /// non-voter, and the call waits for that. If it is unreachable, the call times out with kUnknownOutcome
  /// and the server stays a non-voter: repeat the call once it runs, or remove it.
  ///
  /// Works on any server; the leader makes one change at a time. The default timeout is 30 seconds, and none
  /// on the leader. Fails with kNotLeader (no member or contact is known, or the leader runs version 0.1.0),
  /// kUnavailable, kInvalidArgument, kFailedPrecondition (no voter would remain) or kUnknownOutcome.
  Async<Unit> set_member(RaftMember member, const Call& call = {});
  /// Removes a server, which may be the leader. It receives no further messages, so stop it afterwards. Fails
  /// as set_member() does, or with kNotFound.
  Async<Unit> remove_member(std::string id, const Call& call = {});
  /// Transfers leadership to the given server, or to the most up-to-date one, with minimal interruption. Call
  /// it on the leader. Fails with kNotLeader, kNotFound, kFailedPrecondition or kUnavailable (the transfer
  /// timed out).
  Async<Unit> transfer_leadership(std::string to = {}, const Call& call = {});

  /// Replaces RaftOptions::tls for new connections; established ones stay open. Blocks: reads the files.
  /// kInvalidArgument (the previous certificates stay in use), kFailedPrecondition (started without TLS).
  Async<Unit> set_tls(const TlsOptions& tls);

  /// Watches the leader and the members. A view that equals the previous one is not delivered.
  Watch<RaftView> watch() const;
  /// The node's current metrics.
  Async<std::vector<Metric>> metrics() const;

 private:
  friend class testing::Simulation;
  using Place = std::shared_ptr<api::RaftStack*>;
  RaftNode(std::unique_ptr<api::RunningAgent> running, Place place);
  template <class T, class Work>
  Async<T> ask(const Call& call, bool writes, Work work) const;

  std::unique_ptr<api::RunningAgent> running_;
  Place place_;  ///< used on the event loop to find the node
};

}  // namespace discovery::inline v0
