#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <discovery/observer.h>

#include "lib/foundation/base/retry.h"

namespace discovery::base {

/// Turns the results of a repeated operation into state changes: the first failure, each failure with another
/// code, and the recovery. All outages count as one code. Threads: one at a time.
class StateTracker {
 public:
  /// \name `observer` may be null, and must not block
  /// @{
  /// Also reports the first success.
  static StateTracker connection(std::shared_ptr<Observer> observer, std::string subject) {
    return {std::move(observer), std::move(subject), Kind::kDisconnected, Kind::kConnected, std::nullopt};
  }
  static StateTracker watch(std::shared_ptr<Observer> observer, std::string subject) {
    return {std::move(observer), std::move(subject), Kind::kWatchFailed, Kind::kWatchRecovered, Code::kOk};
  }
  static StateTracker renewal(std::shared_ptr<Observer> observer, std::string subject) {
    return {std::move(observer), std::move(subject), Kind::kRenewalFailed, Kind::kRenewalRecovered,
            Code::kOk};
  }
  /// @}

  /// Ignores kCancelled, which the program has asked for.
  void note(const Status& result) {
    const Code code = !result.ok() && is_outage(result) ? Code::kUnavailable : result.code();
    if (!observer_ || code == Code::kCancelled || std::exchange(last_, code) == code) return;
    observer_->state_changed({result.ok() ? recovered_ : failed_, subject_, result});
  }

 private:
  using Kind = StateChange::Kind;

  StateTracker(std::shared_ptr<Observer> observer, std::string subject, Kind failed, Kind recovered,
               std::optional<Code> initial)
      : observer_(std::move(observer)),
        subject_(std::move(subject)),
        failed_(failed),
        recovered_(recovered),
        last_(initial) {}

  std::shared_ptr<Observer> observer_;
  std::string subject_;
  Kind failed_;
  Kind recovered_;
  std::optional<Code> last_;
};

}  // namespace discovery::base
