#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "lib/cluster/server/acl/access_control.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"

namespace discovery::server {

class Replication;

/// One kind of data that a secondary datacenter copies from the primary.
class Replica {
 public:
  virtual ~Replica() = default;
  /// Reads the primary's data and compares it with the local state, one operation of `round` at a time. Ends
  /// with Replication::apply() or Replication::fail().
  virtual void compare(Replication& round) = 0;
};

/// Keeps a Replica up to date on the leader of a secondary datacenter. A round compares and applies; between
/// rounds, blocking queries wait for a change. A failed round is repeated. Threads: the loop's.
class Replication {
 public:
  /// The references outlive it.
  struct Source {
    model::Backend& everywhere;
    std::string primary;
    const AclOptions& options;  ///< the token may change
  };
  /// Puts a command into the log. Its result must not come once this has gone.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;
  using OnAnswer = UniqueFunction<void(const model::Answer&)>;

  /// What a round writes.
  struct Plan {
    std::deque<model::Command> commands{};
    /// If set, a refused command is tried again after the others, and this names it in the error. Otherwise
    /// the first refusal ends the round.
    std::string (*name_refused)(const model::Command&) = nullptr;
    std::string incomplete{};  ///< why the replica will still differ; reported as the round's error
  };

  /// One of the primary's tables.
  struct Table {
    std::string_view name;  ///< in metrics and the log
    Index replicated = 0;   ///< the primary's index at the last complete round
  };
  struct Progress {
    std::vector<Table> tables;
    bool failing = false;
    Duration last_success{}, last_error{};  ///< since the Unix epoch; zero: never
    std::string last_error_message{};
  };

  /// Begins soon. `replica` follows `tables` in this order. `state` outlives it.
  Replication(env::Env& env, const state::Store& state, Source source, Propose propose,
              std::unique_ptr<Replica> replica, std::vector<Table> tables);
  ~Replication() { round_.request_stop(); }
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  const Progress& progress() const noexcept { return progress_; }
  /// For how long the replica has been catching up or failing; zero while it waits for a change.
  Duration lag() const;
  /// Requests another round because local state has changed.
  void wake();

  /// \name Operations of a round
  /// If one fails, so does the round, and `next` is not called.
  /// @{
  env::Env& environment() const noexcept { return env_; }
  state::Snapshot snapshot() const { return state_.snapshot(); }
  const Source& source() const noexcept { return source_; }
  /// A consistent read in the primary. A follower that lags, or a Consul leader that is still replaying its
  /// log, would answer other reads with records missing, and they would be deleted here.
  void ask(model::Query query, OnAnswer next);
  /// The same for a table; a change of its answer starts the next round.
  void follow(const model::Query& query, OnAnswer next);
  /// Like ask(), but in the mode of `read`, and passes errors on. Its answer must not decide a deletion.
  void probe(model::Query query, UniqueFunction<void(const Result<model::Answer>&)> next,
             model::Read read = {});
  /// Writes in the primary.
  void send(model::Command command, UniqueFunction<void(const model::Outcome&)> next);
  /// Runs blocking work off the loop.
  void run(UniqueFunction<Status()> work, UniqueFunction<void()> next);
  void apply(Plan plan);
  void fail(const std::string& why);
  /// @}

 private:
  struct Followed {
    model::Query query;
    Index index = 0;
  };

  Call call() const;
  void begin_in(Duration pause);
  void write();
  void finish();
  void note_error(const std::string& why);

  env::Env& env_;
  env::BackgroundTask task_{env_, "replication"};
  const state::Store& state_;
  const Source source_;
  const Propose propose_;
  const std::unique_ptr<Replica> replica_;
  Progress progress_;
  std::stop_source round_;
  std::vector<Followed> followed_;
  Plan plan_;
  std::size_t refusals_ = 0;  ///< since the last command that was committed
  bool idle_ = false, woken_ = false;
  Duration behind_since_;
  const std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Workers> workers_;  ///< null until needed
};

}  // namespace discovery::server
