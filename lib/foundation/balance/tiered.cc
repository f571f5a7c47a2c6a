#include "lib/foundation/balance/tiered.h"

#include <exception>
#include <numeric>
#include <utility>

#include "lib/foundation/balance/policy.h"

namespace discovery::balance {

Tiered::Tiered(BalancerPtr pattern, const Layout& layout)
    : layout_(layout),
      pattern_(std::move(pattern)),
      roster_({.panic_percent = layout.panic_percent}),
      draw_(layout.seed) {
  for (std::size_t i = 0; i < layout.count; ++i)
    tiers_[i].within = pattern_->fresh(base::mix(layout.seed + i));
}

std::optional<Pick> Tiered::pick(const std::shared_ptr<const Instances>& view,
                                 const PickOptions& options) noexcept {
  if (!roster_.holds(view) && !take(view)) [[unlikely]]
    return std::nullopt;
  const std::size_t first = choose(options.hash);
  auto found = tiers_[first].within->pick(tiers_[first].view, options);
  if (found && (options.avoid.empty() || !avoided(options, found->ticket))) return found;
  return elsewhere(first, found, options);
}

void Tiered::done(std::uint64_t ticket, const CallOutcome& outcome) noexcept {
  // An instance may have changed its tier meanwhile; tiers ignore whom they do not know.
  for (std::size_t i = 0; i < layout_.count; ++i) tiers_[i].within->done(ticket, outcome);
}

std::size_t Tiered::choose(std::uint64_t hash) noexcept {
  if (whole_) return *whole_;
  // Mixed twice, so that the tier is independent of the key's place on a hash ring.
  const std::uint64_t random =
      (layout_.by_hash && hash != 0 ? base::mix(base::mix(hash)) : draw_.next()) >> 32;
  std::size_t at = 0;
  while (at + 1 < layout_.count && random >= tiers_[at].upto) ++at;
  return at;
}

/// The other tiers, in order; those to be avoided only if there is nobody else.
[[gnu::noinline]] std::optional<Pick> Tiered::elsewhere(std::size_t tried, std::optional<Pick> worst,
                                                        const PickOptions& options) noexcept {
  for (std::size_t i = 0; i < layout_.count; ++i) {
    if (i == tried) continue;
    auto found = tiers_[i].within->pick(tiers_[i].view, options);
    if (!found) continue;
    if (!avoided(options, found->ticket)) {
      if (worst) tiers_[tried].within->done(worst->ticket, {.known = false});
      return found;
    }
    if (worst) {
      tiers_[i].within->done(found->ticket, {.known = false});
    } else {
      worst = found;
      tried = i;
    }
  }
  return worst;
}

[[gnu::noinline]] bool Tiered::take(const std::shared_ptr<const Instances>& view) noexcept {
  try {
    roster_.take(view);
    divide();
    return true;
  } catch (const std::exception&) {  // no memory
    roster_.clear();
    return false;
  }
}

void Tiered::divide() {
  std::array<std::shared_ptr<Instances>, kMaxTiers> parts;
  for (std::size_t i = 0; i < layout_.count; ++i) parts[i] = std::make_shared<Instances>();
  Weights usable{};
  Weights all{};
  const Instances* const view = roster_.view().get();  // null where nobody is
  const auto members = roster_.members();
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (members[i].use == Use::kDraining) continue;
    const std::size_t tier = tier_of(*members[i].instance);
    all[tier] += members[i].weight;
    if (members[i].use == Use::kUsable) usable[tier] += members[i].weight;
    if (members[i].use == Use::kUsable || roster_.panics()) parts[tier]->push_back((*view)[i]);
  }
  for (std::size_t i = 0; i < layout_.count; ++i) tiers_[i].view = std::move(parts[i]);
  set_shares(shares(roster_.panics() ? all : usable, all));
}

void Tiered::set_shares(const Shares& parts) noexcept {
  const double given = std::accumulate(parts.begin(), parts.end(), 0.0);
  double upto = 0;
  whole_.reset();
  for (std::size_t i = 0; i < layout_.count; ++i) {
    if (given > 0 && parts[i] >= given) whole_ = i;
    upto += given > 0 ? parts[i] / given : 0;
    tiers_[i].upto = static_cast<std::uint64_t>(upto * 0x1p32);
  }
}

}  // namespace discovery::balance
