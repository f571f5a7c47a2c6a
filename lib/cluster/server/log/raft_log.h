#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/raft/node.h"
#include "lib/cluster/server/log/chunks.h"
#include "lib/cluster/server/log/replicated_log.h"
#include "lib/foundation/env/env.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::server {

/// The log of a server that agrees with others (lib/cluster/raft/node.h). Threads: the loop's.
class RaftLog final : public ReplicatedLog, private raft::Consumer {
 public:
  /// `transport` may be null for a server that is alone; else it outlives this.
  RaftLog(env::Env& env, raft::NodeOptions options, raft::Transport* transport);
  ~RaftLog() override;
  RaftLog(const RaftLog&) = delete;
  RaftLog& operator=(const RaftLog&) = delete;

  /// `changed` is called after the term, the leader, the members or the cluster ID have changed.
  void on_change(UniqueFunction<void()> changed) { on_change_ = std::move(changed); }

  /// How this server's log stands, as it tells others.
  model::LogStanding standing() const;

  raft::Node& node() noexcept { return *node_; }
  const raft::Node& node() const noexcept { return *node_; }

  /// Errors: as raft::Node::start().
  Status start(ReplicatedLog::Consumer& consumer) override;
  Async<model::Outcome> propose(std::string entry, Duration timeout) override;
  Async<Unit> read_barrier() override { return read_barrier_within({}); }
  /// A zero `timeout` is the node's default.
  Async<Unit> read_barrier_within(Duration timeout);
  Async<state::LeftOut> replace_state(UniqueFunction<base::Blob()> image, Index from) override;
  void resume() override { node_->resume_applying(); }
  std::optional<std::string> cluster_id() const override;
  std::string leader_address() const override;
  Duration last_contact() const override;
  Index last_index() const noexcept override { return node_->applied(); }
  std::uint64_t term() const noexcept override { return node_->core().term(); }
  std::vector<std::string> peer_addresses() const override;

 private:
  class Pending;

  Status apply(std::span<const raft::Accepted>& commands) override;
  raft::WriteState snapshot() override;
  Status restore(Index last, const base::Blob& state) override;
  void lead(bool leads) override;
  void changed() override;
  void set_lease(raft::Time until) override { consumer_->set_lease(until); }
  bool stages_snapshots(const std::string& id) const override { return consumer_->stages_snapshots(id); }

  env::Env& env_;
  const Duration started_ = env_.clock().monotonic();
  raft::Transport* const transport_;
  ReplicatedLog::Consumer* consumer_ = nullptr;
  UniqueFunction<void()> on_change_;
  Chunks chunks_;
  std::uint64_t command_term_ = 0;        ///< of the last applied command
  std::optional<base::Text> unfinished_;  ///< the next entry's command, if it was offered before
  state::LeftOut left_out_;               ///< of the latest state that took the place of another
  bool starting_ = false;
  bool state_rebuilt_ = true;  ///< see model::LogStanding
  std::unique_ptr<raft::Node> node_;
};

}  // namespace discovery::server
