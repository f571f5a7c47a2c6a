#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/model/acl/explain.h"
#include "lib/model/catalog/records.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::model {

/// What an agent says of its inner state: groups of values, all of them text
/// (https://developer.hashicorp.com/consul/commands/info).
using AgentStats = std::map<std::string, std::map<std::string, std::string>>;

/// A state as an archive in Consul's form (https://developer.hashicorp.com/consul/api-docs/snapshot).
struct SavedState {
  /// A large one comes in pieces up to about this size, so that nobody on its way holds all of it.
  static constexpr std::size_t kPieceBytes = std::size_t{512} << 10;

  std::string archive;  ///< all of it, or the first piece
  Index index = 0;      ///< the last change in it
  /// The next piece, one at a time; an empty one is the end. Null if there is only the first. Threads: the
  /// loop's, while the agent runs.
  std::function<Async<std::string>()> more{};
  bool known_leader = true;  ///< to the server that made it
  Duration last_contact{};   ///< as in Meta
};

/// An archive to restore.
struct IncomingArchive {
  std::string first;  ///< all of it, or the first piece
  /// As SavedState::more. Once the restore has completed, a pending piece may never be delivered.
  std::function<Async<std::string>()> more{};
};

/// What to do with the keys of gossip, at all members of the agent's pools.
struct KeyOrder {
  enum class Verb : std::uint8_t { kList, kInstall, kUse, kRemove };
  Verb verb = Verb::kList;
  std::string key{};              ///< in base64
  std::uint8_t relay_factor = 0;  ///< over so many others answers come as well, at most kMaxRelays
  bool local_only = false;        ///< only in the pool of the agent's datacenter

  static constexpr int kMaxRelays = 5;
};

/// What came of it in one pool (https://developer.hashicorp.com/consul/api-docs/operator/keyring).
struct KeyringReport {
  bool wan = false;
  std::string datacenter{};
  std::map<std::string, std::string> messages{};           ///< of members that have something to say
  std::map<std::string, std::uint64_t> keys{}, primary{};  ///< in base64, with how many members have them
  std::uint64_t members = 0;
  std::string error{};  ///< empty: all members have done it
};

/// The servers of a datacenter, with where they are in the network between datacenters.
struct DatacenterPlaces {
  std::string datacenter{};
  std::vector<NodeCoordinate> servers{};
};

/// What can be asked of an agent as a whole: of the process, its configuration and its place in the pool.
/// LocalAgent is beside it, for what the agent has registered.
///
/// Threads: the agent's loop. Results come there. Blocking: never, but for the moments that reading small
/// files of the system takes.
class AgentControl {
 public:
  virtual ~AgentControl() = default;

  /// Reads the configuration anew and takes over what may change while the agent runs. If anything of it is
  /// wrong all stays as it was: kInvalidArgument says what. kFailedPrecondition while a reload is under way.
  virtual Async<Unit> reload(Call call) = 0;
  /// Leaves its pools in good order, which takes some seconds unless it is alone; the agent ends soon after
  /// the answer.
  virtual Async<Unit> leave(Call call) = 0;
  /// Joins the pool of the member at "[name/]host[:port]". kUnavailable with Consul's text;
  /// kFailedPrecondition if this agent is in no such pool.
  virtual Async<Unit> join(std::string address, bool wan, Call call) = 0;
  /// Takes a failed member for one that has left. kNotFound with Consul's text.
  virtual Async<Unit> force_leave(std::string node, bool prune, bool wan, Call call) = 0;
  /// Changes or lists the keys of gossip, in the pool of all datacenters first. What went wrong is in the
  /// reports.
  virtual Async<std::vector<KeyringReport>> change_keys(KeyOrder order, Call call) = 0;
  /// The servers that agree with each other, as one of them sees it; with kConsistent, a confirmed leader.
  /// kUnavailable.
  virtual Async<ClusterState> cluster(Call call, Consistency consistency) = 0;
  /// Takes a server out of the cluster, by its id or its address. kNotFound with Consul's text; kUnavailable.
  virtual Async<Unit> remove_server(std::string id, std::string address, Call call) = 0;
  /// Lets another server lead, that with the id if it is not empty. kNotFound with Consul's text;
  /// kUnavailable.
  virtual Async<Unit> transfer_leadership(std::string id, Call call) = 0;
  /// kUnavailable.
  virtual Async<ReplicationStatus> replication(Call call) = 0;

  /// Notes for a while which rights tokens make use of, here and at all servers of the datacenter.
  /// kCancelled: somebody else has begun meanwhile; kResourceExhausted: there were too many; kUnavailable.
  virtual Async<acl::Uses> learn(Duration duration, Call call) = 0;

  /// Where the agent is in the network of its datacenter.
  virtual Coordinate coordinate() = 0;
  /// All datacenters that are known, by name. kUnavailable.
  virtual Async<std::vector<DatacenterPlaces>> datacenters() = 0;
  /// Archives the whole state, while others go on to change it: the leader's, or if it may be `stale` that of
  /// any server, which is the way to a backup when there is none. kUnavailable ("No path to datacenter", "No
  /// cluster leader").
  virtual Async<SavedState> save_state(Call call, bool stale) = 0;
  /// Replaces the whole state by that of an archive. All that watch are told; sessions get their time anew.
  /// Completes with what there was in it that is not kept here: kinds, with how many there were of each.
  /// kInvalidArgument with Consul's text if it is no good archive; kUnavailable as above, and if it cannot be
  /// stored.
  virtual Async<std::map<std::string, std::size_t>> restore_state(IncomingArchive archive, Call call) = 0;
  /// The agent's inner state.
  virtual AgentStats stats() = 0;
  /// The configuration that it runs with, as a JSON object without space; secrets are hidden.
  virtual std::string runtime_config() = 0;
  /// What the machine is, as the JSON object of GET /v1/agent/host.
  virtual std::string host() = 0;

  /// Changes a token that the agent itself asks with. kNotFound with Consul's text: there is none of that
  /// name.
  virtual Status set_token(std::string_view name, std::string token) = 0;
  /// What those are taken for who name no token; valid until it is changed.
  virtual const std::string& default_token() const = 0;
};

}  // namespace discovery::model
