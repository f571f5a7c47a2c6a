#include "lib/foundation/base/retry.h"

#include <algorithm>
#include <cctype>
#include <functional>
#include <string>

#include "lib/foundation/base/reason.h"

namespace discovery::base {
namespace {

/// Ignores ports, durations and IDs, which differ between attempts.
std::size_t hash_cause(const Status& failure) {
  std::string words = failure.to_string();
  std::erase_if(words, [](unsigned char c) { return std::isxdigit(c) != 0; });
  return std::hash<std::string>()(words);
}

}  // namespace

bool is_outage(const Status& failure) noexcept {
  const Code code = failure.code();
  const Reason reason = reason_of(failure);
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kUnknownOutcome ||
         code == Code::kNotLeader || reason == Reason::kAclsNotReady || reason == Reason::kAclDownPolicy;
}

bool is_rejection(const Status& failure) noexcept {
  const Code code = failure.code();
  return !is_outage(failure) && (code == Code::kInvalidArgument || code == Code::kFailedPrecondition ||
                                 code == Code::kUnauthenticated || code == Code::kPermissionDenied ||
                                 reason_of(failure) == Reason::kTooLarge);
}

bool RetryState::note_failure(const Status& failure) {
  constexpr std::size_t kMaxCauses = 8;
  const std::size_t cause = hash_cause(failure);
  if (std::ranges::find(causes_, cause) != causes_.end()) return false;
  if (causes_.size() == kMaxCauses) causes_.erase(causes_.begin());
  causes_.push_back(cause);
  return true;
}

bool RetryState::note_success() {
  const bool was_failing = is_failing();
  causes_.clear();
  retries_ = 0;
  has_succeeded_ = true;
  return was_failing;
}

}  // namespace discovery::base
