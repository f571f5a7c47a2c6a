#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/foundation/base/lifetime.h"
#include "lib/sdk/backends/driver/value_tables.h"
#include "lib/sdk/backends/driver_stack/feed.h"

namespace discovery::backends {

inline bool same_value(const Instances& a, const Instances& b) {
  return std::ranges::equal(a, b, [](const auto& left, const auto& right) { return *left == *right; });
}
inline bool same_value(const model::KvEntries& a, const model::KvEntries& b) {
  return std::ranges::equal(a, b, same_entry);
}
inline bool same_value(const std::optional<Leader>& a, const std::optional<Leader>& b) { return a == b; }

/// The watches and reads of one type of value.
///
/// A new watch starts on a feed that is created after it, so its first live view does not predate it. If that
/// view equals the one of an open feed, the watch moves there and the new feed ends. Open watches are never
/// disturbed, and at most one feed of a question waits for its first live view.
///
/// Threads: the loop's.
template <class T>
class Feeds {
 public:
  using Follow = typename Feed<T>::Follow;
  using Event = typename Feed<T>::Event;

  explicit Feeds(const FeedContext& context) : context_(context) {}

  /// `name` identifies the question. The handle must end before this object.
  std::unique_ptr<model::WatchHandle> watch(const std::string& name, const Follow& follow,
                                            api::ViewCallback<T> callback) {
    const auto question = questions_.try_emplace(name, Question{follow}).first;
    auto watcher = std::make_unique<Watcher>(*this, question, std::move(callback));
    enlist(*watcher, !question->second.starting.expired());
    return watcher;
  }

  /// Reads once. With a `name`, the last view of that question is the result during an outage.
  void read(const std::string& name, const Follow& follow, Callback<View<T>> done) {
    const auto question = questions_.find(name);
    const std::uint64_t number = ++last_read_;
    auto feed = std::make_unique<Feed<T>>(
        context_, name, follow, question == questions_.end() ? std::nullopt : question->second.last_known());
    feed->add([this, number, done = std::move(done)](const Event& event) mutable {
      if (!done) return;
      context_.env.post(lifetime_.guard([this, number] { reads_.erase(number); }));
      std::exchange(done, nullptr)(event.bad_record.ok() ? event.view : event.bad_record);
    });
    reads_.emplace(number, std::move(feed));
  }

  std::size_t size() const noexcept { return questions_.size(); }

 private:
  struct Watcher;

  /// The watchers own the feeds.
  struct Question {
    Follow follow;
    std::weak_ptr<Feed<T>> open{};      ///< the newest feed that has had a live view
    std::weak_ptr<Feed<T>> starting{};  ///< has had none
    std::list<Watcher*> watchers{};

    std::optional<View<T>> last_known() const {
      const auto feed = (open.expired() ? starting : open).lock();
      return feed ? feed->last_known() : std::nullopt;
    }
  };
  using Questions = std::map<std::string, Question>;

  struct Watcher final : model::WatchHandle {
    Watcher(Feeds& owner, typename Questions::iterator asked, api::ViewCallback<T> receiver)
        : feeds(owner),
          question(asked),
          place(asked->second.watchers.insert(asked->second.watchers.end(), this)),
          callback(std::move(receiver)) {}
    ~Watcher() override {
      feed->remove(number);
      question->second.watchers.erase(place);
      if (question->second.watchers.empty()) feeds.questions_.erase(question);
    }
    Watcher(const Watcher&) = delete;
    Watcher& operator=(const Watcher&) = delete;

    void move_to(std::shared_ptr<Feed<T>> next, typename Feed<T>::Receiver receiver) {
      if (feed) feed->remove(number);
      feed = std::move(next);
      number = feed->add(std::move(receiver));
    }
    void deliver(const Event& event) {
      callback(event.view);
      if (!event.bad_record.ok()) callback(event.bad_record);
    }

    Feeds& feeds;
    const typename Questions::iterator question;
    const typename std::list<Watcher*>::iterator place;
    api::ViewCallback<T> callback;
    std::shared_ptr<Feed<T>> feed;
    std::uint64_t number = 0;
    bool is_late = false;  ///< the starting feed is older than this watcher
  };

  /// Puts a watcher on the starting feed, of which it gets only errors and views that are not live.
  void enlist(Watcher& watcher, bool is_late) {
    auto& [name, question] = *watcher.question;
    std::shared_ptr<Feed<T>> feed = question.starting.lock();
    if (!feed) {
      feed = std::make_shared<Feed<T>>(context_, name, question.follow, question.last_known());
      question.starting = feed;
    }
    watcher.is_late = is_late;
    watcher.move_to(std::move(feed), [this, &watcher](const Event& event) {
      if (!event.view.ok() || !event.view->meta.live) return watcher.deliver(event);
      context_.env.post(
          lifetime_.guard([this, asked = watcher.question->first, weak = std::weak_ptr(watcher.feed)] {
            if (const auto started = weak.lock()) settle(questions_.at(asked), started);
          }));
    });
  }

  /// Moves the watchers of a feed that has had its first live view.
  void settle(Question& question, const std::shared_ptr<Feed<T>>& started) {
    if (question.starting.lock() != started) return;
    question.starting.reset();
    std::shared_ptr<Feed<T>> open = question.open.lock();
    if (open && agree(*open, *started)) {
      started->skip_saving();
    } else {
      question.open = open = started;
    }
    for (Watcher* const watcher : question.watchers) {
      if (watcher->feed != started) continue;
      if (watcher->is_late) {
        enlist(*watcher, false);
      } else {
        watcher->move_to(open, [watcher](const Event& event) { watcher->deliver(event); });
      }
    }
  }

  static bool agree(const Feed<T>& a, const Feed<T>& b) {
    return a.live_value() != nullptr && b.live_value() != nullptr && a.bad_record() == b.bad_record() &&
           same_value(*a.live_value(), *b.live_value());
  }

  const FeedContext& context_;
  Questions questions_;
  std::map<std::uint64_t, std::unique_ptr<Feed<T>>> reads_;
  std::uint64_t last_read_ = 0;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends
