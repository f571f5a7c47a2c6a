#include "lib/foundation/balance/standby.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <exception>
#include <map>
#include <utility>
#include <vector>

#include "lib/foundation/balance/policy.h"

namespace discovery::balance {
namespace {

/// 0 if it is absent or no such number.
std::uint16_t number_in_meta(const Instance& instance, std::string_view key) {
  std::uint16_t number = 0;
  if (const auto found = instance.meta.find(key); found != instance.meta.end())
    std::from_chars(found->second.data(), found->second.data() + found->second.size(), number);
  return number;
}

/// 0 unless it is a standby instance.
std::uint16_t standby_weight(const std::shared_ptr<const Instance>& instance) {
  return instance && instance->weight == 0 && instance->health == Health::kPassing
             ? number_in_meta(*instance, "standby_weight")
             : 0;
}

class WithStandbys final : public Balancer {
 public:
  WithStandbys(BalancerPtr inner, std::uint64_t seed) : inner_(std::move(inner)), seed_(seed) {}

  std::optional<Pick> pick(const std::shared_ptr<const Instances>& view,
                           const PickOptions& options) noexcept override {
    try {
      if (view != view_) take(view);
      if (levels_.empty()) return inner_->pick(view, options);
      now_ = std::max(now_, options.now);
      for (const Skip skip : {Skip::kFailed, Skip::kAvoided, Skip::kNone}) {
        if (const auto found = pick_best(options, skip)) return found;
      }
    } catch (const std::exception&) {  // no memory
      view_.reset();
      levels_.clear();
      targets_.clear();
    }
    return std::nullopt;
  }

  void done(std::uint64_t ticket, const CallOutcome& outcome) noexcept override {
    inner_->done(ticket, outcome);
    // An instance may have changed its level meanwhile; balancers ignore those that they do not know.
    for (const auto& [priority, level] : levels_) {
      if (level.balancer) level.balancer->done(ticket, outcome);
    }
    const auto found = targets_.find(ticket);
    if (found == targets_.end() || !outcome.known) return;
    now_ = std::max(now_, outcome.now);
    Target& target = found->second;
    target.pause = outcome.ok ? Duration() : std::clamp(target.pause * 2, kFirstPause, kLongestPause);
    target.next_probe = now_ + target.pause;
  }

  BalancerPtr fresh(std::uint64_t seed) const override {
    return std::make_unique<WithStandbys>(inner_->fresh(seed), seed);
  }
  Status options_status() const override { return inner_->options_status(); }

 private:
  static constexpr Duration kFirstPause = std::chrono::milliseconds(250),
                            kLongestPause = std::chrono::seconds(10);

  /// Each also skips those of the later ones.
  enum class Skip : std::uint8_t { kFailed, kAvoided, kNone };
  struct Level {
    std::shared_ptr<Instances> view = std::make_shared<Instances>();
    BalancerPtr balancer;  // null for the active instances, which inner_ balances
  };
  struct Target {
    const Instance* instance = nullptr;  // in view_
    Duration pause{};                    // 0 unless its last call has failed
    Duration next_probe{};
  };

  void take(const std::shared_ptr<const Instances>& view) {
    view_ = view;
    auto old_levels = std::exchange(levels_, {});
    auto old_targets = std::exchange(targets_, {});
    if (!view || std::ranges::all_of(*view, [](const auto& each) { return standby_weight(each) == 0; }))
      return;
    for (const auto& instance : *view) {
      if (!instance) continue;
      const std::uint64_t ticket = ticket_of(*instance);
      (targets_[ticket] = old_targets[ticket]).instance = instance.get();
      if (standby_weight(instance) == 0) {
        levels_[-1].view->push_back(instance);
        continue;
      }
      const int priority = number_in_meta(*instance, "priority");
      auto weighted = std::make_shared<Instance>(*instance);
      weighted->weight = standby_weight(instance);
      Level& level = levels_[priority];
      level.view->push_back(std::move(weighted));
      if (!level.balancer) level.balancer = std::move(old_levels[priority].balancer);
      if (!level.balancer) level.balancer = inner_->fresh(seed_);
    }
  }

  std::optional<Pick> pick_best(PickOptions options, Skip skip) {
    avoid_.assign(options.avoid.begin(), options.avoid.end());
    for (const auto& [ticket, target] : targets_) {
      // Only first attempts probe, so that several dead instances cannot use up the attempts of one call.
      if (skip == Skip::kFailed && target.pause > Duration::zero() &&
          (now_ < target.next_probe || !options.avoid.empty()))
        avoid_.push_back(ticket);
    }
    options.avoid = avoid_;
    for (const auto& [priority, level] : levels_) {
      Balancer& balancer = level.balancer ? *level.balancer : *inner_;
      const std::optional<Pick> found = balancer.pick(level.view, options);
      if (!found) continue;
      if (skip != Skip::kNone && avoided(options, found->ticket)) {
        balancer.done(found->ticket, {.known = false});
        continue;
      }
      Target& target = targets_.at(found->ticket);
      target.next_probe = now_ + target.pause;
      return Pick{target.instance, found->ticket};
    }
    return std::nullopt;
  }

  const BalancerPtr inner_;
  const std::uint64_t seed_;
  std::shared_ptr<const Instances> view_;
  std::map<int, Level> levels_;  // by priority; empty without standby instances
  std::map<std::uint64_t, Target> targets_;
  std::vector<std::uint64_t> avoid_;
  Duration now_{};
};

}  // namespace

BalancerPtr with_standbys(BalancerPtr inner) { return std::make_unique<WithStandbys>(std::move(inner), 0); }

}  // namespace discovery::balance
