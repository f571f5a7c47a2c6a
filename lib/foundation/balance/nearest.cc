// Tiers by round trip, with spill-over.

#include <algorithm>
#include <vector>

#include "lib/foundation/balance/refused.h"
#include "lib/foundation/balance/tiered.h"

namespace discovery::balance {
namespace {

class Nearest final : public Tiered {
 public:
  Nearest(BalancerPtr within, const NearestOptions& options)
      : Tiered(std::move(within), {.count = std::min(options.tiers.size() + 1, kMaxTiers),
                                   .panic_percent = options.panic_percent,
                                   .seed = options.seed}),
        options_(options) {
    if (options_.tiers.size() > kMaxTiers - 1) options_.tiers.resize(kMaxTiers - 1);
    std::sort(options_.tiers.begin(), options_.tiers.end());
  }

  BalancerPtr fresh(std::uint64_t seed) const override {
    NearestOptions options = options_;
    options.seed = seed;
    return nearest(pattern().fresh(seed), options);
  }

 private:
  std::size_t tier_of(const Instance& instance) const noexcept override {
    if (instance.rtt <= Duration::zero()) return options_.tiers.size();
    return static_cast<std::size_t>(
        std::lower_bound(options_.tiers.begin(), options_.tiers.end(), instance.rtt) -
        options_.tiers.begin());
  }

  /// Each tier takes of what is left as much as it can bear; if none can bear the rest, all take in
  /// proportion.
  Shares shares(const Weights& usable, const Weights& all) const override {
    Shares parts{};
    double left = 1;
    for (std::size_t i = 0; i <= options_.tiers.size(); ++i) {
      const double bears = all[i] == 0 ? 0
                                       : static_cast<double>(usable[i]) / static_cast<double>(all[i]) *
                                             options_.overprovision_percent / 100;
      parts[i] = std::min(left, bears);
      left -= parts[i];
    }
    return parts;
  }

  NearestOptions options_;
};

}  // namespace
}  // namespace discovery::balance

namespace discovery::inline v0 {

BalancerPtr nearest(BalancerPtr within, const NearestOptions& options) {
  if (balance::is_refused(within)) return within;
  return std::make_unique<balance::Nearest>(within != nullptr ? std::move(within) : round_robin(), options);
}

}  // namespace discovery::inline v0
