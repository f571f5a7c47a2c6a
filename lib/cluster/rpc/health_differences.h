#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "lib/model/answer.h"

namespace discovery::rpc {

/// Removes the instances that two answers to a health query have in common. Subscribers that go between the
/// same answers share one comparison. Pure. Threads: one at a time.
class HealthDifferences {
 public:
  static constexpr std::size_t kMaxRemembered = 64;

  /// The event of one comparison, for the subscribers after the one that has encoded it.
  struct Encoded {
    std::optional<Index> index;  ///< that the event carries; empty: it is not encoded yet
    std::string frame;
  };

  /// Leaves both answers unchanged, and returns null, if model::find_edits() gives up.
  std::shared_ptr<Encoded> reduce(model::Answer& before, model::Answer& after);

 private:
  using Rows = std::shared_ptr<const model::SharedAnswer>;
  struct Comparison {
    std::weak_ptr<const model::SharedAnswer> before, after;
    Rows old_rows{}, new_rows{};  ///< null if too many differ
    std::shared_ptr<Encoded> encoded{};
  };

  static Comparison compare(const Rows& before, const Rows& after);

  std::deque<Comparison> recent_;  ///< the newest first
};

}  // namespace discovery::rpc
