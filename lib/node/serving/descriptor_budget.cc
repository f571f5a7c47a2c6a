#include "lib/node/serving/descriptor_budget.h"

#include <algorithm>
#include <utility>

#include "lib/agent/config/connection_limits.h"

namespace discovery::node {
namespace {

std::uint64_t minus_or_zero(std::uint64_t a, std::uint64_t b) { return a - std::min(a, b); }

std::uint64_t leaving_eighths(DescriptorBudget::Usage usage, unsigned eighths) {
  return usage.available - config::reserved_files(usage.available) * eighths / 8;
}

/// Beyond this many descriptors, connections give way.
std::uint64_t budget_of(DescriptorBudget::Usage usage) { return leaving_eighths(usage, 5); }

std::uint64_t ceiling_of(DescriptorBudget::Usage usage, DescriptorBudget::Claimant claimant) {
  return leaving_eighths(usage, static_cast<unsigned>(claimant));
}

}  // namespace

/// Another loop still counts the connections that it has been told to close.
std::size_t DescriptorBudget::Entry::expendable() const {
  return minus_or_zero(pool.expendable(), pool.loop.is_main() ? 0 : closing());
}

void DescriptorBudget::add(Kind kind, Pool pool) {
  kinds_[kind].push_back({std::move(pool), std::make_shared<char>()});
}

bool DescriptorBudget::is_tight(Usage usage) { return usage.held >= budget_of(usage); }

std::size_t DescriptorBudget::closing() const {
  std::size_t total = 0;
  for (const auto& [kind, entries] : kinds_) {
    for (const Entry& entry : entries) total += entry.closing();
  }
  return total;
}

bool DescriptorBudget::admit(Usage usage, Claimant claimant) {
  if (!is_tight(usage)) return true;
  const std::uint64_t budget = budget_of(usage), ceiling = ceiling_of(usage, claimant);
  std::uint64_t staying = minus_or_zero(usage.held, closing()) + 1;
  // While there is room for them, a few are spared: they may be newcomers whose token has not arrived yet.
  while (staying > budget && push_out(staying > ceiling ? 0 : ceiling - budget)) --staying;
  return staying <= ceiling;
}

bool DescriptorBudget::must_wait(Usage usage, Claimant claimant) const {
  return usage.held >= ceiling_of(usage, claimant) && closing() > 0;
}

bool DescriptorBudget::fits_outbound(Usage usage) const {
  if (!is_tight(usage)) return true;
  if (usage.held >= ceiling_of(usage, Claimant::kOutbound)) return false;
  for (const auto& [kind, entries] : kinds_) {
    for (const Entry& entry : entries) usage.held = minus_or_zero(usage.held, entry.pool.expendable());
  }
  return !is_tight(usage);
}

bool DescriptorBudget::push_out(std::size_t spared) {
  const Entry* chosen = nullptr;
  for (const auto& [kind, entries] : kinds_) {
    const Entry* fullest = nullptr;
    std::size_t total = 0, most = 0;
    for (const Entry& entry : entries) {
      const std::size_t count = entry.expendable();
      total += count;
      if (count > most) fullest = &entry;
      most = std::max(most, count);
    }
    if (total > spared) chosen = fullest;
    spared = std::max(spared, total);
  }
  if (chosen == nullptr) return false;
  chosen->pool.loop.send(
      [chosen, pending = std::make_shared<Closing>(chosen->anchor)] { chosen->pool.push_out(pending); });
  return true;
}

}  // namespace discovery::node
