#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <system_error>
#include <vector>

#include <discovery/resolver.h>

#include "lib/foundation/balance/retry_budget.h"
#include "lib/foundation/balance/standby.h"
#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/base/thrown.h"
#include "lib/foundation/env/random.h"
#include "lib/sdk/resolver/timer_threads.h"

namespace discovery::inline v0 {
namespace {

constexpr unsigned kMaxAttempts = 16;
/// After so many consecutive failures a source gets one call per interval, as long as another one can serve.
constexpr unsigned kFailuresToSuspend = 5;
constexpr Duration kSuspendedProbeInterval = std::chrono::seconds(1);
/// Longer timeouts are clamped, so that adding one to any clock's time cannot overflow.
constexpr Duration kMaxTimeout = std::chrono::hours(24 * 365 * 100);

/// Stopping an attempt that a hedge has overtaken hides whether its instance is slow or dead. So from this
/// many consecutive losses on, the attempt gets a grace period, and fails if it does not end by then.
constexpr unsigned kLossesForGrace = 3;
constexpr Duration kMinGrace = std::chrono::seconds(1);
constexpr int kGraceInDelays = 10;
constexpr std::size_t kMaxLosers = 4096;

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

Status used_after_fork() {
  return {Code::kCancelled, "the resolver cannot be used after fork(): it belongs to the parent process"};
}

std::uint64_t seed_of(const ResolverOptions& options) try {
  return options.seed != 0 ? options.seed : env::SystemRandom().next();
} catch (const std::system_error&) {  // it only has to differ between processes
  return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count());
}

}  // namespace

/// What all calls of one resolver share.
struct Resolver::Lease::Owner {
  using First = std::function<Async<View<Instances>>()>;

  Owner(Source from, First first_view, BalancerPtr pattern, ResolverOptions given)
      : first(std::move(first_view)),
        has_first(first == nullptr),
        options(std::move(given)),
        timers(options.timers ? options.timers : resolver::make_timer_threads()),
        clock(options.clock ? options.clock : timers),
        invalid(pattern ? pattern->options_status() : Status()),
        budget(options.retry_ratio, options.min_retries_per_second) {
    options.attempts = std::clamp(options.attempts, 1U, kMaxAttempts);
    if (!invalid.ok()) has_first = true;  // calls fail without waiting
    if (!pattern) pattern = eject_outliers(least_loaded());
    pattern = balance::with_standbys(std::move(pattern));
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
    std::map<std::uint64_t, unsigned> losses{};  ///< to hedges since the last success, by ticket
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
    const std::lock_guard lock(mutex);
    first_error = view.status();
  }

  /// kUnavailable, kInternal, kInvalidArgument.
  Result<Picked> pick(std::uint64_t hash, const AttemptHistory& history, Accept worst = Accept::kAny) {
    if (!invalid.ok()) return invalid;
    if (tiers.size() == 1) return pick_in(0, hash, history, worst);
    const bool moves_on = history.over_budget || history.count + 1 == options.attempts;
    const std::size_t start = moves_on ? history.further_tier() : 0;
    const std::size_t end = history.over_budget ? tiers.size() : start + tiers.size();
    for (const Accept accept : {Accept::kHealthy, Accept::kUntried, Accept::kAny}) {
      if (accept > worst) break;
      for (std::size_t i = start; i < end; ++i) {
        auto picked = pick_in(i % tiers.size(), hash, history, accept);
        if (picked.status().code() != Code::kUnavailable) return picked;
      }
    }
    return no_instance();
  }

  /// Adds the watch's error if that is why there is no instance.
  Status explain(const Status& failure) const {
    if (has_first || failure.code() != Code::kUnavailable) return failure;
    const std::lock_guard lock(mutex);
    return first_error.ok() ? failure
                            : Status(Code::kUnavailable, failure.message() + ": " + first_error.message());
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
    } catch (...) {
      return base::thrown();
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
    if (process.inherited()) return;
    const std::lock_guard lock(mutex);
    Tier& tier = tiers[index];
    tier.balancer->done(ticket, outcome);
    if (!outcome.known) return;
    if (outcome.ok) tier.losses.erase(ticket);
    tier.failures = outcome.ok ? 0 : std::min(tier.failures + 1, kFailuresToSuspend);
    tier.next_probe = outcome.now + kSuspendedProbeInterval;
  }

