#include "lib/cluster/server/log/raft_log.h"

#include <algorithm>
#include <new>
#include <optional>
#include <string>
#include <utility>

#include "lib/model/command.h"

namespace discovery::server {
namespace {

/// A leader that resumes from a pause may answer before it notices that it was deposed.
Duration leader_silence(const raft::Core& core, Duration now) {
  const Duration overdue = now - std::min(now, core.next_heartbeat());
  return !core.followers().empty() && overdue > core.options().election_timeout ? overdue : Duration::zero();
}

}  // namespace

// --- raft log ----------------------------------------------------------------------------------------------

/// Somebody who waits for a command.
class RaftLog::Pending final : public raft::Proposal {
 public:
  explicit Pending(Async<model::Outcome>::Callback done) : done_(std::move(done)) {}
  void fail(Status why) override { done_(std::move(why)); }
  void end(Index index, Result<model::CommandResult> result) {
    if (!result.ok()) return done_(result.status());
    done_(model::Outcome{index, result->won, std::move(result->details), std::move(result->id),
                         result->number});
  }

 private:
  Async<model::Outcome>::Callback done_;
};

RaftLog::RaftLog(env::Env& env, raft::NodeOptions options, raft::Transport* transport)
    : env_(env), transport_(transport) {
  options.skips_lost_indexes = true;  // indexes are the fences of locks
  raft::Consumer& consumer = *this;
  node_ = std::make_unique<raft::Node>(env_, std::move(options), consumer, transport_);
}

RaftLog::~RaftLog() = default;

Status RaftLog::start(ReplicatedLog::Consumer& consumer) {
  consumer_ = &consumer;
  starting_ = true;
  Status status = node_->start();
  starting_ = false;
  return status;
}

std::optional<std::string> RaftLog::cluster_id() const {
  return raft::format_cluster_id(node_->core().cluster_id());
}

Async<model::Outcome> RaftLog::propose(std::string entry, Duration timeout) {
  return Async<model::Outcome>::pending(
      [this, timeout, entry = base::Text(entry)](Async<model::Outcome>::Callback done) mutable {
        node_->propose(std::move(entry), timeout, std::make_unique<Pending>(std::move(done)));
      });
}

Async<Unit> RaftLog::read_barrier_within(Duration timeout) {
  // Where there are others the lease would do as well, if no clock ever stood still.
  if (node_->core().is_alone() && node_->reads_at_once() && node_->idle()) return Unit{};
  return Async<Unit>::pending([this, timeout](Async<Unit>::Callback done) {
    node_->barrier(timeout, [done = std::move(done)](Status passed) mutable {
      passed.ok() ? done(Unit{}) : done(std::move(passed));
    });
  });
}

Async<state::LeftOut> RaftLog::replace_state(UniqueFunction<base::Blob()> image, Index from) {
  return Async<state::LeftOut>::pending([this, image = std::move(image), from](auto done) mutable {
    node_->replace(std::move(image), from, [this, done = std::move(done)](Status replaced) mutable {
      replaced.ok() ? done(left_out_) : done(std::move(replaced));
    });
  });
}

std::string RaftLog::leader_address() const {
  const raft::Server* const leader = node_->broken().ok() ? node_->leader() : nullptr;
  if (leader == nullptr) return {};
  return transport_ != nullptr ? transport_->address_of(*leader) : leader->address;
}

Duration RaftLog::last_contact() const {
  const raft::Core& core = node_->core();
  const Duration now = env_.clock().monotonic();
  // Winning an election does not make the state current: the votes may have waited during a pause.
  const bool is_established = core.role() == raft::Role::kLeader && (node_->leads() || core.is_alone());
  return is_established ? leader_silence(core, now) : now - std::max(core.current_at(), started_);
}

model::LogStanding RaftLog::standing() const {
  const raft::Core& core = node_->core();
  std::optional<Duration> contact;
  if (core.role() == raft::Role::kLeader) {
    contact = leader_silence(core, env_.clock().monotonic());
  } else if (core.last_contact() > Duration::zero()) {
    contact = env_.clock().monotonic() - core.last_contact();
  }
  return {contact,
          core.log().term(core.durable()).value_or(core.last().term),
          core.durable(),
          model::kFeatureLevel,
          {},
          state_rebuilt_};
}

std::vector<std::string> RaftLog::peer_addresses() const {
  std::vector<std::string> addresses;
  for (const raft::Server& server : node_->core().configuration().servers)
    addresses.push_back(server.address);
  return addresses;
}

// --- what the node asks for -----------------------------------------------------------------------------

Status RaftLog::apply(std::span<const raft::Accepted>& commands) {
  constexpr Duration kLongestTurn = std::chrono::milliseconds(20);
  constexpr std::size_t kEntriesPerClockRead = 8;
  const Duration until = env_.clock().monotonic() + kLongestTurn;
  for (std::size_t count = 1; !commands.empty(); commands = commands.subspan(1), ++count) {
    if (count % kEntriesPerClockRead == 0 && env_.clock().monotonic() >= until) break;
    const raft::Entry& entry = *commands.front().entry;
    command_term_ = entry.term;
    auto* const own = static_cast<Pending*>(commands.front().own);
    std::optional<Result<model::CommandResult>> result;
    try {
      if (!unfinished_) {
        Result<std::optional<base::Text>> command = chunks_.add(entry);
        if (!command.ok()) return command.status();
        unfinished_ = *std::move(command);
        if (!unfinished_) continue;
      }
      result = node_->may_pause() ? consumer_->try_apply(entry.index, *unfinished_)
                                  : consumer_->apply_entry(entry.index, *unfinished_);
    } catch (const std::bad_alloc&) {
      return {Code::kResourceExhausted, "not enough memory for a command"};
    }
    if (!result) {
      node_->pause_applying();
      return {};
    }
    unfinished_.reset();
    if (!result->ok() && result->status().code() == Code::kDataLoss) return result->status();
    if (own != nullptr) own->end(entry.index, *std::move(result));
  }
  return {};
}

/// Pieces of a command are not in the state: there is no snapshot as long as some wait for others.
raft::WriteState RaftLog::snapshot() {
  if (node_->core().log().term(node_->applied()) > command_term_ && !unfinished_)
    chunks_.clear();  // abandoned
  if (chunks_.pending() || unfinished_) return nullptr;
  return [image = std::make_shared<state::Image>(consumer_->snapshot())](const raft::StateSink& sink) {
    return std::move(*image).write_once(sink);
  };
}

Status RaftLog::restore(Index last, const base::Blob& state) {
  chunks_.clear();
  std::optional<Result<state::LeftOut>> left_out =
      node_->may_pause() ? consumer_->try_restore(last, state) : consumer_->restore(last, state);
  if (!left_out) {
    node_->pause_applying();
    return {};
  }
  if (!left_out->ok()) return left_out->status();
  state_rebuilt_ = !starting_;
  left_out_ = **std::move(left_out);
  for (const auto& [kind, count] : left_out_)
    env_.log().write(
        Level::kWarn, "raft",
        "the state has " + std::to_string(count) + " " + kind + ", which this version does not store");
  return {};
}

void RaftLog::lead(bool leads) {
  consumer_->lead(leads);
  // Callers forward their requests instead: a Consul leader would never answer a follower's barrier.
  if (!leads) node_->cancel_barriers({Code::kNotLeader, "leadership lost"});
}

void RaftLog::changed() {
  consumer_->changed();
  if (on_change_) on_change_();
}

}  // namespace discovery::server
