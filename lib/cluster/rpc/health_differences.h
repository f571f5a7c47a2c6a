#pragma once

#include <cstddef>
#include <deque>
#include <memory>

#include "lib/model/answer.h"

namespace discovery::rpc {

/// Removes the instances that two answers to a health query have in common. Subscribers that go between the
/// same answers share one comparison. Pure. Threads: one at a time.
class HealthDifferences {
 public:
  /// Longer lists take too long for the event loop.
  static constexpr std::size_t kMaxCompared = 16384;
  /// Of both results together.
  static constexpr std::size_t kMaxDifferent = 64;
  static constexpr std::size_t kMaxRemembered = 64;

  /// Leaves both answers unchanged if a limit is exceeded.
  void reduce(model::Answer& before, model::Answer& after);

 private:
  using Rows = std::shared_ptr<const model::SharedAnswer>;
  struct Comparison {
    std::weak_ptr<const model::SharedAnswer> before, after;
    Rows old_rows{}, new_rows{};  ///< null if too many differ
  };

  static Comparison compare(const Rows& before, const Rows& after);

  std::deque<Comparison> recent_;  ///< the newest first
};

/// Records of the state are shared and never change, so a changed record has another address.
inline bool same_records(const model::CheckServiceNode& a, const model::CheckServiceNode& b) {
  return a.node == b.node && a.service == b.service && a.checks == b.checks;
}

}  // namespace discovery::rpc