  void done(const Picked& picked, const Status& status) noexcept {
    const Duration ended = now();
    done(picked.tier, picked.pick.ticket,
         {.latency = ended - picked.began, .ok = !blames_instance(status.code()), .now = ended});
  }

  /// Records that a hedge has overtaken an attempt. Returns whether that attempt gets a grace period.
  bool note_loss(const Picked& picked) {
    const std::lock_guard lock(mutex);
    auto& losses = tiers[picked.tier].losses;
    if (losses.size() >= kMaxLosers) losses.clear();  // of instances that have left
    unsigned& count = losses[picked.pick.ticket];
    count = std::min(count + 1, kLossesForGrace);
    return count == kLossesForGrace;
  }

  const base::ForkMark process;
  const First first;            ///< waits for the source's first view; null: it has one
  std::atomic<bool> has_first;  ///< it was waited for
  ResolverOptions options;
  const std::shared_ptr<TimerClock> timers;
  const std::shared_ptr<Clock> clock;
  const Status invalid;      ///< the error in the balancer's options, if any
  mutable std::mutex mutex;  ///< guards all below
  std::vector<Tier> tiers;   ///< their number and sources are fixed, and read without the mutex
  balance::RetryBudget budget;
  ResolverStats stats;
  Status first_error;
};

namespace {

/// Where one call has been, and whether it goes on. Owner is Resolver's.
template <class Owner>
class Journey {
 public:
  using Picked = typename Owner::Picked;

  Journey(Owner& owner, const Routing& routing, std::stop_token operation_stop = {})
      : owner_(owner), hash_(routing.hash), stop_(routing.stop), operation_stop_(std::move(operation_stop)) {
    if (timeout(routing) > Duration::zero()) deadline_ = owner.now() + timeout(routing);
    const std::lock_guard lock(owner.mutex);
    ++owner.stats.calls;
    owner.budget.earn();
  }

  /// Continues after a first attempt that Resolver::pick() began.
  Journey(Owner& owner, const Routing& routing, const Picked& first)
      : owner_(owner), hash_(routing.hash), stop_(routing.stop) {
    if (timeout(routing) > Duration::zero()) deadline_ = first.began + timeout(routing);
    record(first);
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
    if (!picked.ok()) return owner_.explain(picked.status());
    record(*picked);
    return picked;
  }

  /// The instance for an attempt beside those in progress, if one is allowed.
  std::optional<Picked> hedge() {
    if (!may_continue(owner_.now())) return std::nullopt;
    auto picked = owner_.pick(hash_, history_, Owner::Accept::kUntried);
    if (!picked.ok()) return std::nullopt;
    std::unique_lock lock(owner_.mutex);
    const bool affordable = owner_.budget.spend(picked->began);
    ++(affordable ? owner_.stats.hedges : owner_.stats.refused_hedges);
    lock.unlock();
    if (!affordable) {
      owner_.done(picked->tier, picked->pick.ticket, {.known = false});
      return std::nullopt;
    }
    record(*picked);
    return *std::move(picked);
  }

  /// What is left for the next attempt; 0: no end is set.
  Duration left() const { return deadline_ ? std::max(*deadline_ - owner_.now(), Duration(1)) : Duration(); }

