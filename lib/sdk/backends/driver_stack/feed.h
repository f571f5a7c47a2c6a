#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/agent/remote/answer_files.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/sdk/backends/driver/driver.h"
#include "lib/sdk/backends/driver_stack/saved_views.h"

namespace discovery::backends {

/// What the feeds of one agent share. All of it outlives them.
struct FeedContext {
  env::Env& env;
  const Driver& driver;
  remote::AnswerFiles* files;  ///< null: views are not saved
  std::size_t max_saved_bytes;
};

/// Turns the snapshots of one follower into views. While the source fails, the receiver gets the last view as
/// not live, from memory or from a file, and then the error. Threads: the loop's.
template <class T>
class Feed {
 public:
  struct Event {
    Result<View<T>> view;
    Status bad_record{};  ///< of an empty view
  };
  /// Must not destroy the feed.
  using Receiver = UniqueFunction<void(const Event&)>;
  using Follow = std::function<Result<FollowerPtr>(Emit<T>)>;

  /// Views are saved under `saved_name` unless it is empty. `known` is shown if the source fails from the
  /// start.
  Feed(const FeedContext& context, std::string saved_name, const Follow& follow, std::optional<View<T>> known,
       Receiver receiver)
      : context_(context),
        saved_name_(context.files != nullptr ? std::move(saved_name) : ""),
        receiver_(std::move(receiver)),
        known_(std::move(known)),
        epoch_(known_ ? known_->meta.epoch : 1),
        grace_(context.env.make_timer()),
        saving_(context.env.make_timer()) {
    Result<FollowerPtr> follower = follow([this](const Result<Snapshot<T>>& snapshot) {
      snapshot.ok() ? on_snapshot(*snapshot)
                    : on_error(snapshot.status(), base::is_outage(snapshot.status()));
    });
    if (!follower.ok()) {
      context_.env.post(
          lifetime_.guard([this, refusal = follower.status()] { receiver_({error_ = refusal}); }));
      return;
    }
    follower_ = *std::move(follower);
    grace_->start(kGrace, [this] { fall_back(); });
  }
  ~Feed() { save(); }
  Feed(const Feed&) = delete;
  Feed& operator=(const Feed&) = delete;

  /// See Follower::when_following().
  void when_following(UniqueFunction<void()> then) {
    if (follower_) follower_->when_following(std::move(then));
  }

  /// Passes the current state to `receive`.
  template <class Receive>
  void replay(Receive receive) const {
    if (view_) receive(Event{*view_, bad_record_});
    if (!error_.ok() && !loading_) receive(Event{error_});
  }

  /// The last view, as not live.
  std::optional<View<T>> last_known() const {
    std::optional<View<T>> view = view_;
    if (view && std::exchange(view->meta.live, false)) view->meta.as_of = confirmed_at();
    return view;
  }
  /// Null unless the view is live.
  const View<T>* live_view() const { return view_ && view_->meta.live ? &*view_ : nullptr; }
  const Status& bad_record() const noexcept { return bad_record_; }

  /// Continues the views of a feed whose live value is equal. `value` is the copy to hand out from now on.
  void succeed(const Feed& other, std::shared_ptr<const T> value) {
    view_->meta.epoch = epoch_ = std::max(epoch_, other.epoch_);
    view_->value = std::move(value);
  }

 private:
  /// How long the first result may take before an earlier view is shown.
  static constexpr Duration kGrace = std::chrono::seconds(1);
  static constexpr Duration kSaveInterval = std::chrono::seconds(1);
  static constexpr bool kCanBeSaved = requires(const T& value) { encode_view(value); };

  WallTime confirmed_at() const { return std::max(updated_at_, context_.driver.last_contact()); }

