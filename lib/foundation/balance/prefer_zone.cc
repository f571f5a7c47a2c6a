// Two tiers: the caller's zone, and all others.

#include <algorithm>
#include <set>
#include <string_view>

#include "lib/foundation/balance/refused.h"
#include "lib/foundation/balance/tiered.h"

namespace discovery::balance {
namespace {

std::string_view zone_of(const Instance& instance) noexcept {
  const auto found = instance.meta.find(std::string_view("zone"));
  return found == instance.meta.end() ? std::string_view() : found->second;
}

class PreferZone final : public Tiered {
 public:
  PreferZone(BalancerPtr within, const ZoneOptions& options)
      : Tiered(std::move(within),
               {.count = 2, .panic_percent = options.panic_percent, .seed = options.seed, .by_hash = true}),
        options_(options) {}

  BalancerPtr fresh(std::uint64_t seed) const override {
    ZoneOptions options = options_;
    options.seed = seed;
    return prefer_zone(pattern().fresh(seed), options);
  }

 private:
  std::size_t tier_of(const Instance& instance) const noexcept override {
    return zone_of(instance) == options_.zone ? 0 : 1;
  }

  /// Compares the zone with the whole fleet rather than with its own failed instances, which a watch of
  /// passing instances does not show.
  Shares shares(const Weights& usable, const Weights& /*all*/) const override {
    if (usable[0] == 0) return {0, 1};
    const double capacity = static_cast<double>(usable[0]) / static_cast<double>(usable[0] + usable[1]);
    const double local = std::min(1.0, capacity / demand() * options_.load_percent / 100);
    return {local, 1 - local};
  }

  /// The part of all calls to the service that start in this zone.
  double demand() const {
    if (options_.callers_percent > 0) return options_.callers_percent / 100.0;
    std::set<std::string_view> zones;
    for (const Member& one : roster().members())
      if (one.use != Use::kDraining) zones.insert(zone_of(*one.instance));
    return 1 / static_cast<double>(zones.size());
  }

  ZoneOptions options_;
};

}  // namespace
}  // namespace discovery::balance

namespace discovery::inline v0 {

BalancerPtr prefer_zone(BalancerPtr within, const ZoneOptions& options) {
  if (balance::is_refused(within)) return within;
  if (options.zone.empty()) return balance::refused("ZoneOptions::zone must not be empty");
  if (options.load_percent < 100) return balance::refused("ZoneOptions::load_percent must be at least 100");
  if (options.callers_percent > 100)
    return balance::refused("ZoneOptions::callers_percent must be at most 100");
  if (options.panic_percent > 100) return balance::refused("ZoneOptions::panic_percent must be at most 100");
  return std::make_unique<balance::PreferZone>(within != nullptr ? std::move(within) : round_robin(),
                                               options);
}

}  // namespace discovery::inline v0