  /// Whether another attempt is made after one that ended so.
  bool goes_on(Code code) {
    const bool may_help = code == Code::kUnavailable ||
                          (code == Code::kDeadlineExceeded && owner_.options.retry_deadline_exceeded);
    const Duration now = owner_.now();
    if (!may_help || !may_continue(now)) return false;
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
  Duration timeout(const Routing& routing) const {
    return std::min(routing.timeout > Duration::zero() ? routing.timeout : owner_.options.timeout,
                    kMaxTimeout);
  }
  void record(const Picked& picked) {
    history_.tiers[history_.count] = picked.tier;
    history_.tickets[history_.count++] = picked.pick.ticket;
  }
  bool may_continue(Duration now) const {
    return history_.count < owner_.options.attempts && !stopped() && !(deadline_ && now >= *deadline_);
  }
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

struct Resolver::Lease::Retries : Journey<Owner> {
  using Journey::Journey;
};

Resolver::Lease::Lease(std::shared_ptr<Owner> owner, std::shared_ptr<const Instances> view, Pick pick,
                       Duration began, std::size_t tier)
    : owner_(std::move(owner)), view_(std::move(view)), pick_(pick), began_(began), tier_(tier) {}

Resolver::Lease& Resolver::Lease::operator=(Lease&& other) noexcept {
  if (this == &other) return *this;
  if (owner_ && !reported_) owner_->done(tier_, pick_.ticket, {.known = false});
  owner_ = std::move(other.owner_);
  view_ = std::move(other.view_);
  pick_ = other.pick_;
  began_ = other.began_;
  tier_ = other.tier_;
  reported_ = other.reported_;
  routing_ = std::move(other.routing_);
  retries_ = std::move(other.retries_);
  return *this;
}

Resolver::Lease::~Lease() {
  if (owner_ && !reported_) owner_->done(tier_, pick_.ticket, {.known = false});
}

void Resolver::Lease::done(bool ok) noexcept {
  if (!owner_ || std::exchange(reported_, true)) return;
  const Duration ended = owner_->now();
  owner_->done(tier_, pick_.ticket, {.latency = ended - began_, .ok = ok, .now = ended});
}

std::optional<Resolver::Lease> Resolver::Lease::retry() {
  if (!owner_ || owner_->process.inherited()) return std::nullopt;
  done(false);
  std::shared_ptr<Owner> owner = std::move(owner_);
  std::shared_ptr<Retries> retries = std::move(retries_);
  if (!retries)
    retries = std::make_shared<Retries>(*owner, routing_, Owner::Picked{nullptr, pick_, began_, tier_});
  if (!retries->goes_on(Code::kUnavailable)) return std::nullopt;
  auto picked = retries->next();
  if (!picked.ok()) return std::nullopt;
  Lease lease(std::move(owner), std::move(picked->view), picked->pick, picked->began, picked->tier);
  lease.retries_ = std::move(retries);
  return lease;
}

std::optional<Resolver::Lease> Resolver::pick(const Routing& routing) {
  if (owner_->process.inherited()) return std::nullopt;
  auto picked = owner_->pick(routing.hash, {});
  if (!picked.ok()) return std::nullopt;
  Lease lease(owner_, std::move(picked->view), picked->pick, picked->began, picked->tier);
  lease.routing_ = routing;
  const std::lock_guard lock(owner_->mutex);
  owner_->budget.earn();
  return lease;
}

Status Resolver::run(const Attempt& attempt, const Routing& routing) {
  if (owner_->process.inherited()) return used_after_fork();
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
    } catch (...) {
      last = base::thrown();
    }
    owner_->done(*picked, last);
    if (!journey.goes_on(last.code())) break;
  }
  journey.end(last.code());
  return last;
}

/// An asynchronous call. The callbacks of its attempts keep it alive. Functions that take the lock release it
/// before they run the caller's code.
struct Resolver::AsyncCall : std::enable_shared_from_this<AsyncCall> {
  using Lock = std::unique_lock<std::mutex>;
  using StopLink = std::stop_callback<ForwardStop>;

  struct Started {
    Owner::Picked picked;
    std::stop_source stop{std::nostopstate};  // only in a hedged call
    std::unique_ptr<StopLink> link{};         // from `stop_attempts`; null in a grace period
    bool overtaken = false;
    bool overdue = false;  // its grace period has passed
    bool ended = false;
  };

  AsyncCall(std::shared_ptr<Owner> of, AsyncAttempt what, std::optional<Duration> delay,
            const Routing& routing, const std::stop_token& stop, ResultDone then)
      : owner(std::move(of)),
        attempt(std::move(what)),
        hedge_delay(delay),
        forward_stop(stop, ForwardStop{stop_attempts}),
        journey(*owner, routing, stop),
        done(std::move(then)) {}

  /// Waits for the first view, the timeout, or a stop request on either token.
  void begin(const std::array<std::stop_token, 2>& stops) {
    if (owner->has_first) return next();
    Async<View<Instances>> first = owner->first();
    first_arrived = std::stop_source();
    resume = [weak = weak_from_this(), executor = first.executor()] {
      const auto self = weak.lock();
      if (!self || self->resumed.exchange(true)) return;
      executor ? executor->post([self] { self->next(); }) : self->next();
    };
    for (std::size_t i = 0; i < stops.size(); ++i) on_stop[i].emplace(stops[i], resume);
    first.then([self = shared_from_this()](const Result<View<Instances>>& view) {
      self->first_arrived.request_stop();
      self->owner->note_first(view);
      if (!self->resumed.exchange(true)) self->next();
    });
    if (!resumed && journey.left() > Duration::zero())
      set_timer(journey.left(), &AsyncCall::end_wait, 0, first_arrived.get_token());
  }

  void end_wait(std::size_t /*unused*/) { resume(); }

  void next() { next(Lock(mutex)); }

  void next(Lock lock) {
    auto found = journey.next();
    if (found.ok()) return start(std::move(lock), *std::move(found));
    if (attempts.empty()) last = found.status();
    if (open == 0) decide(std::move(lock));
  }

  void start(Lock lock, Owner::Picked picked) {
    const auto self = shared_from_this();
    const std::size_t index = attempts.size();
    const Instance& instance = *picked.pick.instance;
    const Duration left = journey.left();
    attempts.push_back({std::move(picked)});
    std::stop_token stop = stop_attempts.get_token();
    if (hedge_delay) {
      Started& started = attempts.back();
      started.stop = std::stop_source();
      started.link = std::make_unique<StopLink>(stop, ForwardStop{started.stop});
      stop = started.stop.get_token();
      ++busy;
    }
    ++open;
    lock.unlock();
    try {
      attempt(instance, left, stop, [self, index](Status status, std::shared_ptr<void> value) {
        self->ended(index, std::move(status), std::move(value));
      });
    } catch (...) {
      ended(index, base::thrown(), nullptr);
    }
    if (!hedge_delay) return;
    // Without a timer, the call continues unhedged.
    if (index + 1 < owner->options.attempts && !stop_attempts.stop_requested())
      set_timer(*hedge_delay, &AsyncCall::hedge, index, stop_attempts.get_token());
    leave();
  }

  /// False if no timer could be set.
  bool set_timer(Duration delay, void (AsyncCall::*action)(std::size_t), std::size_t index,
                 std::stop_token obsolete) noexcept {
    try {
      const auto fire = [weak = weak_from_this(), action, index] {
        try {
          if (const auto self = weak.lock()) (*self.*action)(index);
        } catch (...) {  // Out of memory. A timer's task must not throw.
        }
      };
      owner->timers->after(delay, fire, std::move(obsolete));
      return true;
    } catch (...) {
      return false;
    }
  }

  void end_grace(std::size_t index) {
    Lock lock(mutex);
    attempts[index].overdue = true;
    std::stop_source stop = attempts[index].stop;
    lock.unlock();
    stop.request_stop();
  }

  /// The attempt `index` has taken the delay.
  void hedge(std::size_t index) {
    Lock lock(mutex);
    if (decided || attempts.size() != index + 1) return;
    if (auto picked = journey.hedge()) start(std::move(lock), *std::move(picked));
  }

  void ended(std::size_t index, Status status, std::shared_ptr<void> value) {
    Lock lock(mutex);
    if (std::exchange(attempts[index].ended, true)) return;  // it had thrown, and yet it calls
    --open;
    report(attempts[index], status);
    if (decided) return;
    last = std::move(status);
    last_index = index;
    if (last.ok()) result = std::move(value);
    if (journey.goes_on(last.code())) return next(std::move(lock));
    if (open == 0 || !blames_instance(last.code())) decide(std::move(lock));
  }

  void report(const Started& started, const Status& status) {
    const Owner::Picked& picked = started.picked;
    if (status.code() != Code::kCancelled || !started.stop.stop_requested())
      return owner->done(picked, status);
    // A stopped attempt is no success. If it was overtaken, its latency is a lower bound.
    const Duration now = owner->now();
    const Duration latency = started.overtaken ? now - picked.began : Duration::zero();
    owner->done(picked.tier, picked.pick.ticket,
                {.latency = latency, .ok = false, .known = started.overdue, .now = now});
  }

  void decide(Lock lock) {
    const auto self = shared_from_this();
    decided = true;
    journey.end(last.code());
    ++busy;
    hedge_delay ? stop_losers(std::move(lock)) : lock.unlock();
    leave();
  }

  void stop_losers(Lock lock) {
    // Destroying a link waits for its callback, which may need the lock.
    std::array<std::unique_ptr<StopLink>, kMaxAttempts> spared;
    for (std::size_t i = 0; i < last_index && !stop_attempts.stop_requested(); ++i) {
      attempts[i].overtaken = !attempts[i].ended;
      if (attempts[i].overtaken && owner->note_loss(attempts[i].picked))
        spared[i] = std::move(attempts[i].link);
    }
    lock.unlock();
    for (std::size_t i = 0; i < spared.size(); ++i) {
      if (!spared[i]) continue;
      const Duration grace =
          std::max(kMinGrace, std::min(*hedge_delay, kMaxTimeout / kGraceInDelays) * kGraceInDelays);
      if (set_timer(grace, &AsyncCall::end_grace, i, {})) spared[i].reset();
    }
    stop_attempts.request_stop();
  }

  /// The last thread to leave a decided call completes it, so the caller's function never runs afterwards.
  void leave() {
    Lock lock(mutex);
    if (--busy > 0 || !decided) return;
    lock.unlock();
    try {
      std::exchange(done, nullptr)(last,
                                   std::move(result));  // the watch may hold this call until its first view
    } catch (...) {
      // A hedged call completes on any of its threads, so none of them could expect the exception.
      if (!hedge_delay) throw;
    }
  }

  const std::shared_ptr<Owner> owner;
  AsyncAttempt attempt;
  const std::optional<Duration> hedge_delay;
  std::stop_source stop_attempts;
  const std::stop_callback<ForwardStop> forward_stop;
  std::mutex mutex;  // guards all down to `decided`
  Journey<Owner> journey;
  ResultDone done;
  std::vector<Started> attempts;
  Status last;  // of the latest attempt to end before the decision
  std::size_t last_index = 0;
  std::shared_ptr<void> result;
  unsigned open = 0;  // attempts
  unsigned busy = 0;  // threads that start a hedged call's attempt, or stop the attempts
  bool decided = false;
  std::function<void()> resume;
  std::stop_source first_arrived{std::nostopstate};
  std::atomic<bool> resumed = false;  // the wait for the first view is over
  std::array<std::optional<std::stop_callback<std::function<void()>>>, 2> on_stop;
};

void Resolver::run_async(std::shared_ptr<Owner> owner, AsyncAttempt attempt,
                         std::optional<Duration> hedge_delay, const Routing& routing,
                         const std::stop_token& stop, ResultDone done) {
  if (owner->process.inherited()) return done(used_after_fork(), nullptr);
  if (hedge_delay && *hedge_delay <= Duration::zero())
    return done(invalid_argument("call_hedged: delay must be positive"), nullptr);
  std::make_shared<AsyncCall>(std::move(owner), std::move(attempt), hedge_delay, routing, stop,
                              std::move(done))
      ->begin({routing.stop, stop});
}

std::vector<Resolver::Source> Resolver::sources() const {
  std::vector<Source> all;
  for (const Owner::Tier& tier : owner_->tiers) all.push_back(tier.source);
  return all;
}

std::shared_ptr<Executor> Resolver::awaited_executor() const {
  if (owner_->has_first || owner_->process.inherited()) return nullptr;
  const Meta meta = owner_->tiers.front().source().meta;
  return meta.live || meta.index > 0 ? nullptr : owner_->first().executor();
}

Status Resolver::status() const { return owner_->process.inherited() ? used_after_fork() : owner_->invalid; }

ResolverStats Resolver::stats() const {
  if (owner_->process.inherited()) return {};
  const std::lock_guard lock(owner_->mutex);
  return owner_->stats;
}

}  // namespace discovery::inline v0
