#pragma once

#include <functional>
#include <list>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "lib/cluster/server/access_control.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"
#include "lib/model/acl/acl.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::server {

/// What makes the records of one kind equal to the primary datacenter's, by their IDs.
struct AclDifference {
  std::vector<std::string> doomed;  ///< go first: they are gone there, or in another's way
  std::vector<std::string> wanted;
};
/// Local tokens are in neither list of records. Pure.
AclDifference difference(const model::AclRecords& ours, const model::AclRecords& theirs);

/// A leader's duty in a secondary datacenter: copies the primary's policies, roles and, if asked to, global
/// tokens (https://developer.hashicorp.com/consul/docs/security/acl/acl-federated-datacenters).
///
/// A round reads tokens first and writes them last, so that none is here before a policy that forbids it
/// something. Between rounds it waits for a change. Threads: the loop's.
class Replication {
 public:
  /// Both outlive it.
  struct Source {
    model::Backend& everywhere;
    const AclOptions& options;  ///< the token may change
  };
  /// Puts a command into the log. Its result must not come once this has gone.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  static constexpr std::size_t kBatch = 128;  ///< records that are fetched and logged together
  static constexpr Duration kPace = std::chrono::milliseconds(200);  ///< between rounds, at least
  static constexpr Duration kRetry = std::chrono::seconds(2);

  /// Begins soon. `state` outlives it.
  Replication(env::Env& env, const state::Store& state, Source source, Propose propose);
  ~Replication() { round_.request_stop(); }
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  const model::ReplicationStatus& status() const noexcept { return status_; }

 private:
  struct Table {
    model::AclKind kind;
    Index model::ReplicationStatus::*replicated;
    Index seen = 0;
  };

  void begin_in(Duration pause);
  void ask(model::ListAclRecords query, Index beyond, UniqueFunction<void(const model::Answer&)> next);
  void list(std::size_t table);
  void fetch(std::size_t table, std::vector<std::string> ids);
  void write();
  void await_change();
  void fail(const std::string& why);

  env::Env& env_;
  const state::Store& state_;
  const Source source_;
  const Propose propose_;
  std::vector<Table> tables_;
  std::stop_source round_;
  std::list<model::AclChange> deletions_, copies_;  ///< of this round
  model::ReplicationStatus status_;
  bool failing_ = false;
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::server
