#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "lib/cluster/server/requests/read_cache.h"
#include "lib/foundation/env/loops.h"
#include "lib/model/backend.h"

namespace discovery::node {

/// An agent's Backend as a serving loop sees it. Cached reads are answered here; all else runs on the main
/// loop, and its result comes back here. Only a watch calls its sink on the main loop.
/// Threads: the serving loop's. Destroy it after Loops::stop(); pending operations are dropped.
class LoopBackend final : public model::Backend {
 public:
  /// `server` is null on a client agent. `loop` outlives the operations of `main`.
  LoopBackend(env::Loop& loop, model::Backend& main, server::Server* server);

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

 private:
  template <class T>
  using Callbacks = std::list<typename Async<T>::Callback>;

  struct HeldRead {
    model::Query query;
    model::Read read;
    Async<model::Answer>::Callback done{};
  };
  /// A follower's reads that share one wait for the read index.
  struct Batch {
    std::atomic<bool> closed = false;  ///< set by the main loop before it asks the leader
    std::vector<std::unique_ptr<HeldRead>> reads;
  };

  void hold(std::unique_ptr<HeldRead> held);
  void release(HeldRead& held, bool is_current);
  /// Runs `begin` on the main loop. The callback stays in `waiting`, since it belongs to this loop.
  template <class T, class Begin>
  Async<T> on_main(Callbacks<T>& waiting, Begin begin);
  Async<model::Answer> query_main(model::Query&& query, model::Read&& read, bool fills);
  /// Threads: the main loop's.
  Async<model::Answer> query_and_fill(model::Query query, model::Read read);

  env::Loop& loop_;
  model::Backend& main_;
  std::optional<server::ReadCache> cache_;
  std::list<Batch> batches_;
  Callbacks<model::Outcome> writes_;
  Callbacks<model::Answer> reads_;
  Callbacks<model::SessionPtr> renewals_;
};

}  // namespace discovery::node
