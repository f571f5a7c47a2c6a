#include "lib/sdk/resolver/resolver_state.h"

#include <system_error>
#include <unordered_set>

#include "lib/foundation/balance/standby.h"
#include "lib/foundation/base/thrown.h"
#include "lib/foundation/env/random.h"
#include "lib/sdk/resolver/timer_threads.h"

namespace discovery::inline v0::detail {
namespace {

using resolver::Accept;
using resolver::AttemptHistory;
using resolver::Picked;
using resolver::VirtualTime;

/// After so many consecutive failures a source gets one call per interval, as long as another one can serve.
constexpr unsigned kFailuresToSuspend = 5;
constexpr Duration kSuspendedProbeInterval = std::chrono::seconds(1);
/// The records of departed instances are dropped when they outnumber those in use by this many.
constexpr std::size_t kSpareRecords = 1024;

std::uint64_t seed_of(const ResolverOptions& options) try {
  return options.seed != 0 ? options.seed : env::SystemRandom().next();
} catch (const std::system_error&) {  // it only has to differ between processes
  return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count());
}

/// Takes the timers and the seed from the simulation of the watch or the timers, if there is one.
ResolverOptions with_simulated_defaults(ResolverOptions options, const ResolverState::First& first) {
  const auto of_watch = first ? VirtualTime::of(first().executor()) : nullptr;
  if (of_watch && !options.timers) options.timers = VirtualTime::attach<TimerClock>(of_watch, of_watch);
  const auto time = of_watch ? of_watch : VirtualTime::of(options.timers);
  if (!time) return options;
  if (options.seed == 0) options.seed = time->draw_seed();
  options.observer_may_block = false;
  return options;
}

std::vector<Resolver::Source> all_sources(Resolver::Source primary, std::vector<Resolver::Source> failover) {
  failover.insert(failover.begin(), std::move(primary));
  return failover;
}

Status no_instance() { return {Code::kUnavailable, "no instance of the service is available"}; }

}  // namespace

ResolverState::ResolverState(Resolver::Source source, First first_view, BalancerPtr pattern,
                             ResolverOptions given)
    : first(std::move(first_view)),
      options(with_simulated_defaults(std::move(given), first)),
      sources(all_sources(std::move(source), options.failover)),
      virtual_time(VirtualTime::of(options.timers)),
      threads(resolver::make_timer_threads()),
      timers(options.timers ? options.timers : threads),
      clock(options.clock ? options.clock : timers),
      invalid_(pattern && !pattern->options_status().ok() ? pattern->options_status()
                                                          : resolver::validate(options.retry)),
      has_first_(first == nullptr || !invalid_.ok()),
      budget_(options.retry_ratio, options.min_retries_per_second),
      draw_(seed_of(options)),
      name_(options.name) {
  if (!pattern) pattern = eject_outliers(least_loaded());
  pattern = balance::with_standbys(std::move(pattern));
  while (tiers_.size() < sources.size()) tiers_.push_back({pattern->fresh(seed_of(options))});
}

Status ResolverState::status() const {
  if (!process.inherited()) return invalid_;
  return {Code::kCancelled, "the resolver cannot be used after fork(): it belongs to the parent process"};
}

void ResolverState::note_first(const Result<View<Instances>>& view) {
  if (view.ok()) has_first_ = true;
  const std::lock_guard lock(mutex_);
  first_error_ = view.status();
}

Status ResolverState::explain(const Status& failure) const {
  if (has_first_ || failure.code() != Code::kUnavailable) return failure;
  const std::lock_guard lock(mutex_);
  return first_error_.ok() ? failure
                           : Status(Code::kUnavailable, failure.message() + ": " + first_error_.message());
}

Result<Picked> ResolverState::pick(std::uint64_t hash, const AttemptHistory& history, Accept worst) {
  if (sources.size() == 1) return pick_in(0, hash, history, worst);
  const bool moves_on = history.over_budget || history.count + 1 == history.limit;
  const std::size_t start = moves_on ? history.further_tier() : 0;
  const std::size_t end = history.over_budget ? sources.size() : start + sources.size();
  for (const Accept accept : {Accept::kHealthy, Accept::kUntried, Accept::kAny}) {
    if (accept > worst) break;
    for (std::size_t i = start; i < end; ++i) {
      auto picked = pick_in(i % sources.size(), hash, history, accept);
      if (picked.status().code() != Code::kUnavailable) return picked;
    }
  }
  return no_instance();
}

Result<Picked> ResolverState::pick_in(std::size_t index, std::uint64_t hash, const AttemptHistory& history,
                                      Accept accept) {
  std::array<std::uint64_t, resolver::kMaxAttempts> tried{};
  std::size_t count = 0;
  for (std::size_t i = 0; i < history.count; ++i)
    if (history.tiers[i] == index) tried[count++] = history.tickets[i];
  const auto avoid = std::span(tried).first(count);
  std::shared_ptr<const Instances> view;
  try {
    view = sources[index]().value;
  } catch (...) {
    return base::thrown();
  }
  const Duration began = now();
  const std::lock_guard lock(mutex_);
  Tier& tier = tiers_[index];
  if (accept == Accept::kHealthy && tier.failures == kFailuresToSuspend && began < tier.next_probe)
    return no_instance();
  const auto found =
      tier.balancer->pick(view, {.hash = hash, .now = began, .avoid = avoid, .ejections = &ejections_});
  note_ejections(tier, 0, {});
  if (!found) return no_instance();
  if ((accept != Accept::kAny && std::ranges::find(avoid, found->ticket) != avoid.end()) ||
      (accept == Accept::kHealthy && found->instance->health == Health::kCritical &&
       !found->instance->is_protected)) {
    tier.balancer->done(found->ticket, {.known = false});
    return no_instance();
  }
  tier.next_probe = began + kSuspendedProbeInterval;
  resolver::InstanceRecord& record = record_of(tier, *found, view.get());
  ++record.totals.open;
  ++totals_.open;
  const bool has_alternative = index + 1 < sources.size() || (view && view->size() > count + 1);
  return Picked{{std::move(view), found->instance}, found->ticket, index, began, has_alternative, &record};
}

resolver::InstanceRecord& ResolverState::record_of(Tier& tier, const Pick& pick, const Instances* view) {
  if (const auto found = tier.records.find(pick.ticket); found != tier.records.end()) return found->second;
  if (view != nullptr && tier.records.size() >= 2 * (view->size() + totals_.open) + kSpareRecords) {
    std::unordered_set<std::uint64_t> present;
    for (const auto& instance : *view)
      if (instance) present.insert(ticket_of(*instance));
    std::erase_if(tier.records, [&](const auto& entry) {
      return entry.second.totals.open == 0 && !present.contains(entry.first);
    });
  }
  if (name_.empty()) name_ = pick.instance->name;
  resolver::InstanceRecord& record = tier.records[pick.ticket];
  record.subject = pick.instance->node + "/" + pick.instance->id;
  return record;
}

bool ResolverState::is_usable(const Picked& picked) const noexcept try {
  const std::shared_ptr<const Instances> view = sources[picked.tier]().value;
  if (!view) return false;
  // A source may build its instances anew for each view.
  const auto is_equal = [&](const auto& instance) { return instance && *instance == *picked.instance; };
  if (std::ranges::find(*view, picked.instance) == view->end() && std::ranges::none_of(*view, is_equal))
    return false;
  const std::lock_guard lock(mutex_);
  return !picked.record->ejected;
} catch (...) {  // The next pick reports a source that throws.
  return false;
}

void ResolverState::done(const Picked& picked, CallOutcome outcome, const Status& status) noexcept {
  const std::lock_guard lock(mutex_);
  Tier& tier = tiers_[picked.tier];
  outcome.ejections = &ejections_;
  tier.balancer->done(picked.ticket, outcome);
  note_ejections(tier, outcome.ok || status.ok() ? 0 : picked.ticket, status);
  picked.record->totals.close(outcome);
  totals_.close(outcome);
  if (!outcome.known) return;
  if (outcome.ok) {
    picked.record->losses = 0;
    budget_.note_success();
  }
  tier.failures = outcome.ok ? 0 : std::min(tier.failures + 1, kFailuresToSuspend);
  tier.next_probe = outcome.now + kSuspendedProbeInterval;
}

unsigned ResolverState::note_loss(const Picked& picked) {
  const std::lock_guard lock(mutex_);
  return ++picked.record->losses;
}

void ResolverState::note_ejections(Tier& tier, std::uint64_t failed_ticket, const Status& failure) noexcept {
  for (const auto [ticket, ejected] : ejections_) {
    const auto found = tier.records.find(ticket);
    if (found == tier.records.end()) continue;
    found->second.ejected = ejected;
    if (ejected) ++stats_.ejections;
    constexpr std::size_t kMaxUnannounced = 65536;  // while the observer hangs
    if (!options.observer || changes_.size() >= kMaxUnannounced) continue;
    try {
      StateChange change{StateChange::Kind::kInstanceRestored, found->second.subject};
      if (ejected) {
        change.kind = StateChange::Kind::kInstanceEjected;
        change.cause =
            ticket == failed_ticket ? failure : Status(Code::kUnavailable, "too many attempts failed");
      }
      changes_.push_back(std::move(change));
      has_changes_ = true;
    } catch (const std::exception&) {  // Without memory, the change goes unreported.
    }
  }
  ejections_.clear();
}

void ResolverState::announce() noexcept {
  if (!has_changes_) return;
  std::unique_lock lock(mutex_);
  has_changes_ = false;
  const std::vector<StateChange> changes = std::exchange(changes_, {});
  lock.unlock();
  for (const StateChange& change : changes) {
    try {
      options.observer->state_changed(change);
    } catch (...) {  // ignored, as Observer promises
    }
  }
}

std::uint64_t ResolverState::admit(Counter counter, Duration now) {
  const std::lock_guard lock(mutex_);
  ++(stats_.*counter);
  budget_.earn(now);
  return draw_.next();
}

bool ResolverState::spend(Counter granted, Counter refused, Duration now) {
  const std::lock_guard lock(mutex_);
  const bool affordable = budget_.spend(now);
  ++(stats_.*(affordable ? granted : refused));
  return affordable;
}

void ResolverState::note_failed_retry() noexcept {
  const std::lock_guard lock(mutex_);
  budget_.note_failed_retry();
}

void ResolverState::count(Counter counter) {
  const std::lock_guard lock(mutex_);
  ++(stats_.*counter);
}

ResolverStats ResolverState::stats() const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

}  // namespace discovery::inline v0::detail
