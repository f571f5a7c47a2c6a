// Deterministic subsets: a run of consecutive instances on a ring that is ordered by ticket.

#include <algorithm>
#include <exception>
#include <utility>
#include <vector>

#include "lib/foundation/balance/refused.h"
#include "lib/foundation/balance/roster.h"

namespace discovery::balance {
namespace {

/// Where a caller's run starts, of 2^32: the fractional part of caller * sqrt(2). The multiples of an
/// irrational number spread evenly, and so does every n-th of them, which is what one of n zones sees.
std::uint64_t ring_position(std::uint64_t caller) noexcept { return caller * 0x6A09E667F3BCC909U >> 32; }

class Subset final : public Balancer {
 public:
  Subset(BalancerPtr inner, const SubsetOptions& options)
      : options_(options), inner_(std::move(inner)), roster_({.panic_percent = options.panic_percent}) {}

  std::optional<Pick> pick(const std::shared_ptr<const Instances>& view,
                           const PickOptions& options) noexcept override {
    if (!roster_.holds(view) && !take(view)) [[unlikely]]
      return std::nullopt;
    return inner_->pick(shown_, options);
  }

  void done(std::uint64_t ticket, const CallOutcome& outcome) noexcept override {
    inner_->done(ticket, outcome);
  }

  BalancerPtr fresh(std::uint64_t seed) const override { return subset(inner_->fresh(seed), options_); }

 private:
  [[gnu::noinline]] bool take(const std::shared_ptr<const Instances>& view) noexcept {
    try {
      roster_.take(view);
      select();
      return true;
    } catch (const std::exception&) {  // no memory
      roster_.clear();
      return false;
    }
  }

  void select() {
    const auto members = roster_.members();
    std::vector<std::pair<std::uint64_t, std::size_t>> ring;  // ticket, index in the view
    for (std::size_t i = 0; i < members.size(); ++i) {
      if (members[i].use == Use::kUsable || (members[i].use == Use::kCritical && roster_.panics()))
        ring.emplace_back(members[i].id, i);
    }
    std::sort(ring.begin(), ring.end());
    const std::size_t first = ring_position(*options_.caller) * ring.size() >> 32;
    auto chosen = std::make_shared<Instances>();
    for (std::size_t i = 0; i < std::min<std::size_t>(options_.size, ring.size()); ++i)
      chosen->push_back((*roster_.view())[ring[(first + i) % ring.size()].second]);
    if (!shown_ || *shown_ != *chosen) shown_ = std::move(chosen);
  }

  SubsetOptions options_;
  BalancerPtr inner_;
  Roster roster_;
  std::shared_ptr<const Instances> shown_;  // to inner_
};

}  // namespace
}  // namespace discovery::balance

namespace discovery::inline v0 {

BalancerPtr subset(BalancerPtr inner, const SubsetOptions& options) {
  if (balance::is_refused(inner)) return inner;
  if (!options.caller) return balance::refused("SubsetOptions::caller must be set");
  if (options.size == 0) return balance::refused("SubsetOptions::size must be at least 1");
  if (options.panic_percent > 100)
    return balance::refused("SubsetOptions::panic_percent must be at most 100");
  return std::make_unique<balance::Subset>(inner != nullptr ? std::move(inner) : round_robin(), options);
}

}  // namespace discovery::inline v0
