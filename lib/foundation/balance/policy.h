#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <exception>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include <discovery/balance.h>
#include <discovery/instance.h>

namespace discovery::balance {

/// Spreads a number over all 64 bits, one to one (splitmix64's finaliser, https://prng.di.unimi.it). What
/// consistent hashing builds on it must not change.
inline std::uint64_t mix(std::uint64_t x) noexcept {
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9U;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EBU;
  return x ^ (x >> 31);
}

/// A hash of bytes, alike on every machine and in every release.
std::uint64_t hash_bytes(std::string_view bytes, std::uint64_t seed) noexcept;

/// Random numbers from a seed (splitmix64), two nanoseconds each. Threads: a value.
class Draw {
 public:
  explicit Draw(std::uint64_t seed) noexcept : state_(mix(seed + kStep)) {}
  std::uint64_t next() noexcept { return mix(state_ += kStep); }
  /// Uniform in [0, bound), but for an error of bound / 2^32. REQUIRES: 0 < bound < 2^32.
  std::uint32_t below(std::uint64_t bound) noexcept {
    return static_cast<std::uint32_t>(((next() >> 32) * bound) >> 32);
  }

 private:
  static constexpr std::uint64_t kStep = 0x9E3779B97F4A7C15U;
  std::uint64_t state_;
};

// --- roster ------------------------------------------------------------------------------------------------

/// How an instance may be used.
enum class Use : std::uint8_t {
  kUsable,
  kCritical,  ///< in a panic only
  kDraining,  ///< never
};

/// What a policy chooses from.
struct Candidate {
  const Instance* instance = nullptr;
  std::uint64_t id = 0;  ///< ticket_of(*instance)
  std::uint32_t weight = 0;
  std::uint32_t slot = 0;  ///< where a policy keeps what it knows of this instance; if the roster has slots
};

/// An instance of the view, in the view's order.
struct Member : Candidate {
  Use use = Use::kDraining;
};

/// A view made ready for picking: who may be picked, and a slot for each that stays with node and id from one
/// view to the next. Views are compared by their instances' addresses, so that a view that differs little
/// costs little. Pure. Threads: a value that moves.
class Roster {
 public:
  struct Options {
    unsigned panic_percent = 50;
    bool slots = false;
  };
  /// How the candidates differ from those before.
  struct Change {
    bool weights = false;  ///< their number, or the weight of one
    bool ids = false;      ///< who they are
  };
  /// Of instances that left the view, the last so many keep their slots.
  static constexpr std::size_t kMaxAbsent = 1024;

  explicit Roster(const Options& options) : options_(options) {}

  bool holds(const std::shared_ptr<const Instances>& view) const noexcept {
    return view.get() == view_.get() && view != nullptr;
  }
  /// Makes a view ready. May throw std::bad_alloc; then clear() it.
  Change take(const std::shared_ptr<const Instances>& view);
  void clear() noexcept;

  const std::shared_ptr<const Instances>& view() const noexcept { return view_; }
  std::span<const Candidate> candidates() const noexcept { return candidates_; }
  std::span<const Member> members() const noexcept { return members_; }
  bool panics() const noexcept { return panics_; }
  /// Of the candidates.
  std::uint64_t total_weight() const noexcept { return total_weight_; }
  bool equal_weights() const noexcept { return equal_weights_; }

  /// One more than the largest slot.
  std::size_t slots() const noexcept { return slots_.size(); }
  /// The slots that were given to other instances by the last take(): what was known there is void.
  std::span<const std::uint32_t> renewed() const noexcept { return renewed_; }
  std::optional<std::uint32_t> slot_of(std::uint64_t id) const noexcept {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  struct Slot {
    std::uint64_t id = 0;
    std::uint64_t left = 0;   // which departure made it absent
    std::uint32_t users = 0;  // members of the view; 0: absent, or free
  };
  struct Absence {
    std::uint32_t slot = 0;
    std::uint64_t left = 0;
  };

  Member member(const std::shared_ptr<const Instance>& instance) const noexcept;
  void replace(std::size_t at, const std::shared_ptr<const Instance>& instance);
  void take_middle(const Instances& now, std::size_t front, std::size_t back);
  void enter(Member& member);
  void leave(const Member& member);
  void forget_old_absences();
  Change collect();

  Options options_;
  std::shared_ptr<const Instances> view_;
  std::vector<Member> members_;  // those of view_
  std::vector<Candidate> candidates_;
  std::uint64_t total_weight_ = 0;
  bool equal_weights_ = true;
  bool panics_ = false;

  std::unordered_map<std::uint64_t, std::uint32_t> by_id_;
  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_;
  std::vector<std::uint32_t> renewed_;
  std::deque<Absence> absent_;  // the oldest first; void where the slot's `left` is another
  std::uint64_t departures_ = 0;
};

// --- policy ------------------------------------------------------------------------------------------------

inline bool avoided(const PickOptions& options, std::uint64_t id) noexcept {
  return std::find(options.avoid.begin(), options.avoid.end(), id) != options.avoid.end();
}

/// What the policies that choose among candidates have in common. `Derived` has
///   prepare(change)         a view was taken; may throw std::bad_alloc
///   choose(options)         the index of a candidate; there is one
///   picked(candidate)       it was
template <class Derived>
class Policy : public Balancer {
 public:
  std::optional<Pick> pick(const std::shared_ptr<const Instances>& view,
                           const PickOptions& options) noexcept final {
    if (!roster_.holds(view) && !take(view)) [[unlikely]]
      return std::nullopt;
    if (roster_.candidates().empty()) return std::nullopt;
    std::size_t at = self().choose(options);
    if (!options.avoid.empty()) [[unlikely]]
      at = elsewhere(at, options);
    const Candidate& candidate = roster_.candidates()[at];
    self().picked(candidate);
    return Pick{candidate.instance, candidate.id};
  }
  void done(std::uint64_t /*ticket*/, const CallOutcome& /*outcome*/) noexcept override {}

 protected:
  explicit Policy(const Roster::Options& options) : roster_(options) {}

  void prepare(Roster::Change /*change*/) {}
  void picked(const Candidate& /*candidate*/) noexcept {}

  Roster roster_;

 private:
  static constexpr int kRedraws = 4;

  Derived& self() noexcept { return static_cast<Derived&>(*this); }

  [[gnu::noinline]] bool take(const std::shared_ptr<const Instances>& view) noexcept {
    try {
      self().prepare(roster_.take(view));
      return true;
    } catch (const std::exception&) {  // no memory
      roster_.clear();
      return false;
    }
  }

  /// Another than those to avoid: by the policy's own order first, then whoever is next.
  [[gnu::noinline]] std::size_t elsewhere(std::size_t at, const PickOptions& options) noexcept {
    const auto candidates = roster_.candidates();
    const std::size_t first = at;
    for (int i = 0; avoided(options, candidates[at].id) && i < kRedraws; ++i) at = self().choose(options);
    for (std::size_t i = 0; i < candidates.size() && avoided(options, candidates[at].id); ++i) {
      at = at + 1 == candidates.size() ? 0 : at + 1;
    }
    return avoided(options, candidates[at].id) ? first : at;
  }
};

// --- urns --------------------------------------------------------------------------------------------------

/// Draws candidates by weight in constant time (the alias method): as many urns as candidates, each of which
/// holds at most two of them. Pure. Threads: a value.
class Urns {
 public:
  /// Takes over the weights of the roster's candidates, in time linear to their number.
  void fill(const Roster& roster);
  /// The index of a candidate. REQUIRES: there is one.
  std::size_t draw(Draw& from) const noexcept {
    if (urns_.empty()) return from.below(count_);
    const std::uint64_t random = from.next();
    const std::size_t at = ((random >> 32) * urns_.size()) >> 32;
    const Urn& urn = urns_[at];
    return static_cast<std::uint32_t>(random) < urn.own ? at : urn.other;
  }

 private:
  struct Urn {
    std::uint32_t own = 0;    // of 2^32, the part that is the urn's own candidate's
    std::uint32_t other = 0;  // whose the rest is
  };

  std::size_t count_ = 0;
  std::vector<Urn> urns_;  // none: all weights are alike
  std::vector<std::uint64_t> left_;
  std::vector<std::uint32_t> order_;
};

}  // namespace discovery::balance
