#pragma once

/// \file
/// Registries that are read by a listing and then followed by a watch.

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {

/// Receives a listing and the changes after it. It must not destroy its source inside these calls.
template <class Record>
class RecordObserver {
 public:
  virtual ~RecordObserver() = default;
  /// A listing begins. Records that it does not repeat are gone at the next on_commit().
  virtual void on_listing() = 0;
  virtual void on_put(const Record& record) = 0;
  virtual void on_delete(std::string_view key) = 0;
  /// The records so far are the state at `index`.
  virtual void on_commit(Index index) = 0;
  /// The state is no longer current. The source keeps trying, and then lists or continues.
  virtual void on_error(const Status& cause) = 0;
};

/// Decides when to list again, and which failures make the state stale.
class Resync {
 public:
  Resync(env::Env& env, std::function<void()> list, std::function<void(const Status&)> report)
      : env_(env), list_(std::move(list)), report_(std::move(report)), timer_(env.make_timer()) {}

  void on_listing_failed(const Status& cause) {
    timer_->start(base::kRetryBackoff.jittered(failed_listings_++, env_.random()), list_);
    report(cause);
  }

  void on_listed() {
    failed_listings_ = 0;
    stable_at_ = env_.clock().monotonic() + kStableAfter;
  }

  /// A broken connection or an expired position is repaired at once, and unnoticed if the listing succeeds.
  void on_watch_lost(const Status& cause) {
    if (env_.clock().monotonic() > std::exchange(stable_at_, Duration::max())) lost_watches_ = 0;
    const Duration delay =
        lost_watches_ == 0 ? Duration() : base::kRetryBackoff.jittered(lost_watches_ - 1, env_.random());
    ++lost_watches_;
    timer_->start(delay, list_);
    if (cause.code() != Code::kUnavailable || delay > kNoticeable) report(cause);
  }

 private:
  static constexpr Duration kStableAfter = std::chrono::seconds(10);
  static constexpr Duration kNoticeable = std::chrono::milliseconds(500);

  /// kDeadlineExceeded is for the caller's own timeout.
  void report(const Status& cause) {
    report_(base::is_outage(cause) ? with_code(Code::kUnavailable, cause) : cause);
  }

  env::Env& env_;
  const std::function<void()> list_;
  const std::function<void(const Status&)> report_;
  const std::unique_ptr<env::Timer> timer_;
  std::uint64_t failed_listings_ = 0;
  std::uint64_t lost_watches_ = 0;
  Duration stable_at_{};  // when the last complete listing has lasted; used up by the next loss
};

}  // namespace discovery::backends
