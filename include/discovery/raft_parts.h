#pragma once

/// \file
/// What a host may give a RaftNode in the place of its own files and connections (RaftOptions): a database
/// that it has already, or the channels that its servers speak over. Exceptions that come out of any of them
/// count as failures.

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::inline v0 {

/// Keeps the entries of one server's log, without a gap between the first and the last. What a call says it
/// has done must outlive a loss of power: all promises of the cluster rest on that. The node finds damage by
/// checksums of its own.
///
/// Errors: kResourceExhausted (no room) says that nothing was done; changes are refused until there is room.
/// Any other failure of a write ends this server's part. Threads: one call at a time, from varying threads.
/// Blocks: it may.
class LogStore {
 public:
  virtual ~LogStore() = default;
  /// The index of the first entry; 0 if there is none.
  virtual Index first_index() const noexcept = 0;
  /// The index of the last one, likewise.
  virtual Index last_index() const noexcept = 0;
  /// Adds entries from the index `first` on, which follows the last one; in an empty log it may be any.
  virtual Status append(Index first, std::span<const std::string> entries) = 0;
  /// An entry between the first and the last, as it was added.
  virtual Result<std::string> read(Index index) = 0;
  /// Removes the entries from one index to another, both included, at one of the log's ends: all or none.
  virtual Status remove(Index from, Index to) = 0;
};

/// Keeps the snapshots of one server, each under the index of the last entry in it. The node keeps two, and
/// finds damage by checksums of its own. Errors, threads and blocking: as LogStore, beside whose calls these
/// may come.
class SnapshotStore {
 public:
  virtual ~SnapshotStore() = default;
  /// The indexes of all that were saved whole, in any order.
  virtual Result<std::vector<Index>> list() = 0;
  /// Adds one, or replaces that of this index: whole and for good, or not at all.
  virtual Status save(Index index, std::string_view snapshot) = 0;
  /// One that list() has named, as it was saved.
  virtual Result<std::string> load(Index index) = 0;
  /// Removes one that list() has named.
  virtual Status remove(Index index) = 0;
};

/// Carries messages between the servers of a cluster, all of which have one of the same kind. It may lose
/// them, and bring them late or out of order; it brings none twice, and none that a stranger has made. A
/// message has up to a mebibyte, and a little more than the longest command.
///
/// Threads: the calls come on the node's own thread, or the host's loop. Blocks: never.
class RaftTransport {
 public:
  /// Takes a message for this server. Threads: any, also inside of send(), and after the node has gone.
  using Receive = std::function<void(std::string message)>;

  virtual ~RaftTransport() = default;
  /// Gives what comes to `receive` from now on. Once for each node, before all else. A failure is that of
  /// RaftNode::start().
  virtual Status start(Receive receive) = 0;
  /// Sends a message to the server with this RaftMember::address, which may be any text.
  virtual void send(const std::string& address, std::string message) = 0;
};

}  // namespace discovery::inline v0
