#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/cluster/server/log/replicated_log.h"
#include "lib/cluster/state/image.h"
#include "lib/foundation/env/env.h"

namespace discovery::server {

/// What replication does to a server, without the other servers: entries are accepted later, leadership is
/// lost and won, and of what was under way then nobody knows the outcome.
class SlowLog final : public ReplicatedLog {
 public:
  SlowLog(env::Env& env, Duration delay) : delay_(delay), timer_(env.make_timer()) {}

  /// Leads no more. Of the entries under way the first `accepted` are applied yet, as the next leader has
  /// them; the others never were.
  void step_down(std::size_t accepted = 0) {
    leads_ = false;
    consumer_->lead(false);
    std::vector<Done> unknown;
    for (Entry& entry : under_way_) {
      if (entry.done) unknown.push_back(std::exchange(entry.done, nullptr));
    }
    under_way_.resize(std::min(accepted, under_way_.size()));
    for (Done& done : unknown) done(Status(Code::kUnknownOutcome, "leadership was lost"));
    for (auto& [behind, done] : std::exchange(barriers_, {}))
      done(Status(Code::kNotLeader, "leadership was lost"));
  }
  /// Leads again, with all applied.
  void step_up() {
    while (!under_way_.empty()) apply_first();
    leads_ = true;
    consumer_->lead(true);
  }
  /// An entry that another server has proposed.
  void deliver(std::string bytes) { add({std::move(bytes), nullptr}); }

  /// The state as bytes, and the same put back in the place of another.
  std::string image() const {
    std::string image;
    state::Image(consumer_->snapshot()).write([&](std::string_view piece) {
      image += piece;
      return true;
    });
    return image;
  }
  Status restore(std::string_view image) { return consumer_->restore(applied_, image).status(); }

  Status start(Consumer& consumer) override {
    consumer_ = &consumer;
    leads_ = true;
    consumer.lead(true);
    return {};
  }
  Async<model::Outcome> propose(std::string entry, Duration /*timeout*/) override {
    return Async<model::Outcome>::pending([this, entry = std::move(entry)](auto done) mutable {
      if (!leads_) return done(Status(Code::kNotLeader, "this server does not lead"));
      add({std::move(entry), std::move(done)});
    });
  }
  Async<Unit> read_barrier() override {
    return Async<Unit>::pending([this](auto done) {
      if (!leads_) return done(Status(Code::kNotLeader, "this server does not lead"));
      barriers_.emplace_back(applied_ + under_way_.size(), std::move(done));
      if (under_way_.empty()) wait();
    });
  }

  Async<state::LeftOut> replace_state(UniqueFunction<base::Blob()> image, Index from) override {
    while (!under_way_.empty()) apply_first();
    applied_ = std::max(applied_, from) + 1;
    return consumer_->restore(applied_, image());
  }

  std::string leader_address() const override { return leads_ ? "10.0.0.1:8300" : ""; }
  Index last_index() const noexcept override { return applied_; }
  std::uint64_t term() const noexcept override { return 1; }
  std::vector<std::string> peer_addresses() const override { return {"10.0.0.1:8300", "10.0.0.2:8300"}; }

 private:
  using Done = Async<model::Outcome>::Callback;
  struct Entry {
    std::string bytes;
    Done done;
  };

  void add(Entry entry) {
    under_way_.push_back(std::move(entry));
    if (under_way_.size() == 1) wait();
  }
  void wait() {
    timer_->start(delay_, [this] {
      if (!under_way_.empty()) apply_first();
      while (!barriers_.empty() && barriers_.front().first <= applied_) {
        auto done = std::move(barriers_.front().second);
        barriers_.pop_front();
        done(Unit{});
      }
      if (!under_way_.empty()) wait();
    });
  }
  void apply_first() {
    Entry entry = std::move(under_way_.front());
    under_way_.pop_front();
    const Index index = ++applied_;
    Result<model::CommandResult> result = consumer_->apply_entry(index, entry.bytes);
    if (!entry.done) return;
    if (!result.ok()) return entry.done(result.status());
    entry.done(model::Outcome{index, result->won, std::move(result->details), std::move(result->id),
                              result->number});
  }

  const Duration delay_;
  const std::unique_ptr<env::Timer> timer_;
  Consumer* consumer_ = nullptr;
  std::deque<Entry> under_way_;
  std::deque<std::pair<Index, Async<Unit>::Callback>>
      barriers_;  ///< what must be applied, and who waits for it
  Index applied_ = 0;
  bool leads_ = false;
};

}  // namespace discovery::server
