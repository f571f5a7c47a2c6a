#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/agent/proxycfg/inputs.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"

namespace discovery::proxycfg {

/// Runs one watch per distinct query and token, for as long as a Computation reads it. Threads: the loop's.
class SharedWatches {
 public:
  /// Interval for queries that cannot block: prepared queries and the list of datacenters.
  static constexpr Duration kPollInterval = std::chrono::seconds(5);
  static constexpr Duration kRetryInterval = std::chrono::seconds(1);
  /// A watch without a first result reports a timeout after this, and keeps waiting.
  static constexpr Duration kFirstResultTimeout = std::chrono::seconds(5);

  /// A denial ends a value after this. A server that is starting can deny a valid token for a moment.
  static constexpr Duration kDenialGrace = std::chrono::seconds(2);
  /// How long a snapshot waits for a best-effort input that fails.
  static constexpr Duration kOutageGrace = std::chrono::seconds(15);

  /// `leaves` checks the caller's permission.
  SharedWatches(env::Env& env, model::Backend& backend, model::LeafSource& leaves);
  ~SharedWatches();
  SharedWatches(const SharedWatches&) = delete;
  SharedWatches& operator=(const SharedWatches&) = delete;

  /// Runs all computations again.
  void invalidate_all();
  std::size_t size() const { return sources_.size(); }

 private:
  friend class Computation;
  class Source;

  env::Env& env_;
  model::Backend& backend_;
  model::LeafSource& leaves_;
  std::map<std::string, std::unique_ptr<Source>> sources_;
  std::uint64_t computations_ = 0;
};

/// Tracks what a function reads, and calls back when any of it changes. Threads: the loop's.
class Computation final : private Inputs {
 public:
  /// `changed` is called from the loop, once for all changes of one turn, and may destroy this.
  Computation(SharedWatches& watches, std::function<void()> changed);
  ~Computation() override;
  Computation(const Computation&) = delete;
  Computation& operator=(const Computation&) = delete;

  /// Runs `compute`, which returns whether it had all its inputs. If so, watches that it no longer reads end.
  void run(const std::string& token, const std::function<bool(Inputs&)>& compute);
  /// Schedules the callback.
  void invalidate();

 private:
  using Source = SharedWatches::Source;

  const Input& read(model::Query query, const std::string& datacenter, const std::string& filter) override;
  const Input& leaf(model::LeafQuery query) override;
  /// The source, and whether it is new.
  std::pair<Source*, bool> use(const std::string& name);
  void release(Source& source);

  struct Use {
    bool in_this_run = false;
    bool in_last_complete_run = false;
  };

  SharedWatches& watches_;
  const std::function<void()> changed_;
  const std::uint64_t id_;
  std::string token_;
  std::map<Source*, Use> used_;
  bool scheduled_ = false;
  base::Lifetime lifetime_;
};

}  // namespace discovery::proxycfg
