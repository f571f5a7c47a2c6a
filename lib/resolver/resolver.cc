#include <algorithm>
#include <array>
#include <atomic>
#include <condition_variable>
#include <exception>
#include <functional>
#include <mutex>
#include <string>

#include <discovery/resolver.h>

#include "lib/foundation/balance/retry_budget.h"
#include "lib/foundation/env/random.h"
#include "lib/foundation/env/system_clock.h"

namespace discovery::inline v0 {
namespace {

constexpr unsigned kMaxAttempts = 16;
/// After so many consecutive failures a source gets one call per interval, as long as another one can serve.
constexpr unsigned kFailuresToSuspend = 5;
constexpr Duration kSuspendedProbeInterval = std::chrono::seconds(1);

/// The attempts of one call. Tickets identify instances only within a tier.
struct AttemptHistory {
  std::array<std::uint64_t, kMaxAttempts> tickets{};
  std::array<std::size_t, kMaxAttempts> tiers{};
  std::size_t count = 0;
  bool over_budget = false;  ///< only a further tier may be tried

  /// The first tier beyond all that were tried.
  std::size_t further_tier() const {
    return count == 0 ? 0 : *std::max_element(tiers.begin(), tiers.begin() + count) + 1;
  }
};

/// Whether an instance has failed, rather than whoever called it.
bool blames_instance(Code code) noexcept {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kResourceExhausted ||
         code == Code::kUnknownOutcome || code == Code::kInternal;
}

std::uint64_t seed_of(const ResolverOptions& options) {
  return options.seed != 0 ? options.seed : env::SystemRandom().next();
}

Status thrown(std::string what) { return {Code::kInternal, "exception: " + std::move(what)}; }

}  // namespace

/// What all calls of one resolver share.
struct Resolver::Lease::Owner {
  using First = std::function<Async<View<Instances>>()>;

  Owner(Source from, First first_view, BalancerPtr pattern, ResolverOptions given)
      : first(std::move(first_view)),
        has_first(first == nullptr),
        options(std::move(given)),
        clock(options.clock ? options.clock : env::make_system_clock()),
        budget(options.retry_ratio, options.min_retries_per_second) {
    options.attempts = std::clamp(options.attempts, 1U, kMaxAttempts);
    if (!pattern) pattern = eject_outliers(least_loaded());
    tiers.push_back({std::move(from), pattern->fresh(seed_of(options))});
    for (Source& further : options.failover)
      tiers.push_back({std::move(further), pattern->fresh(seed_of(options))});
  }

  /// A source, and what was learned about its instances.
  struct Tier {
    Source source;
    BalancerPtr balancer;
    unsigned failures = 0;  ///< consecutive, up to kFailuresToSuspend
    Duration next_probe{};
  };
  /// What a pick accepts.
  enum class Accept : std::uint8_t { kHealthy, kUntried, kAny };

  struct Picked {
    std::shared_ptr<const Instances> view;
    Pick pick;
    Duration began{};
    std::size_t tier = 0;
  };

  Duration now() const { return clock->monotonic(); }
  void note_first(const Result<View<Instances>>& view) {
    if (view.ok()) has_first = true;
  }

  /// kUnavailable, kInternal.
  Result<Picked> pick(std::uint64_t hash, const AttemptHistory& history) {
    if (tiers.size() == 1) return pick_in(0, hash, history, Accept::kAny);
    const bool moves_on = history.over_budget || history.count + 1 == options.attempts;
    const std::size_t start = moves_on ? history.further_tier() : 0;
    const std::size_t end = history.over_budget ? tiers.size() : start + tiers.size();
    for (const Accept accept : {Accept::kHealthy, Accept::kUntried, Accept::kAny}) {
      for (std::size_t i = start; i < end; ++i) {
        auto picked = pick_in(i % tiers.size(), hash, history, accept);
        if (picked.status().code() != Code::kUnavailable) return picked;
      }
    }
    return no_instance();
  }

