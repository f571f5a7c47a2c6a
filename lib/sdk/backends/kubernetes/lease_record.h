#pragma once

/// \file
/// Leases as client-go's leader election uses them, with two annotations for what it lacks: a fence and a
/// value. Pure.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <discovery/lock.h>

#include "lib/sdk/backends/driver/driver.h"
#include "lib/sdk/backends/kubernetes/message.h"

namespace discovery::backends::kubernetes {

/// Whether `name` is valid for most objects: a DNS subdomain in lower case.
bool is_object_name(std::string_view name);

/// A key with its slashes as dots. If that is not a valid name, what is valid of it and a hash of the key.
std::string lease_name(std::string_view key);

/// One acquisition by this library. Other electors keep the annotation but raise the count of transitions,
/// which makes it void.
struct Term {
  std::int64_t transitions = 0;
  std::uint64_t fence = 0;  ///< the version of the Lease that was replaced, which only rises
  std::int64_t seconds = 0;
  std::uint64_t claim = 0;  ///< a random number
  std::string holder{};

  std::string to_text() const;
};

struct LeaseRecord {
  Index version = 0;
  std::string uid{};
  std::string holder{};  ///< empty: none
  std::int64_t seconds = 0;
  std::int64_t transitions = 0;
  std::optional<Term> term{};  ///< unless it is void, or was released
  std::string value{};
  std::string signature{};  ///< changes with each renewal and each change of the holder
  std::optional<std::chrono::sys_seconds> renewed{};  ///< by the holder's clock

  /// How long others must wait after they have seen this signature. Only its holder's release ends a term
  /// early.
  Duration protection() const;
  std::optional<Leader> leader() const;
  /// Whether it has expired if the holder's clock agrees with `now`. Never a reason to take it.
  bool looks_abandoned(WallTime now) const;
  /// A release, ours or client-go's, clears the holder and sets the duration to one second.
  bool is_renewal_or_release_of(const LeaseRecord& earlier) const;
};
/// kInvalidArgument names a malformed one.
Result<LeaseRecord> read_lease(const Message& lease);

/// How long a Lease is protected, by all that this process has seen of it.
class LeaseProtection {
 public:
  /// Takes the next state; that of an absent Lease is empty. `after_gap`: states may have been missed.
  void observe(const LeaseRecord& record, bool after_gap, Duration now);
  /// A monotonic time.
  Duration until() const noexcept { return until_; }
  /// Term::claim of the last state; 0 if it has none.
  std::uint64_t last_term() const noexcept { return last_.term ? last_.term->claim : 0; }

 private:
  LeaseRecord last_;
  Duration until_{};
  Duration inherited_{};  // from holders that have not released it
};

/// \name The bodies of requests
/// @{
std::string empty_lease(const std::string& name);
/// A merge patch that applies only to the version `term.fence`.
std::string acquisition_patch(const Term& term, std::string_view value, WallTime now);
/// JSON patches that apply only during `term`.
std::string renewal_patch(const Term& term, WallTime now);
std::string release_patch(const Term& term, WallTime now);
/// @}

}  // namespace discovery::backends::kubernetes
