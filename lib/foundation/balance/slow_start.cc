// Slow start around another policy. It declines picks rather than lowering weights, because some policies
// ignore weights and a hash ring would be rebuilt at each step.

#include <algorithm>
#include <array>
#include <exception>
#include <span>
#include <unordered_map>
#include <utility>

#include "lib/foundation/balance/policy.h"
#include "lib/foundation/balance/refused.h"
#include "lib/foundation/balance/roster.h"
#include "lib/foundation/base/draw.h"

namespace discovery::balance {
namespace {

class SlowStart final : public Balancer {
 public:
  SlowStart(BalancerPtr inner, const SlowStartOptions& options)
      : options_(options), inner_(std::move(inner)), roster_({}), draw_(base::mix(options.seed) + 1) {}

  std::optional<Pick> pick(const std::shared_ptr<const Instances>& view,
                           const PickOptions& options) noexcept override {
    now_ = std::max(now_, options.now);
    if (!roster_.holds(view) && !take(view)) [[unlikely]]
      return std::nullopt;
    if (warmth(newest_) >= 1 || options.avoid.size() >= kMaxAvoided) return inner_->pick(view, options);
    return pick_while_warming(view, options);
  }

  void done(std::uint64_t ticket, const CallOutcome& outcome) noexcept override {
    inner_->done(ticket, outcome);
  }

  BalancerPtr fresh(std::uint64_t seed) const override {
    SlowStartOptions options = options_;
    options.seed = seed;
    return slow_start(inner_->fresh(seed), options);
  }

 private:
  static constexpr std::size_t kMaxAvoided = 32;
  static constexpr Duration kAlways = Duration::min();

  [[gnu::noinline]] bool take(const std::shared_ptr<const Instances>& view) noexcept {
    try {
      roster_.take(view);
      // Without a usable instance before, there is none to protect the new ones with.
      const Duration arrival = usable_since_.empty() ? kAlways : now_;
      std::unordered_map<std::uint64_t, Duration> usable_since;
      oldest_ = now_;
      newest_ = kAlways;
      for (const Member& one : roster_.members()) {
        if (one.use != Use::kUsable) continue;
        const auto known = usable_since_.find(one.id);
        const Duration since = usable_since[one.id] = known == usable_since_.end() ? arrival : known->second;
        oldest_ = std::min(oldest_, since);
        newest_ = std::max(newest_, since);
      }
      usable_since_ = std::move(usable_since);
      return true;
    } catch (const std::exception&) {  // no memory
      roster_.clear();
      return false;
    }
  }

  /// From `initial_percent` to 1 over the window.
  double warmth(Duration since) const noexcept {
    if (since == kAlways || now_ - since >= options_.window) return 1;
    const double initial = options_.initial_percent / 100.0;
    return initial + (1 - initial) * static_cast<double>((now_ - since).count()) /
                         static_cast<double>(options_.window.count());
  }

  /// With a hash, a key that an instance has accepted once stays with it.
  bool accepts(std::uint64_t ticket, std::uint64_t hash) noexcept {
    const auto known = usable_since_.find(ticket);
    if (known == usable_since_.end()) return true;
    const std::uint64_t random = hash != 0 ? base::mix(hash ^ ticket) : draw_.next();
    return static_cast<double>(random >> 32) * 0x1p-32 < warmth(known->second) / warmth(oldest_);
  }

  [[gnu::noinline]] std::optional<Pick> pick_while_warming(const std::shared_ptr<const Instances>& view,
                                                           const PickOptions& options) noexcept {
    std::array<std::uint64_t, kMaxAvoided> avoid;
    std::copy(options.avoid.begin(), options.avoid.end(), avoid.begin());
    PickOptions narrowed = options;
    while (true) {
      const auto found = inner_->pick(view, narrowed);
      if (!found) return found;
      const std::size_t count = narrowed.avoid.size();
      if (avoided(narrowed, found->ticket)) {
        if (count == options.avoid.size() || !avoided(options, found->ticket)) return found;
        // An instance that is warming up is better than one that the caller wants to avoid.
        inner_->done(found->ticket, {.known = false});
        return inner_->pick(view, options);
      }
      if (count == kMaxAvoided || accepts(found->ticket, options.hash)) return found;
      inner_->done(found->ticket, {.known = false});
      avoid[count] = found->ticket;
      narrowed.avoid = std::span(avoid).first(count + 1);
    }
  }

  SlowStartOptions options_;
  BalancerPtr inner_;
  Roster roster_;
  base::Draw draw_;
  std::unordered_map<std::uint64_t, Duration> usable_since_;  // by ticket
  Duration oldest_ = kAlways, newest_ = kAlways;
  Duration now_{};
};

}  // namespace
}  // namespace discovery::balance

namespace discovery::inline v0 {

BalancerPtr slow_start(BalancerPtr inner, const SlowStartOptions& options) {
  if (balance::is_refused(inner)) return inner;
  if (options.window <= Duration::zero())
    return balance::refused("SlowStartOptions::window must be positive");
  if (options.initial_percent < 1 || options.initial_percent > 100)
    return balance::refused("SlowStartOptions::initial_percent must be from 1 to 100");
  return std::make_unique<balance::SlowStart>(inner != nullptr ? std::move(inner) : round_robin(), options);
}

}  // namespace discovery::inline v0
