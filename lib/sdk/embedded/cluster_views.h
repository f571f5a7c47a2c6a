#pragma once

#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/state_tracker.h"
#include "lib/model/backend.h"
#include "lib/sdk/api/views.h"
#include "lib/sdk/embedded/saved_views.h"

namespace discovery::api {

/// Watches and lookups of a cluster member that say when they are stale, and fall back on saved views.
///
/// A view is stale while its watch fails or the cluster has no reachable leader. The latter is probed for,
/// because a blocking query that is parked on a deposed leader does not fail.
///
/// Threads: the loop's. Blocks: as SavedViews. Its watches must be destroyed before it.
class ClusterViews final : public Views {
 public:
  /// While anything is watched, the leader is probed for at this interval, and sooner after a failure.
  static constexpr Duration kProbeInterval = std::chrono::seconds(3);
  static constexpr Duration kProbeRetry = std::chrono::seconds(1);
  static constexpr Duration kProbeTimeout = std::chrono::seconds(2);
  /// Consecutive failed probes that count as an outage. One may be an ordinary election.
  static constexpr int kFailedProbes = 2;
  /// How long the servers have to respond before a saved view is used.
  static constexpr Duration kGrace = std::chrono::seconds(1);

  /// `env` and `backend` must outlive it. With an empty `directory` nothing is saved. `default_token` returns
  /// the token that `backend` gives calls without one.
  ClusterViews(env::Env& env, model::Backend& backend, std::string datacenter, const std::string& directory,
               std::function<std::string()> default_token, std::shared_ptr<Observer> observer);

  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;
  void query(model::Query query, model::Read read, Async<model::Answer>::Callback done) override;

 private:
  class Watched;
  struct PendingQuery;

  std::string key_of(const model::Query& query, model::Read read) const;
  /// Saves a live result, or deletes what a denial no longer permits.
  void record(const model::Query& query, const model::Read& read, const Result<model::Answer>& result);
  void fall_back(const std::shared_ptr<PendingQuery>& pending, const Status& failure);
  void probe_in(Duration delay);
  void on_probe(const Result<model::Answer>& leader);

  env::Env& env_;
  model::Backend& backend_;
  const std::string datacenter_;
  const std::function<std::string()> default_token_;
  base::StateTracker connection_;
  std::optional<SavedViews> saved_;
  std::uint64_t denials_ = 0;
  std::list<Watched*> watches_;
  const std::unique_ptr<env::Timer> timer_;
  bool probing_ = false;
  int failed_probes_ = 0;
  Status outage_;
  std::chrono::system_clock::time_point leader_seen_{};
  base::Lifetime lifetime_;
};

}  // namespace discovery::api