  static Status no_instance() { return {Code::kUnavailable, "no instance of the service is available"}; }

  Result<Picked> pick_in(std::size_t index, std::uint64_t hash, const AttemptHistory& history,
                         Accept accept) {
    Tier& tier = tiers[index];
    std::array<std::uint64_t, kMaxAttempts> tried;
    std::size_t count = 0;
    for (std::size_t i = 0; i < history.count; ++i)
      if (history.tiers[i] == index) tried[count++] = history.tickets[i];
    const auto avoid = std::span(tried).first(count);
    View<Instances> view;
    try {
      view = tier.source();
    } catch (const std::exception& error) {
      return thrown(error.what());
    } catch (...) {
      return thrown("of an unknown type");
    }
    const Duration began = now();
    const std::lock_guard lock(mutex);
    if (accept == Accept::kHealthy && tier.failures == kFailuresToSuspend && began < tier.next_probe)
      return no_instance();
    const auto found = tier.balancer->pick(view.value, {.hash = hash, .now = began, .avoid = avoid});
    if (!found) return no_instance();
    if ((accept != Accept::kAny && std::find(avoid.begin(), avoid.end(), found->ticket) != avoid.end()) ||
        (accept == Accept::kHealthy && found->instance->health == Health::kCritical &&
         !found->instance->is_protected)) {
      tier.balancer->done(found->ticket, {.known = false});
      return no_instance();
    }
    tier.next_probe = began + kSuspendedProbeInterval;
    if (index > 0) ++stats.failovers;
    return Picked{std::move(view.value), *found, began, index};
  }

  void done(std::size_t index, std::uint64_t ticket, const CallOutcome& outcome) noexcept {
    const std::lock_guard lock(mutex);
    Tier& tier = tiers[index];
    tier.balancer->done(ticket, outcome);
    if (!outcome.known) return;
    tier.failures = outcome.ok ? 0 : std::min(tier.failures + 1, kFailuresToSuspend);
    tier.next_probe = outcome.now + kSuspendedProbeInterval;
  }

  void done(const Picked& picked, const Status& status) noexcept {
    const Duration ended = now();
    done(picked.tier, picked.pick.ticket,
         {.latency = ended - picked.began, .ok = !blames_instance(status.code()), .now = ended});
  }

  const First first;            ///< waits for the source's first view; null: it has one
  std::atomic<bool> has_first;  ///< it was waited for
  ResolverOptions options;
  const std::shared_ptr<Clock> clock;
  mutable std::mutex mutex;  ///< guards all below
  std::vector<Tier> tiers;   ///< their number and sources are fixed, and read without the mutex
  balance::RetryBudget budget;
  ResolverStats stats;
};

namespace {

/// Where one call has been, and whether it goes on. Owner is Resolver's.
template <class Owner>
class Journey {
 public:
  Journey(Owner& owner, const Routing& routing, std::stop_token operation_stop = {})
      : owner_(owner), hash_(routing.hash), stop_(routing.stop), operation_stop_(std::move(operation_stop)) {
    const Duration timeout = routing.timeout > Duration::zero() ? routing.timeout : owner.options.timeout;
    if (timeout > Duration::zero()) deadline_ = owner.now() + timeout;
    const std::lock_guard lock(owner.mutex);
    ++owner.stats.calls;
    owner.budget.earn();
  }

  /// Waits until there is a first view, unless that would be in vain or last too long.
  void wait_for_first() {
    if (owner_.has_first) return;
    Async<View<Instances>> first = owner_.first();
    if (first.executor() && !first.executor()->may_wait().ok()) return;
    struct Arrival {
      std::mutex mutex;
      std::condition_variable_any arrived;
      std::optional<Result<View<Instances>>> first;
    };
    const auto arrival = std::make_shared<Arrival>();
    std::move(first).then([arrival](const Result<View<Instances>>& view) {
      const std::lock_guard lock(arrival->mutex);
      arrival->first = view;
      arrival->arrived.notify_all();
    });
    std::unique_lock lock(arrival->mutex);
    const auto is_there = [&] { return arrival->first.has_value(); };
    if (deadline_) {
      arrival->arrived.wait_for(lock, stop_, left(), is_there);
    } else {
      arrival->arrived.wait(lock, stop_, is_there);
    }
    if (arrival->first) owner_.note_first(*arrival->first);
  }

  /// The next instance to be at.
  Result<typename Owner::Picked> next() {
    if (stopped()) return Status(Code::kCancelled, "the call was cancelled");
    if (deadline_ && owner_.now() >= *deadline_)
      return Status(Code::kDeadlineExceeded, "the deadline passed before the first attempt");
    auto picked = owner_.pick(hash_, history_);
    if (!picked.ok()) return picked;
    history_.tiers[history_.count] = picked->tier;
    history_.tickets[history_.count++] = picked->pick.ticket;
    return picked;
  }

  /// What is left for the next attempt; 0: no end is set.
  Duration left() const { return deadline_ ? std::max(*deadline_ - owner_.now(), Duration(1)) : Duration(); }

  /// Whether another attempt is made after one that ended so.
  bool goes_on(Code code) {
    const bool may_help = code == Code::kUnavailable ||
                          (code == Code::kDeadlineExceeded && owner_.options.retry_deadline_exceeded);
    const Duration now = owner_.now();
    if (!may_help || history_.count >= owner_.options.attempts || stopped()) return false;
    if (deadline_ && now >= *deadline_) return false;
    const std::lock_guard lock(owner_.mutex);
    const bool affordable = owner_.budget.spend(now);
    ++(affordable ? owner_.stats.retries : owner_.stats.refused_retries);
    history_.over_budget = !affordable;
    // A first attempt at another tier multiplies no tier's load.
    return affordable || history_.further_tier() < owner_.tiers.size();
  }

  void end(Code code) {
    if (!blames_instance(code)) return;
    const std::lock_guard lock(owner_.mutex);
    ++owner_.stats.failures;
  }

 private:
  bool stopped() const { return stop_.stop_requested() || operation_stop_.stop_requested(); }

  Owner& owner_;
  const std::uint64_t hash_;
  const std::stop_token stop_, operation_stop_;
  std::optional<Duration> deadline_;
  AttemptHistory history_;
};

}  // namespace

Resolver::Resolver(Source source, BalancerPtr balancer, ResolverOptions options)
    : owner_(std::make_shared<Owner>(std::move(source), nullptr, std::move(balancer), std::move(options))) {}
Resolver::Resolver(const Watch<Instances>::Source& watch, BalancerPtr balancer, ResolverOptions options)
    : owner_(std::make_shared<Owner>(
          watch, [watch] { return watch.first(); }, std::move(balancer), std::move(options))) {}

Resolver::Lease& Resolver::Lease::operator=(Lease&& other) noexcept {
  if (this == &other) return *this;
  if (owner_) owner_->done(tier_, pick_.ticket, {.known = false});
  owner_ = std::move(other.owner_);
  view_ = std::move(other.view_);
  pick_ = other.pick_;
  began_ = other.began_;
  tier_ = other.tier_;
  return *this;
}

Resolver::Lease::~Lease() {
  if (owner_) owner_->done(tier_, pick_.ticket, {.known = false});
}

void Resolver::Lease::done(bool ok) noexcept {
  if (!owner_) return;
  const Duration ended = owner_->now();
  std::exchange(owner_, nullptr)
      ->done(tier_, pick_.ticket, {.latency = ended - began_, .ok = ok, .now = ended});
}

std::optional<Resolver::Lease> Resolver::pick(const Routing& routing) {
  auto picked = owner_->pick(routing.hash, {});
  if (!picked.ok()) return std::nullopt;
  Lease lease;
  lease.owner_ = owner_;
  lease.view_ = std::move(picked->view);
  lease.pick_ = picked->pick;
  lease.began_ = picked->began;
  lease.tier_ = picked->tier;
  return lease;
}

Status Resolver::run(const Attempt& attempt, const Routing& routing) {
  Journey<Owner> journey(*owner_, routing);
  journey.wait_for_first();
  Status last;
  bool first = true;
  while (true) {
    auto picked = journey.next();
    if (!picked.ok()) {
      if (first) last = picked.status();
      break;
    }
    first = false;
    try {
      last = attempt(*picked->pick.instance, journey.left());
    } catch (const std::exception& error) {
      last = thrown(error.what());
    } catch (...) {
      last = thrown("of an unknown type");
    }
    owner_->done(*picked, last);
    if (!journey.goes_on(last.code())) break;
  }
  journey.end(last.code());
  return last;
}

/// An asynchronous call. It holds itself by what the attempt under way will call.
struct Resolver::AsyncCall : std::enable_shared_from_this<AsyncCall> {
  AsyncCall(std::shared_ptr<Owner> of, AsyncAttempt what, const Routing& routing, const std::stop_token& stop,
            StatusDone then)
      : owner(std::move(of)),
        attempt(std::move(what)),
        journey(*owner, routing, stop),
        done(std::move(then)) {}

  /// Waits for the first view, or for a stop request on either token.
  void begin(const std::array<std::stop_token, 2>& stops) {
    if (owner->has_first) return next();
    Async<View<Instances>> first = owner->first();
    const auto wake = [weak = weak_from_this(), executor = first.executor()] {
      const auto self = weak.lock();
      if (!self || self->resumed.exchange(true)) return;
      executor ? executor->post([self] { self->next(); }) : self->next();
    };
    for (std::size_t i = 0; i < stops.size(); ++i) on_stop[i].emplace(stops[i], wake);
    first.then([self = shared_from_this()](const Result<View<Instances>>& view) {
      self->owner->note_first(view);
      if (!self->resumed.exchange(true)) self->next();
    });
  }

  void next() {
    auto found = journey.next();
    if (!found.ok()) return end(number == 0 ? found.status() : last);
    picked = *std::move(found);
    const unsigned mine = ++number;
    std::string what;
    try {
      return attempt(*picked.pick.instance, journey.left(), [self = shared_from_this(), mine](Status status) {
        self->ended(mine, std::move(status));
      });
    } catch (const std::exception& error) {
      what = error.what();
    } catch (...) {
      what = "of an unknown type";
    }
    ended(mine, thrown(std::move(what)));
  }

  void ended(unsigned which, Status status) {
    if (which != number || over == number) return;  // it had thrown, and yet it calls
    over = number;
    owner->done(picked, status);
    last = std::move(status);
    if (!journey.goes_on(last.code())) return end(last);
    next();
  }

  void end(Status status) {
    journey.end(status.code());
    std::exchange(done, nullptr)(std::move(status));  // the watch may hold this call until its first view
  }

  const std::shared_ptr<Owner> owner;
  AsyncAttempt attempt;
  Journey<Owner> journey;
  StatusDone done;
  Owner::Picked picked;
  Status last;
  unsigned number = 0;                // of the attempt
  unsigned over = 0;                  // the attempt that has ended
  std::atomic<bool> resumed = false;  // the wait for the first view is over
  std::array<std::optional<std::stop_callback<std::function<void()>>>, 2> on_stop;
};

void Resolver::run_async(std::shared_ptr<Owner> owner, AsyncAttempt attempt, const Routing& routing,
                         const std::stop_token& stop, StatusDone done) {
  std::make_shared<AsyncCall>(std::move(owner), std::move(attempt), routing, stop, std::move(done))
      ->begin({routing.stop, stop});
}

std::vector<Resolver::Source> Resolver::sources() const {
  std::vector<Source> all;
  for (const Owner::Tier& tier : owner_->tiers) all.push_back(tier.source);
  return all;
}

ResolverStats Resolver::stats() const {
  const std::lock_guard lock(owner_->mutex);
  return owner_->stats;
}

}  // namespace discovery::inline v0
