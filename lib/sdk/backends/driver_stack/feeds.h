#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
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
/// A new watch starts on a feed that is created after it, so its first live view does not predate it. At most
/// one feed of a question waits for its first live view. Whenever two feeds of a question agree, the one that
/// has read further takes over the watchers of the other, but not before it receives changes if the other
/// does. Open watches thus never wait for a new one.
///
/// Threads: the loop's. A callback must not end a watch.
template <class T>
class Feeds {
 public:
  using Follow = typename Feed<T>::Follow;
  using Event = typename Feed<T>::Event;

  explicit Feeds(const FeedContext& context) : context_(context) {}

  /// `name` identifies the question. The handle must end before this object.
  std::unique_ptr<model::WatchHandle> watch(const std::string& name, const Follow& follow,
                                            api::ViewCallback<T> callback) {
    Question& question = questions_.try_emplace(name, Question{name, follow}).first->second;
    auto watcher = std::make_unique<Watcher>(*this, question, std::move(callback));
    watcher->is_late = question.starting != nullptr;
    watcher->source = start(question);
    update_soon(question);
    return watcher;
  }

  /// Reads once. With a `name`, the last view of that question is the result during an outage.
  void read(const std::string& name, const Follow& follow, Callback<View<T>> done) {
    const auto question = questions_.find(name);
    const std::uint64_t number = ++last_read_;
    auto receiver = [this, number, done = std::move(done)](const Event& event) mutable {
      if (!done) return;
      context_.env.post(lifetime_.guard([this, number] { reads_.erase(number); }));
      std::exchange(done, nullptr)(event.bad_record.ok() ? event.view : event.bad_record);
    };
    reads_.emplace(number, std::make_unique<Feed<T>>(
                               context_, name, follow,
                               question == questions_.end() ? std::nullopt : last_known(question->second),
                               std::move(receiver)));
  }

  std::size_t size() const noexcept { return questions_.size(); }

 private:
  struct Watcher;

  struct Source {
    std::unique_ptr<Feed<T>> feed;
    bool was_live = false;
    bool is_following = false;
  };

  struct Question {
    std::string name;
    Follow follow;
    std::list<Source> sources{};  ///< oldest first
    Source* starting = nullptr;   ///< its watchers get only errors and views that are not live
    std::list<Watcher*> watchers{};
    bool is_update_posted = false;
  };

  struct Watcher final : model::WatchHandle {
    Watcher(Feeds& owner, Question& asked, api::ViewCallback<T> receiver)
        : feeds(owner),
          question(asked),
          place(asked.watchers.insert(asked.watchers.end(), this)),
          callback(std::move(receiver)) {}
    ~Watcher() override {
      question.watchers.erase(place);
      if (question.watchers.empty()) {
        feeds.questions_.erase(feeds.questions_.find(question.name));
      } else if (question.sources.size() > 1) {
        feeds.update_soon(question);
      }
    }
    Watcher(const Watcher&) = delete;
    Watcher& operator=(const Watcher&) = delete;

    void deliver(const Event& event) {
      callback(event.view);
      if (!event.bad_record.ok()) callback(event.bad_record);
    }

    Feeds& feeds;
    Question& question;
    const typename std::list<Watcher*>::iterator place;
    api::ViewCallback<T> callback;
    Source* source = nullptr;
    bool is_late = false;     ///< its source is starting, and older than the watcher
    bool is_greeted = false;  ///< it has had the state of its source
  };

  /// The view that was confirmed last.
  static std::optional<View<T>> last_known(const Question& question) {
    std::optional<View<T>> latest;
    for (const Source& source : question.sources) {
      std::optional<View<T>> view = source.feed->last_known();
      if (view && (!latest || view->meta.as_of >= latest->meta.as_of)) latest = std::move(view);
    }
    return latest;
  }

  /// Returns the starting source, which it creates if there is none.
  Source* start(Question& question) {
    if (question.starting != nullptr) return question.starting;
    std::optional<View<T>> known = last_known(question);
    Source& source = question.sources.emplace_back();
    question.starting = &source;
    source.feed = std::make_unique<Feed<T>>(
        context_, question.name, question.follow, std::move(known),
        [this, &question, &source](const Event& event) { on_event(question, source, event); });
    source.feed->when_following([this, &question, &source] {
      source.is_following = true;
      update_soon(question);
    });
    return &source;
  }

  void on_event(Question& question, Source& source, const Event& event) {
    if (event.view.ok() && event.view->meta.live) {
      source.was_live = true;
      if (&source == question.starting) return update_soon(question);
      if (question.sources.size() > 1) update_soon(question);
    }
    for (Watcher* const watcher : question.watchers) {
      if (watcher->source == &source && watcher->is_greeted) watcher->deliver(event);
    }
  }

  /// From the loop, because a feed must not be destroyed by its receiver.
  void update_soon(Question& question) {
    if (std::exchange(question.is_update_posted, true)) return;
    context_.env.post(lifetime_.guard([this, name = question.name] {
      if (const auto found = questions_.find(name); found != questions_.end()) update(found->second);
    }));
  }

  void update(Question& question) {
    question.is_update_posted = false;
    if (question.starting != nullptr && question.starting->was_live) admit(question);
    merge(question);
    std::erase_if(question.sources, [&](const Source& source) {
      const bool is_unused = std::ranges::count(question.watchers, &source, &Watcher::source) == 0;
      if (is_unused && &source == question.starting) question.starting = nullptr;
      return is_unused;
    });
    for (Watcher* const watcher : question.watchers) {
      if (!std::exchange(watcher->is_greeted, true))
        watcher->source->feed->replay([watcher](const Event& event) { watcher->deliver(event); });
    }
  }

  /// Ends the start of a source. Its late watchers move on to a new one.
  void admit(Question& question) {
    const Source* const started = std::exchange(question.starting, nullptr);
    for (Watcher* const watcher : question.watchers) {
      if (watcher->source != started) continue;
      watcher->is_greeted = false;
      if (std::exchange(watcher->is_late, false)) watcher->source = start(question);
    }
  }

  static void merge(Question& question) {
    auto& sources = question.sources;
    for (auto older = sources.begin(); older != sources.end();) {
      const auto newer = std::find_if(std::next(older), sources.end(), [&](const Source& source) {
        return &source != question.starting && agree(*older->feed, *source.feed) &&
               (source.is_following || !older->is_following || !is_ahead(source, *older));
      });
      if (newer == sources.end()) {
        ++older;
        continue;
      }
      const bool keeps_newer = is_ahead(*newer, *older);
      Source& kept = keeps_newer ? *newer : *older;
      Source& dropped = keeps_newer ? *older : *newer;
      kept.feed->succeed(*dropped.feed, older->feed->live_view()->value);
      for (Watcher* const watcher : question.watchers) {
        if (watcher->source == &dropped) watcher->source = &kept;
      }
      keeps_newer ? void(older = sources.erase(older)) : void(sources.erase(newer));
    }
  }

  static bool is_ahead(const Source& a, const Source& b) {
    return a.feed->live_view()->meta.index > b.feed->live_view()->meta.index;
  }

  static bool agree(const Feed<T>& a, const Feed<T>& b) {
    return a.live_view() != nullptr && b.live_view() != nullptr && a.bad_record() == b.bad_record() &&
           same_value(*a.live_view()->value, *b.live_view()->value);
  }

  const FeedContext& context_;
  std::map<std::string, Question> questions_;
  std::map<std::uint64_t, std::unique_ptr<Feed<T>>> reads_;
  std::uint64_t last_read_ = 0;
  base::Lifetime lifetime_;
};

}  // namespace discovery::backends