  void on_snapshot(const Snapshot<T>& snapshot) {
    if (snapshot.is_unknown) return on_error(snapshot.stale, true);
    grace_->cancel();
    known_.reset();
    causes_.note_success();
    const bool live = snapshot.stale.ok();
    if (live || confirmed_at() == WallTime()) updated_at_ = context_.env.clock().wall();
    if (view_ && emitted_ == snapshot.value && view_->meta.live == live &&
        bad_record_ == snapshot.bad_record && error_ == snapshot.stale)
      return;
    if (view_ && snapshot.index < view_->meta.index) ++epoch_;
    view_ = View<T>{{.index = snapshot.index, .epoch = epoch_, .known_leader = live, .live = live},
                    snapshot.value};
    if (!live) view_->meta.as_of = confirmed_at();
    emitted_ = snapshot.value;
    bad_record_ = snapshot.bad_record;
    error_ = snapshot.stale;
    receiver_({*view_, bad_record_});
    if (!live) receiver_({error_});
    if (!saved_name_.empty() && !std::exchange(unsaved_, true))
      saving_->start(kSaveInterval, [this] { save(); });
  }

  void on_error(const Status& cause, bool is_outage) {
    const bool is_news = causes_.note_failure(cause) || error_.code() != cause.code();
    error_ = cause;
    is_outage_ = is_outage;
    if (view_ && view_->meta.live) {
      unsaved_ = !saved_name_.empty();  // with the time of the last contact
      save();
      view_ = last_known();
      receiver_({*view_});
    }
    if (cause.code() == Code::kPermissionDenied || cause.code() == Code::kUnauthenticated) forget();
    if (is_outage) fall_back();
    if (is_news && !loading_) receiver_({cause});
  }

  /// A caller who has lost the permission does not get the data back during an outage.
  void forget() {
    grace_->cancel();
    view_.reset();
    emitted_.reset();
    known_.reset();
    fell_back_ = true;
    if (!saved_name_.empty()) context_.files->remove(saved_name_);
  }

  void fall_back() {
    if (view_ || std::exchange(fell_back_, true)) return;
    if (known_) {
      view_ = std::exchange(known_, std::nullopt);
      return receiver_({*view_});
    }
    if (saved_name_.empty()) return;
    loading_ = true;
    context_.files->load(saved_name_, lifetime_.guard([this](const Result<remote::KeptAnswer>& kept) {
      loading_ = false;
      if (!view_ && kept.ok() && (error_.ok() || is_outage_)) show_saved(*kept);
      if (!error_.ok()) receiver_({error_});
    }));
  }

  void show_saved(const remote::KeptAnswer& kept) {
    if constexpr (kCanBeSaved) {
      auto value = std::make_shared<T>();
      if (!decode_view(*kept.body, *value).ok()) return;
      view_ =
          View<T>{{.index = kept.index, .epoch = epoch_, .live = false, .as_of = kept.at}, std::move(value)};
      receiver_({*view_});
    }
  }

  void save() {
    if constexpr (kCanBeSaved) {
      if (!std::exchange(unsaved_, false) || !view_ || (view_->meta.live && !bad_record_.ok())) return;
      auto body = std::make_shared<const std::string>(encode_view(*view_->value));
      if (body->size() > context_.max_saved_bytes) return context_.files->remove(saved_name_);
      context_.files->keep(saved_name_,
                           {.at = confirmed_at(), .index = view_->meta.index, .body = std::move(body)});
    }
  }

  const FeedContext& context_;
  const std::string saved_name_;
  Receiver receiver_;
  std::optional<View<T>> known_;
  std::optional<View<T>> view_;
  std::shared_ptr<const T> emitted_;  // the follower's copy of the value of view_
  Status bad_record_;
  Status error_;  // why view_ is not current
  base::RetryState causes_;
  WallTime updated_at_{};
  std::uint64_t epoch_;
  bool is_outage_ = false;  // error_ allows an earlier view
  bool fell_back_ = false;
  bool loading_ = false;  // error_ waits for the saved view
  bool unsaved_ = false;
  const std::unique_ptr<env::Timer> grace_;
  const std::unique_ptr<env::Timer> saving_;
  FollowerPtr follower_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends
