#pragma once

/// \file
/// Protection thresholds: limits, and the field lists for HTTP, RPC and the log.

#include <chrono>
#include <string>

#include <discovery/protection.h>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/describe.h"

namespace discovery::inline v0 {

template <class Archive, codec::Described<ProtectionPolicy> R>
void describe(Archive& archive, R& policy) {
  archive.field("Service", policy.service);
  archive.field("Threshold", policy.threshold);
  archive.duration("MaxDuration", policy.max_duration);
}

template <class Archive>
void describe(Archive& archive, const ProtectionStatus& status) {
  describe(archive, status.policy);
  archive.field("Active", status.protected_instances > 0);
  archive.field("Instances", status.instances);
  archive.field("Passing", status.passing);
  archive.field("Protected", status.protected_instances);
  if (status.until) archive.field("Until", base::format_timestamp(status.until->time_since_epoch()));
}

}  // namespace discovery::inline v0

namespace discovery::model {

inline constexpr Duration kMaxProtectionDuration = std::chrono::hours(24);

/// A ProtectionStatus as it is decoded.
struct ProtectionForm {
  ProtectionStatus status;
  std::string until;
};
template <class Archive>
void describe(Archive& archive, ProtectionForm& form) {
  describe(archive, form.status.policy);
  archive.field("Instances", form.status.instances);
  archive.field("Passing", form.status.passing);
  archive.field("Protected", form.status.protected_instances);
  archive.field("Until", form.until);
}
inline bool is_whole(const ProtectionForm& form) { return !form.status.policy.service.empty(); }
ProtectionStatus to_row(const ProtectionForm& form);

}  // namespace discovery::model
