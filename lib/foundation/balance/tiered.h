#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include <discovery/balance.h>

#include "lib/foundation/balance/roster.h"
#include "lib/foundation/base/draw.h"

namespace discovery::balance {

/// The base of policies that divide a view into tiers, the preferred one first. Each tier gets a share of the
/// picks, and balances them with its own copy of another policy.
class Tiered : public Balancer {
 public:
  static constexpr std::size_t kMaxTiers = 8;

  std::optional<Pick> pick(const std::shared_ptr<const Instances>& view,
                           const PickOptions& options) noexcept final;
  void done(std::uint64_t ticket, const CallOutcome& outcome) noexcept final;

 protected:
  struct Layout {
    std::size_t count = 1;  ///< of tiers, up to kMaxTiers
    unsigned panic_percent = 50;
    std::uint64_t seed = 0;
    bool by_hash = false;  ///< PickOptions::hash, unless it is 0, selects the tier
  };
  using Weights = std::array<std::uint64_t, kMaxTiers>;
  using Shares = std::array<double, kMaxTiers>;

  Tiered(BalancerPtr pattern, const Layout& layout);

  virtual std::size_t tier_of(const Instance& instance) const noexcept = 0;
  /// Each tier's share of the picks; they are scaled to a sum of 1. May throw std::bad_alloc.
  virtual Shares shares(const Weights& usable, const Weights& all) const = 0;

  const Balancer& pattern() const noexcept { return *pattern_; }
  const Roster& roster() const noexcept { return roster_; }

 private:
  struct Tier {
    BalancerPtr within;
    std::shared_ptr<const Instances> view;  // those that may be picked
    std::uint64_t upto = 0;                 // of 2^32, its share and those of the tiers before
  };

  std::size_t choose(std::uint64_t hash) noexcept;
  std::optional<Pick> elsewhere(std::size_t tried, std::optional<Pick> worst,
                                const PickOptions& options) noexcept;
  bool take(const std::shared_ptr<const Instances>& view) noexcept;
  void divide();
  void set_shares(const Shares& parts) noexcept;

  Layout layout_;
  BalancerPtr pattern_;
  Roster roster_;
  base::Draw draw_;
  std::array<Tier, kMaxTiers> tiers_;
  std::optional<std::size_t> whole_;  // the tier that takes everything
};

}  // namespace discovery::balance
