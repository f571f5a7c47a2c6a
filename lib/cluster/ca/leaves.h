#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"
#include "lib/model/mesh/leaf.h"

namespace discovery::mesh {

/// The certificates of this agent's services. Each has a key that never leaves the agent, is signed by the
/// leader, and kept: it is replaced when between 60 % and 90 % of its life are over, and when the mesh has
/// another root. That happens when somebody asks, or waits for the next one.
///
/// Threads: the loop's. Cryptography runs off it.
class Leaves final : public model::LeafSource, private model::Sink {
 public:
  /// Whom the certificates identify. For a server, LeafQuery::service only names the cache entry, and
  /// a failed renewal is reported to the caller.
  enum class Subject : std::uint8_t { kService, kServer };

  /// `backend` outlives it. `datacenter` is this agent's.
  Leaves(env::Env& env, model::Backend& backend, std::string datacenter, Subject subject = Subject::kService);
  /// Whoever waits gets kCancelled.
  ~Leaves() override;
  Leaves(const Leaves&) = delete;
  Leaves& operator=(const Leaves&) = delete;

  /// So many are kept; the one that was asked for longest ago goes first.
  static constexpr std::size_t kMaxLeaves = 16384;
  /// So many may wait at a time.
  static constexpr std::size_t kMaxWaiting = 16384;
  /// A new root lets all agents ask for new certificates, each within this time.
  static constexpr Duration kSpread = std::chrono::seconds(30);
  /// How long somebody waits who does not say it.
  static constexpr Duration kWait = std::chrono::minutes(5);

  Async<model::LeafAnswer> leaf(model::LeafQuery query) override;

  /// How many are kept.
  std::size_t size() const noexcept { return entries_.size(); }

 private:
  using Callback = Async<model::LeafAnswer>::Callback;
  struct Waiter {
    Callback done;
    Call call;
    Duration until{};
  };
  /// One service's certificate, and who waits for it.
  struct Entry;
  /// A certificate that is being asked for.
  struct Fetch;

  Entry& entry_of(const model::LeafQuery& query);
  void end(std::vector<Waiter> waiters, const Result<model::LeafAnswer>& result);
  void forget_gone();
  void look(Entry& entry, std::string datacenter);
  void fetch(Entry& entry, std::string datacenter, const std::string& trust_domain);
  void run(const std::shared_ptr<Fetch>& fetch, Status (*work)(Fetch&), UniqueFunction<void()> next);
  void sign(const std::shared_ptr<Fetch>& fetch);
  void take(Fetch& fetch);
  void fail(Entry& entry, const Status& status);
  void arm(Entry& entry);
  void on_timer(Entry& entry);
  void rest();
  void on_answer(const model::Answer& answer) override;
  void on_error(const Status&) override {}

  env::Env& env_;
  model::Backend& backend_;
  const std::string datacenter_;
  const Subject subject_;
  base::Lifetime lifetime_;
  std::map<std::string, std::unique_ptr<Entry>, std::less<>> entries_;
  std::size_t waiting_ = 0;
  Duration next_sweep_{};
  std::unique_ptr<env::Workers> workers_;
  std::unique_ptr<model::WatchHandle> roots_;  ///< while somebody waits for a certificate
};

}  // namespace discovery::mesh
