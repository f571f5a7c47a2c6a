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
  static constexpr std::size_t kMaxRemembered = 64;

  /// Leaves both answers unchanged if model::find_edits() gives up.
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

}  // namespace discovery::rpc
