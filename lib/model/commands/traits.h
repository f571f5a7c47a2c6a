#pragma once

/// \file
/// The declaration of a command: validation, permission, audit record, feature level, and how a server
/// handles it. All are thread-safe and do not block.

#include <concepts>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/activity.h"
#include "lib/model/command_rules.h"
#include "lib/model/commands/write_check.h"

namespace discovery::model::commands {

using acl::Resource;

/// Specialised for each command in the file of its subject. There are no defaults: a specialisation defines
/// each member of Declared, or inherits it from one of the named rules below.
template <class C>
struct Traits;

template <class C>
concept Declared = requires(C& command, const WriteCheck& check) {
  // The checks that need no state. It may fill in defaults.
  { Traits<C>::validate(command) } -> std::same_as<Status>;
  // Whether the caller may write; kPermissionDenied if not.
  { Traits<C>::permit(command, check) } -> std::same_as<Status>;
  // What the audit log says of it. It runs before validation, on whatever a caller has sent.
  { Traits<C>::activity(command) } -> std::same_as<Activity>;
  // What every server must support before the command is logged.
  { Traits<C>::feature(command) } -> std::same_as<Feature>;
  // Whether a secondary datacenter forwards it to the primary; an error if it refuses it.
  { Traits<C>::in_primary(command) } -> std::same_as<Result<bool>>;
  // Whether lock delays apply to it.
  { Traits<C>::acquires_lock(command) } -> std::same_as<bool>;
  // Whether the leader may answer without a log entry. If so, it first confirms that it still leads.
  { Traits<C>::kMaySkipLog } -> std::convertible_to<bool>;
  // Whether applying it reads the time from the log.
  { Traits<C>::clock_use(command) } -> std::same_as<ClockUse>;
  // Which of the server's limits apply.
  { Traits<C>::load_control(command) } -> std::same_as<LoadControl>;
  // The metric that times it, in addition to `raft.commitTime`.
  { Traits<C>::kTimer } -> std::convertible_to<std::string_view>;
};

/// Validation: the overload of model::validate().
struct Validated {
  static Status validate(auto& command) { return model::validate(command); }
};

/// Validation: none here, because the leader or the state machine checks the command against the state.
struct ValidatedWithState {
  static Status validate(const auto& /*command*/) { return {}; }
};

/// Permission: write, on a resource that has no names.
template <Resource kResource>
struct NeedsWrite {
  static Status permit(const auto& /*command*/, const WriteCheck& check) { return check.write(kResource); }
};

/// Feature level: Consul 1.16 stores all of it.
struct KnownToConsul {
  static Feature feature(const auto& /*command*/) { return {}; }
};

struct WrittenLocally {
  static Result<bool> in_primary(const auto& /*command*/) { return false; }
};

struct WrittenInPrimary {
  static Result<bool> in_primary(const auto& /*command*/) { return true; }
};

struct AcquiresNoLock {
  static bool acquires_lock(const auto& /*command*/) { return false; }
};

struct AlwaysLogged {
  static constexpr bool kMaySkipLog = false;
};

struct MaySkipLog {
  static constexpr bool kMaySkipLog = true;
};

template <ClockUse::When kWhen>
struct Stamped {
  static ClockUse clock_use(const auto& /*command*/) { return {kWhen}; }
};
using NeverStamped = Stamped<ClockUse::When::kNever>;
using AlwaysStamped = Stamped<ClockUse::When::kAlways>;
/// For a command that may write keys or change health without naming them.
using StampedIfAnyPolicy = Stamped<ClockUse::When::kIfAnyPolicy>;

template <LoadControl kControl>
struct Controlled {
  static LoadControl load_control(const auto& /*command*/) { return kControl; }
};
using Unlimited = Controlled<LoadControl::kNone>;
using RateLimited = Controlled<LoadControl::kRateLimited>;
using Shed = Controlled<LoadControl::kShed>;

struct Untimed {
  static constexpr std::string_view kTimer{};
};

/// An infrequent change of configuration, which touches no key, session or check.
struct Administrative : AcquiresNoLock, MaySkipLog, RateLimited, Untimed {};

/// The first feature above level 0 that `feature_in` finds in the records.
Feature first_feature(const auto& records, const auto& feature_in) {
  for (const auto& record : records) {
    if (const Feature feature = feature_in(record); feature.level > 0) return feature;
  }
  return {};
}

}  // namespace discovery::model::commands
