#pragma once

/// \file
/// Load balancing policies. A Balancer picks an instance from a view, and adaptive policies learn from the
/// outcomes passed to Balancer::done(). Policies can be nested: `eject_outliers(nearest(least_loaded()))`.
///
/// Balancers read no clock and draw no seed. Both are arguments, so the same input gives the same picks. Most
/// programs should use a Resolver (resolver.h), which supplies them.

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::inline v0 {

/// The instance chosen for a request.
struct Pick {
  const Instance* instance = nullptr;  ///< never null; valid as long as the view that it came from
  std::uint64_t ticket = 0;            ///< for done(): ticket_of(*instance)
};

/// The start or the end of an instance's ejection.
struct EjectionChange {
  std::uint64_t ticket = 0;
  bool ejected = false;
};

/// Options for one pick.
struct PickOptions {
  std::uint64_t hash = 0;  ///< of the request's key, for consistent_hash(); see hash_of()
  /// The monotonic time, for policies that decay or eject. Zero repeats the previous call's time.
  Duration now{};
  /// Tickets of instances to avoid if others are available, such as those where the request has failed.
  std::span<const std::uint64_t> avoid{};
  std::vector<EjectionChange>* ejections = nullptr;  ///< if set, policies append their changes
};

/// The outcome of a call to a picked instance.
struct CallOutcome {
  Duration latency{};
  bool ok = true;  ///< whether the instance worked; a caller's own error counts as ok
  /// False: the call was not made or not awaited, and stops counting as open. If `ok` is false too, `latency`
  /// is a lower bound.
  bool known = true;
  Duration now{};  ///< the monotonic time; zero repeats the previous call's time
  /// With `ok`: the response was an error, so its latency does not show that the instance is fast.
  bool rejected = false;
  std::vector<EjectionChange>* ejections = nullptr;  ///< if set, policies append their changes
};

/// Identifies an instance by its node and ID. The value is never 0, and is the same in every view, process
/// and release. Threads: safe.
DISCOVERY_EXPORT std::uint64_t ticket_of(const Instance& instance) noexcept;

/// A hash for PickOptions::hash that is the same in every process and release. Not resistant to chosen-key
/// collisions. Threads: safe.
DISCOVERY_EXPORT std::uint64_t hash_of(std::string_view key) noexcept;

class Balancer;
/// The caller of a policy function owns the balancer.
using BalancerPtr = std::unique_ptr<Balancer>;

/// Picks instances according to a policy.
///
/// The built-in policies never pick instances that are draining: those in kMaintenance or with weight 0. They
/// pick passing and warning instances, and skip critical ones. However, if fewer than `panic_percent` of the
/// instances that are not draining are usable, they use all of those, to avoid overloading the rest.
///
/// The first pick from a new view compares it with the previous one and prepares it. Views are recognized by
/// their address, so the balancer keeps a reference. Later picks take nanoseconds and do not allocate. An
/// instance's statistics follow its node and ID across views and short absences.
///
/// Threads: one at a time. With many threads, a balancer for each (see fresh()) is cheapest; share a
/// Resolver, which has a lock, if all should learn from all calls. Never blocks, and picks nothing if memory
/// runs out. A custom policy must use ticket_of() and honor PickOptions::avoid.
class DISCOVERY_EXPORT Balancer {
 public:
  virtual ~Balancer() = default;
  /// Returns an instance of `view`, or nothing if none is eligible. The call counts as open until done().
  virtual std::optional<Pick> pick(const std::shared_ptr<const Instances>& view,
                                   const PickOptions& options = {}) noexcept = 0;
  /// Reports the outcome of a picked call. Round robin and random choice do not need it. The instance may
  /// have left the view.
  virtual void done(std::uint64_t ticket, const CallOutcome& outcome) noexcept = 0;
  /// Returns a new balancer with the same options, no history and the given seed. Throws only std::bad_alloc.
  virtual BalancerPtr fresh(std::uint64_t seed) const = 0;
  /// kInvalidArgument, with the option's name, if this policy or one inside it refused its options. It then
  /// picks nothing.
  virtual Status options_status() const;
};

/// Options of the simple policies.
struct BalanceOptions {
  unsigned panic_percent = 50;  ///< 0: critical instances are never picked
  /// Seeds the starting position and the random numbers. Processes with the same seed pick the same instances
  /// in lockstep, so a Resolver draws a random one.
  std::uint64_t seed = 0;
};

/// Picks instances in turn and ignores weights. With seed 0, it starts at the first instance of the view.
DISCOVERY_EXPORT BalancerPtr round_robin(const BalanceOptions& options = {});

/// Picks each instance with equal probability.
DISCOVERY_EXPORT BalancerPtr random_choice(const BalanceOptions& options = {});

/// Picks instances in proportion to their weights, evenly interleaved: weights 5, 1, 1 give "aabacaa". The
/// sequence is that of nginx's smooth weighted balancing (nginx, commit 52327e0627f4). A pick costs about a
/// nanosecond per distinct weight.
DISCOVERY_EXPORT BalancerPtr smooth_weighted(const BalanceOptions& options = {});

/// Picks at random in proportion to the weights, in constant time (the alias method: A. J. Walker, ACM TOMS
/// 3(3), 1977; M. D. Vose, IEEE TSE 17(9), 1991).
DISCOVERY_EXPORT BalancerPtr weighted_random(const BalanceOptions& options = {});

/// Options of least_loaded().
struct LeastLoadedOptions {
  unsigned choices = 2;  ///< the number of candidates to compare; 1 to 8
  /// The decay time: a latency this old keeps 37 % of its influence.
  Duration memory = std::chrono::seconds(10);
  /// The minimum latency recorded for a failed call, so that an instance that fails quickly does not look
  /// fast.
  Duration failure_latency = std::chrono::seconds(1);
  unsigned panic_percent = 50;
  std::uint64_t seed = 0;
};

/// Picks the least loaded of a few candidates, drawn at random by weight (M. Mitzenmacher, "The Power of Two
/// Choices in Randomized Load Balancing", IEEE TPDS 12(10), 2001). Load is one plus the open calls, relative
/// to the weight, times a latency estimate that rises at once and decays slowly (Finagle's "peak EWMA").
/// An error does not lower the estimate, and an instance that keeps returning errors gains no calls from
/// those that do not. Without done(), every pick stays open.
DISCOVERY_EXPORT BalancerPtr least_loaded(const LeastLoadedOptions& options = {});

/// Options of consistent_hash().
struct ConsistentHashOptions {
  unsigned points = 100;  ///< ring points of an instance of average weight; 1 to 1,000
  /// Limits an instance's open calls to this percentage of its fair share, rounded up. Further calls go to
  /// the next instance on the ring. At least 100, or 0 for no limit.
  unsigned load_percent = 125;
  unsigned panic_percent = 50;
};

/// Picks the same instance for the same hash, within the load limit. When an instance is added or removed,
/// only its own keys move (D. Karger et al., STOC 1997; V. Mirrokni, M. Thorup, M. Zadimoghaddam, "Consistent
/// Hashing with Bounded Loads", SODA 2018). Processes with the same view agree, except for calls that exceed
/// the limit. The limit needs done(): without it, repeated picks move a key to other instances. To look up
/// the owner of a key, set `load_percent` to 0; the result then depends only on the view and the hash.
DISCOVERY_EXPORT BalancerPtr consistent_hash(const ConsistentHashOptions& options = {});

/// Options of nearest().
struct NearestOptions {
  /// The highest round-trip time of each tier: at most 7, ascending. Longer and unknown times form the last
  /// tier.
  std::vector<Duration> tiers{std::chrono::milliseconds(2), std::chrono::milliseconds(20),
                              std::chrono::milliseconds(100)};
  /// A tier takes all traffic while its usable weight, scaled by this percentage, reaches its total weight:
  /// with 140 it may lose 28 %. The remainder spills to the next tier.
  unsigned overprovision_percent = 140;
  unsigned panic_percent = 50;
  std::uint64_t seed = 0;
};

/// Prefers the instances with the shortest round-trip time. Each tier balances with its own copy of `within`.
/// Traffic spills over as between Envoy's priority levels.
DISCOVERY_EXPORT BalancerPtr nearest(BalancerPtr within, const NearestOptions& options = {});

/// Options of eject_outliers().
struct OutlierOptions {
  unsigned consecutive_failures = 5;  ///< this many failures in a row eject an instance; 0: off
  /// How often success rates are compared. An instance with enough requests is ejected if its rate is more
  /// than `deviations` standard deviations below the mean.
  Duration interval = std::chrono::seconds(10);
  double deviations = 1.9;                       ///< 0: rates are not compared
  unsigned min_requests = 20;                    ///< per interval, for a rate to count
  unsigned min_instances = 5;                    ///< with such a rate, for a comparison
  Duration ejection = std::chrono::seconds(30);  ///< of the first ejection; the n-th lasts n times as long
  Duration max_ejection = std::chrono::minutes(5);
  /// The limit on ejected instances; one of two or more may always be ejected. Above 50, also lower the inner
  /// policy's `panic_percent`, or it uses the ejected instances again.
  unsigned max_percent = 50;
};

/// Ejects instances whose calls fail, by showing them to `inner` as critical (Envoy's outlier detection). The
/// ejection time grows with each ejection and shrinks with each good interval. Needs done() with
/// CallOutcome::now.
DISCOVERY_EXPORT BalancerPtr eject_outliers(BalancerPtr inner, const OutlierOptions& options = {});

/// Options of prefer_zone().
struct ZoneOptions {
  std::string zone{};  ///< the caller's, compared with `Instance::meta["zone"]`; required
  /// Limits the load of the zone's instances to this percentage of the service's average. At least 100.
  unsigned load_percent = 140;
  /// The percentage of the service's calls that start in this zone. 0: equal parts for all zones in the view,
  /// where the instances without a zone count as one zone.
  unsigned callers_percent = 0;
  unsigned panic_percent = 50;
  std::uint64_t seed = 0;
};

/// Keeps calls in the caller's zone as far as its share of the usable weight allows, and spills the rest to
/// all other instances. Both groups balance with their own copy of `within`. A PickOptions::hash other than 0
/// always selects the same group.
DISCOVERY_EXPORT BalancerPtr prefer_zone(BalancerPtr within, const ZoneOptions& options);

/// Options of slow_start().
struct SlowStartOptions {
  Duration window = std::chrono::seconds(30);  ///< until an instance gets its full share; positive
  unsigned initial_percent = 10;               ///< of its share, at first; 1 to 100
  std::uint64_t seed = 0;
};

/// Raises the traffic of a new or recovered instance linearly, by declining some of `inner`'s picks. The
/// window starts with the first pick that sees the instance usable. Those of the first view, or of the first
/// after one without a usable instance, start at their full share. Needs PickOptions::now.
DISCOVERY_EXPORT BalancerPtr slow_start(BalancerPtr inner, const SlowStartOptions& options = {});

/// Options of subset().
struct SubsetOptions {
  /// Identifies the caller; required. Consecutive numbers, such as replica ordinals, spread callers evenly,
  /// and hash_of(name) spreads them at random.
  std::optional<std::uint64_t> caller{};
  unsigned size = 20;  ///< at least 1
  unsigned panic_percent = 50;
};

/// Shows `inner` only `size` of the eligible instances, to limit the connections of a large service. The
/// subset depends only on `caller` and the instances' tickets. An instance that joins, leaves or fails
/// replaces at most two members.
DISCOVERY_EXPORT BalancerPtr subset(BalancerPtr inner, const SubsetOptions& options);

}  // namespace discovery::inline v0
