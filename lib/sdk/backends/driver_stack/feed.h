#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/agent/remote/answer_files.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/model/first_reads.h"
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

/// Turns the snapshots of one follower into views for any number of receivers. While the source fails, they
/// get the last view as not live, from memory or from a file, and then the error. Threads: the loop's.
template <class T>
class Feed {
 public:
  struct Event {
    Result<View<T>> view;
    Status bad_record{};  ///< of an empty view
  };
  /// Must not destroy the feed or remove a receiver.
  using Receiver = UniqueFunction<void(const Event&)>;
  using Follow = std::function<Result<SnapshotFollowerPtr>(Emit<T>)>;

  /// Views are saved under `saved_name` unless it is empty. `known` is shown if the source fails from the
  /// start.
  Feed(const FeedContext& context, std::string saved_name, const Follow& follow,
       std::optional<View<T>> known = {})
      : context_(context),
        saved_name_(context.files != nullptr ? std::move(saved_name) : ""),
        known_(std::move(known)),
        grace_(context.env.make_timer()),
        saving_(context.env.make_timer()) {
    first_reads_.request();
    first_reads_.begin();
    Result<SnapshotFollowerPtr> follower = follow([this](const Result<Snapshot<T>>& snapshot) {
      snapshot.ok() ? on_snapshot(*snapshot)
                    : on_error(snapshot.status(), base::is_outage(snapshot.status()));
    });
    error_ = follower.status();
    if (!follower.ok()) return;
    follower_ = *std::move(follower);
    grace_->start(kGrace, [this] { fall_back(); });
  }
  ~Feed() { save(); }
  Feed(const Feed&) = delete;
  Feed& operator=(const Feed&) = delete;

  /// Returns a number for remove(). Calls come from the loop; see model::FirstReads. The first receiver must
  /// be added directly after construction, and gets that read.
  std::uint64_t add(Receiver receiver) {
    const std::uint64_t number = ++last_receiver_;
    receivers_.emplace(number, Entry{std::move(receiver)});
    context_.env.post(lifetime_.guard([this, number] { greet(number); }));
    return number;
  }
  void remove(std::uint64_t number) { receivers_.erase(number); }

  /// The last view, as not live.
  std::optional<View<T>> last_known() const {
    std::optional<View<T>> view = view_;
    if (view && std::exchange(view->meta.live, false)) view->meta.as_of = confirmed_at();
    return view;
  }

 private:
  /// How long the first result may take before an earlier view is shown.
  static constexpr Duration kGrace = std::chrono::seconds(1);
  static constexpr Duration kSaveInterval = std::chrono::seconds(1);
  static constexpr bool kCanBeSaved = requires(const T& value) { encode_view(value); };

  struct Entry {
    Receiver receive;
    model::FirstReads::Number first_read = 0;
    bool greeted = false;
    bool is_new = true;  ///< it has had no live view
  };

  WallTime confirmed_at() const { return std::max(updated_at_, context_.driver.last_contact()); }

  void greet(std::uint64_t number) {
    const auto found = receivers_.find(number);
    if (found == receivers_.end()) return;
    Entry& entry = found->second;
    entry.greeted = true;
    if (number > 1) {
      entry.first_read = first_reads_.request();
      later_.run_after(kGrace, [this, number] { end_grace(number); });
    }
    if (view_ && view_->meta.live) show_live(entry, false);
    if (view_ && !view_->meta.live) entry.receive({*view_, bad_record_});
    if (!error_.ok() && !loading_) entry.receive({error_});
    refresh_if_due();
  }

  void end_grace(std::uint64_t number) {
    const auto found = receivers_.find(number);
    if (found != receivers_.end() && found->second.is_new && view_ && view_->meta.live)
      found->second.receive({*last_known()});
  }

  /// During an error, the read follows its end.
  void refresh_if_due() {
    if (!first_reads_.is_due() || !error_.ok()) return;
    follower_->refresh();
    first_reads_.begin();
  }

  void show_live(Entry& entry, bool is_news) {
    if (entry.greeted && entry.first_read <= finished_read_ &&
        (std::exchange(entry.is_new, false) || is_news))
      entry.receive({*view_, bad_record_});
  }

  void tell_live(bool is_news) {
    for (auto& [number, entry] : receivers_) show_live(entry, is_news);
  }

  void tell(const Event& event) {
    for (auto& [number, entry] : receivers_) {
      if (entry.greeted) entry.receive(event);
    }
  }

  void on_snapshot(const Snapshot<T>& snapshot) {
    if (snapshot.is_unknown) return on_error(snapshot.stale, true);
    grace_->cancel();
    known_.reset();
    causes_.note_success();
    const bool live = snapshot.stale.ok();
    if (live || confirmed_at() == WallTime()) updated_at_ = context_.env.clock().wall();
    const bool was_first_read = first_reads_.is_running();
    finished_read_ = first_reads_.finish();
    if (first_reads_.is_due()) context_.env.post(lifetime_.guard([this] { refresh_if_due(); }));
    if (view_ && view_->value == snapshot.value && view_->meta.live == live &&
        bad_record_ == snapshot.bad_record && error_ == snapshot.stale) {
      if (live && was_first_read) tell_live(false);
      return;
    }
    if (view_ && snapshot.index < view_->meta.index) ++epoch_;
    view_ = View<T>{{.index = snapshot.index, .epoch = epoch_, .known_leader = live, .live = live},
                    snapshot.value};
    if (!live) view_->meta.as_of = confirmed_at();
    bad_record_ = snapshot.bad_record;
    error_ = snapshot.stale;
    live ? tell_live(true) : tell({*view_, bad_record_});
    if (!live) tell({error_});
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
      tell({*view_});
    }
    if (cause.code() == Code::kPermissionDenied || cause.code() == Code::kUnauthenticated) forget();
    if (is_outage) fall_back();
    if (is_news && !loading_) tell({cause});
  }

  /// A caller who has lost the permission does not get the data back during an outage.
  void forget() {
    grace_->cancel();
    view_.reset();
    known_.reset();
    fell_back_ = true;
    if (!saved_name_.empty()) context_.files->remove(saved_name_);
  }

  void fall_back() {
    if (view_ || std::exchange(fell_back_, true)) return;
    if (known_) {
      view_ = std::exchange(known_, std::nullopt);
      return tell({*view_});
    }
    if (saved_name_.empty()) return;
    loading_ = true;
    context_.files->load(saved_name_, lifetime_.guard([this](const Result<remote::KeptAnswer>& kept) {
      loading_ = false;
      if (!view_ && kept.ok() && (error_.ok() || is_outage_)) show_saved(*kept);
      if (!error_.ok()) tell({error_});
    }));
  }

  void show_saved(const remote::KeptAnswer& kept) {
    if constexpr (kCanBeSaved) {
      auto value = std::make_shared<T>();
      if (!decode_view(*kept.body, *value).ok()) return;
      view_ =
          View<T>{{.index = kept.index, .epoch = epoch_, .live = false, .as_of = kept.at}, std::move(value)};
      tell({*view_});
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
  std::optional<View<T>> known_;
  std::optional<View<T>> view_;
  Status bad_record_;
  Status error_;  // why view_ is not current
  base::RetryState causes_;
  WallTime updated_at_{};
  std::uint64_t epoch_ = 1;
  bool is_outage_ = false;  // error_ allows an earlier view
  bool fell_back_ = false;
  bool loading_ = false;  // error_ waits for the saved view
  bool unsaved_ = false;
  std::map<std::uint64_t, Entry> receivers_;
  std::uint64_t last_receiver_ = 0;
  model::FirstReads first_reads_;
  model::FirstReads::Number finished_read_ = 0;  // of view_
  env::DelayedTasks later_{context_.env};
  const std::unique_ptr<env::Timer> grace_;
  const std::unique_ptr<env::Timer> saving_;
  SnapshotFollowerPtr follower_;
  base::Lifetime lifetime_;
};

/// The watches and reads of one type of value. Equal watches share a feed. Threads: the loop's.
template <class T>
class Feeds {
 public:
  using Follow = typename Feed<T>::Follow;
  using Event = typename Feed<T>::Event;

  explicit Feeds(const FeedContext& context) : context_(context) {}

  /// `name` identifies the question. The handle must end before this object.
  std::unique_ptr<model::WatchHandle> watch(const std::string& name, const Follow& follow,
                                            api::ViewCallback<T> callback) {
    std::weak_ptr<Feed<T>>& entry = watched_[name];
    std::shared_ptr<Feed<T>> feed = entry.lock();
    if (!feed) entry = feed = std::make_shared<Feed<T>>(context_, name, follow);
    const std::uint64_t number = feed->add([callback = std::move(callback)](const Event& event) mutable {
      callback(event.view);
      if (!event.bad_record.ok()) callback(event.bad_record);
    });
    return std::make_unique<Handle>(*this, name, std::move(feed), number);
  }

  /// Reads once. With a `name`, the last view of that question is the result during an outage.
  void read(const std::string& name, const Follow& follow, Callback<View<T>> done) {
    const auto watched = watched_.find(name);
    const std::uint64_t number = ++last_read_;
    auto feed = std::make_unique<Feed<T>>(
        context_, name, follow,
        watched == watched_.end() ? std::nullopt : watched->second.lock()->last_known());
    feed->add([this, number, done = std::move(done)](const Event& event) mutable {
      if (!done) return;
      context_.env.post(lifetime_.guard([this, number] { reads_.erase(number); }));
      std::exchange(done, nullptr)(event.bad_record.ok() ? event.view : event.bad_record);
    });
    reads_.emplace(number, std::move(feed));
  }

  std::size_t size() const noexcept { return watched_.size(); }

 private:
  class Handle final : public model::WatchHandle {
   public:
    Handle(Feeds& feeds, std::string name, std::shared_ptr<Feed<T>> feed, std::uint64_t number)
        : feeds_(feeds), name_(std::move(name)), feed_(std::move(feed)), number_(number) {}
    ~Handle() override {
      feed_->remove(number_);
      if (feed_.use_count() == 1) feeds_.watched_.erase(name_);
    }
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;

   private:
    Feeds& feeds_;
    const std::string name_;
    const std::shared_ptr<Feed<T>> feed_;
    const std::uint64_t number_;
  };

  const FeedContext& context_;
  std::map<std::string, std::weak_ptr<Feed<T>>> watched_;
  std::map<std::uint64_t, std::unique_ptr<Feed<T>>> reads_;
  std::uint64_t last_read_ = 0;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends
