#include <algorithm>
#include <cmath>
#include <cstdint>
#include <vector>

#include "lib/foundation/balance/policy.h"

namespace discovery::balance {

// --- simple ------------------------------------------------------------------------------------------------
// The policies without weights: round robin and random choice.

namespace {

class RoundRobin final : public Policy<RoundRobin> {
 public:
  explicit RoundRobin(const BalanceOptions& options)
      : Policy({.panic_percent = options.panic_percent}), options_(options) {}

  BalancerPtr fresh(std::uint64_t seed) const override {
    return round_robin({.panic_percent = options_.panic_percent, .seed = seed});
  }

  void prepare(Roster::Change /*change*/) noexcept {
    const std::size_t count = roster_.candidates().size();
    if (!begun_ && count > 0) {
      begun_ = true;
      next_ = options_.seed == 0 ? 0 : Draw(options_.seed).below(count);
    }
    if (next_ >= count) next_ = 0;
  }
  std::size_t choose(const PickOptions& /*options*/) noexcept {
    const std::size_t at = next_;
    next_ = at + 1 == roster_.candidates().size() ? 0 : at + 1;
    return at;
  }

 private:
  BalanceOptions options_;
  std::size_t next_ = 0;
  bool begun_ = false;
};

class RandomChoice final : public Policy<RandomChoice> {
 public:
  explicit RandomChoice(const BalanceOptions& options)
      : Policy({.panic_percent = options.panic_percent}), options_(options), draw_(options.seed) {}

  BalancerPtr fresh(std::uint64_t seed) const override {
    return random_choice({.panic_percent = options_.panic_percent, .seed = seed});
  }

  void prepare(Roster::Change /*change*/) noexcept {}
  std::size_t choose(const PickOptions& /*options*/) noexcept {
    return draw_.below(roster_.candidates().size());
  }

 private:
  BalanceOptions options_;
  Draw draw_;
};

}  // namespace

// --- weighted ----------------------------------------------------------------------------------------------
// The policies by weight: smooth round robin and random.

namespace {

/// nginx adds its weight to each instance's current weight, takes the largest (the first of equals), and
/// subtracts the sum of weights from that one's. Instances of the same weight differ in the subtractions
/// alone, so they take turns, and only one of each weight has to be looked at.
class SmoothWeighted final : public Policy<SmoothWeighted> {
 public:
  explicit SmoothWeighted(const BalanceOptions& options)
      : Policy({.panic_percent = options.panic_percent}), options_(options) {}

  BalancerPtr fresh(std::uint64_t seed) const override {
    return smooth_weighted({.panic_percent = options_.panic_percent, .seed = seed});
  }

  void prepare(Roster::Change change) {
    if (!change.weights && !change.ids) return;
    const std::vector<Class> before = std::move(classes_);
    classes_.clear();
    const auto candidates = roster_.candidates();
    for (const Candidate& one : candidates) ++class_of(one.weight).size;
    std::uint32_t begin = 0;
    for (Class& one : classes_) {
      one.begin = begin;
      begin += one.size;
      one.size = 0;
    }
    order_.resize(candidates.size());
    for (std::uint32_t i = 0; i < candidates.size(); ++i) {
      Class& one = class_of(candidates[i].weight);
      order_[one.begin + one.size++] = i;
    }
    if (before.empty()) {
      start();
    } else {
      go_on(before);
    }
    total_ = static_cast<std::int64_t>(roster_.total_weight());
  }

  std::size_t choose(const PickOptions& /*options*/) noexcept {
    Class* best = nullptr;
    for (Class& one : classes_) {
      one.current += one.weight;
      if (best == nullptr || one.current > best->current ||
          (one.current == best->current && head(one) < head(*best))) {
        best = &one;
      }
    }
    const std::uint32_t at = head(*best);
    if (++best->next == best->size) {
      best->next = 0;
      best->current -= total_;
    }
    return at;
  }

 private:
  /// The candidates of one weight, in the view's order. Those before `next` have had their turn: their
  /// current weight is less than `current` by the sum of all weights.
  struct Class {
    std::int64_t current = 0;
    std::uint32_t weight = 0;
    std::uint32_t begin = 0;
    std::uint32_t size = 0;
    std::uint32_t next = 0;
  };

  std::uint32_t head(const Class& one) const noexcept { return order_[one.begin + one.next]; }

  static bool lighter(const Class& one, std::uint32_t weight) noexcept { return one.weight < weight; }
  Class& class_of(std::uint32_t weight) {
    auto found = std::lower_bound(classes_.begin(), classes_.end(), weight, lighter);
    if (found == classes_.end() || found->weight != weight) {
      found = classes_.insert(found, Class{});
      found->weight = weight;
    }
    return *found;
  }

  void start() noexcept {
    if (options_.seed == 0) return;
    Draw draw(options_.seed);
    for (Class& one : classes_) one.next = draw.below(one.size);
  }

  /// Takes over how far each weight had come, or those at the view's beginning would gain with each change.
  void go_on(const std::vector<Class>& before) noexcept {
    const double scale =
        total_ == 0 ? 0 : static_cast<double>(roster_.total_weight()) / static_cast<double>(total_);
    for (Class& one : classes_) {
      const auto old = std::lower_bound(before.begin(), before.end(), one.weight, lighter);
      if (old == before.end() || old->weight != one.weight) continue;
      one.current = static_cast<std::int64_t>(static_cast<double>(old->current) * scale);
      one.next = old->next < one.size ? old->next : 0;
    }
  }

  BalanceOptions options_;
  std::vector<Class> classes_;  // the lightest first
  std::vector<std::uint32_t> order_;
  std::int64_t total_ = 0;
};

/// The alias method.
class WeightedRandom final : public Policy<WeightedRandom> {
 public:
  explicit WeightedRandom(const BalanceOptions& options)
      : Policy({.panic_percent = options.panic_percent}), options_(options), draw_(options.seed) {}

  BalancerPtr fresh(std::uint64_t seed) const override {
    return weighted_random({.panic_percent = options_.panic_percent, .seed = seed});
  }

  void prepare(Roster::Change change) {
    if (change.weights) urns_.fill(roster_);
  }
  std::size_t choose(const PickOptions& /*options*/) noexcept { return urns_.draw(draw_); }

 private:
  BalanceOptions options_;
  Draw draw_;
  Urns urns_;
};

}  // namespace

// --- least loaded ------------------------------------------------------------------------------------------
// The power of two choices on peak EWMA latency and open calls.

namespace {

constexpr unsigned kMaxChoices = 8;
/// A latency below this counts as this, so that open calls matter among those that answer at once.
constexpr double kFloorNs = 1000;

class LeastLoaded final : public Policy<LeastLoaded> {
 public:
  explicit LeastLoaded(const LeastLoadedOptions& options)
      : Policy({.panic_percent = options.panic_percent, .slots = true}),
        options_(options),
        memory_ns_(static_cast<double>(std::max(options.memory, Duration(1)).count())),
        draw_(options.seed) {
    options_.choices = std::clamp(options.choices, 1U, kMaxChoices);
  }

  BalancerPtr fresh(std::uint64_t seed) const override {
    LeastLoadedOptions options = options_;
    options.seed = seed;
    return least_loaded(options);
  }

  void done(std::uint64_t ticket, const CallOutcome& outcome) noexcept override {
    now_ = std::max(now_, outcome.now);
    const auto slot = roster_.slot_of(ticket);
    if (!slot || *slot >= known_.size()) return;
    Known& known = known_[*slot];
    if (known.open > 0) --known.open;
    if (!outcome.known) return;
    const Duration seen = outcome.ok ? outcome.latency : std::max(outcome.latency, options_.failure_latency);
    const double seen_ns = static_cast<double>(std::max(seen, Duration::zero()).count());
    const double kept = known.answered ? faded(known) : 0;
    if (seen_ns >= kept) {
      known.latency_ns = seen_ns;  // a peak counts at once
    } else {
      const double share = known.answered ? std::exp(-age_ns(known) / memory_ns_) : 0;
      known.latency_ns = known.latency_ns * share + seen_ns * (1 - share);
    }
    known.at = now_;
    known.answered = true;
  }

  void prepare(Roster::Change change) {
    if (change.weights) urns_.fill(roster_);
    mean_weight_ = static_cast<double>(roster_.total_weight()) /
                   static_cast<double>(std::max<std::size_t>(roster_.candidates().size(), 1));
    if (roster_.slots() > known_.size()) known_.resize(roster_.slots());
    for (const std::uint32_t slot : roster_.renewed()) known_[slot] = {};
  }

  std::size_t choose(const PickOptions& options) noexcept {
    now_ = std::max(now_, options.now);
    const auto candidates = roster_.candidates();
    const std::size_t count = candidates.size();
    std::size_t best = urns_.draw(draw_);
    if (count == 1 || options_.choices == 1) return best;
    double least = load(candidates[best]);
    for (unsigned i = 1; i < options_.choices; ++i) {
      std::size_t other = urns_.draw(draw_);
      if (other == best) {
        other = draw_.below(count - 1);
        if (other >= best) ++other;
      }
      const double load_of_other = load(candidates[other]);
      if (load_of_other < least) {
        best = other;
        least = load_of_other;
      }
    }
    return best;
  }
  void picked(const Candidate& candidate) noexcept { ++known_[candidate.slot].open; }

 private:
  struct Known {
    double latency_ns = 0;  // as it was at `at`
    Duration at{};
    std::uint64_t open = 0;
    bool answered = false;
  };

  double age_ns(const Known& known) const noexcept { return static_cast<double>((now_ - known.at).count()); }
  double faded(const Known& known) const noexcept {
    return now_ == known.at ? known.latency_ns : known.latency_ns * std::exp(-age_ns(known) / memory_ns_);
  }
  double load(const Candidate& candidate) const noexcept {
    const Known& known = known_[candidate.slot];
    // Who has not answered yet gets one call and not many.
    const double latency_ns = known.answered || known.open == 0
                                  ? faded(known)
                                  : static_cast<double>(options_.failure_latency.count());
    return std::max(latency_ns, kFloorNs) *
           (1 + static_cast<double>(known.open) * mean_weight_ / candidate.weight);
  }

  LeastLoadedOptions options_;
  double memory_ns_;
  Draw draw_;
  Urns urns_;
  double mean_weight_ = 1;
  Duration now_{};
  std::vector<Known> known_;  // by slot
};

}  // namespace

}  // namespace discovery::balance

namespace discovery::inline v0 {

BalancerPtr round_robin(const BalanceOptions& options) {
  return std::make_unique<balance::RoundRobin>(options);
}

BalancerPtr random_choice(const BalanceOptions& options) {
  return std::make_unique<balance::RandomChoice>(options);
}

}  // namespace discovery::inline v0

namespace discovery::inline v0 {

BalancerPtr smooth_weighted(const BalanceOptions& options) {
  return std::make_unique<balance::SmoothWeighted>(options);
}

BalancerPtr weighted_random(const BalanceOptions& options) {
  return std::make_unique<balance::WeightedRandom>(options);
}

}  // namespace discovery::inline v0

namespace discovery::inline v0 {

BalancerPtr least_loaded(const LeastLoadedOptions& options) {
  return std::make_unique<balance::LeastLoaded>(options);
}

}  // namespace discovery::inline v0
