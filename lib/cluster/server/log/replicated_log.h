#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/cluster/state/image.h"
#include "lib/cluster/state/store.h"
#include "lib/model/backend.h"

namespace discovery::server {

/// The one order of all commands, as the bytes that model::encode() makes of them. Whoever implements it
/// decides what "accepted" takes (a quorum's disks, or nothing); an accepted entry is applied everywhere, at
/// the same index. Threads: the loop's.
class ReplicatedLog {
 public:
  /// Whose log it is. While it calls the log it is called for two things only: apply_entry() by propose(),
  /// lead() by start().
  class Consumer {
   public:
    /// Applies an accepted entry. They come in order, each once. A failure is a result too: it is the same on
    /// every server. kDataLoss: this server cannot read it, and must neither go on nor lead.
    virtual Result<model::CommandResult> apply_entry(Index index, std::string_view entry) = 0;
    /// The state with all that was applied so far. It is written while others go on to change it, and on any
    /// thread.
    virtual state::Snapshot snapshot() const = 0;
    /// Replaces the state by that of an image (lib/cluster/state/image.h), at the index of the last entry in
    /// it, and says what was left out. kDataLoss.
    virtual Result<state::LeftOut> restore(Index last_index, const base::Blob& image) = 0;
    /// \name Work that may be too long for the loop
    /// As apply_entry() and restore(), but an empty result means that a worker has it. The log then applies
    /// nothing else, and repeats the call after resume(). `image` owns its bytes.
    /// @{
    virtual std::optional<Result<model::CommandResult>> try_apply(Index index, const base::Text& entry) = 0;
    virtual std::optional<Result<state::LeftOut>> try_restore(Index last_index, const base::Blob& image) = 0;
    /// @}
    /// This server leads from now on, and all that was accepted before has been applied here; or it leads no
    /// more.
    virtual void lead(bool leads) = 0;
    /// Another server leads, or none, or other ones belong to the cluster.
    virtual void changed() {}
    /// As raft::Consumer::set_lease(). A log without other servers need not call it.
    virtual void set_lease(Duration /*until*/) {}
    /// As raft::Consumer::stages_snapshots().
    virtual bool stages_snapshots(const std::string& id) const = 0;

   protected:
    ~Consumer() = default;
  };

  virtual ~ReplicatedLog() = default;

  /// Takes up its work for `consumer`, which outlives it. Once, and before all else. The message of a failure
  /// says what to do.
  virtual Status start(Consumer& consumer) = 0;

  /// Puts an entry into the order and completes when it was applied here, or after `timeout` (0: the log's
  /// own). kNotLeader, kUnavailable, kResourceExhausted; kUnknownOutcome: it may be accepted yet; else what
  /// applying it returned.
  virtual Async<model::Outcome> propose(std::string entry, Duration timeout) = 0;

  /// Completes when all that was accepted before the call can be read here, by a leader that a quorum
  /// confirmed. kNotLeader: this server lost its leadership meanwhile.
  virtual Async<Unit> read_barrier() = 0;

  /// Replaces the state of all servers by that of a good image, as a change of its own behind all that were
  /// proposed before, and behind the index `from`, which is the image's: what is in it must not be newer than
  /// what comes next. `image` is called once the earlier changes are applied. Completes with what was left
  /// out. Errors: as propose().
  virtual Async<state::LeftOut> replace_state(UniqueFunction<base::Blob()> image, Index from) = 0;

  /// See Consumer::try_apply().
  virtual void resume() {}

  /// Empty while the cluster has no ID; nothing for a log that does not outlast its process.
  virtual std::optional<std::string> cluster_id() const { return std::nullopt; }
  /// The leader's RPC address, or empty.
  virtual std::string leader_address() const = 0;
  /// How long ago this server's state was last known to be current, or else it started; 0: it leads.
  virtual Duration last_contact() const { return {}; }
  /// The index of the last command in the order, as far as it is known here, and the term that it is from.
  virtual Index last_index() const noexcept = 0;
  virtual std::uint64_t term() const noexcept = 0;
  /// The RPC addresses of all servers of the cluster.
  virtual std::vector<std::string> peer_addresses() const = 0;
};

}  // namespace discovery::server
