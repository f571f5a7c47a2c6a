#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <exception>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>
#include <thread>
#include <utility>

#include <discovery/source.h>

#include "lib/sdk/api/watch_source.h"

namespace discovery::inline v0 {
namespace {

/// Runs tasks one at a time on the threads that post them. While it is held, tasks wait for the release, so
/// that no callback runs under the holder's lock.
class CallerExecutor final : public Executor {
 public:
  void post(std::function<void()> task) override {
    std::unique_lock lock(mutex_);
    tasks_.push_back(std::move(task));
    drain(lock);
  }
  bool running_in_this_thread() const noexcept override {
    const std::lock_guard lock(mutex_);
    return runner_ == std::this_thread::get_id();
  }
  void hold() {
    const std::lock_guard lock(mutex_);
    ++holds_;
  }
  void release() {
    std::unique_lock lock(mutex_);
    --holds_;
    drain(lock);
  }

 private:
  void drain(std::unique_lock<std::mutex>& lock) {
    while (holds_ == 0 && runner_ == std::thread::id() && !tasks_.empty()) {
      std::function<void()> task = std::move(tasks_.front());
      tasks_.pop_front();
      runner_ = std::this_thread::get_id();
      lock.unlock();
      try {
        task();
      } catch (...) {
        api::report_thrown(nullptr);  // there is no log; the publisher must not see it
      }
      task = nullptr;
      lock.lock();
      runner_ = {};
    }
  }

  mutable std::mutex mutex_;
  std::deque<std::function<void()>> tasks_;
  std::thread::id runner_;
  int holds_ = 0;
};

}  // namespace

class InstancePublisher::State {
 public:
  explicit State(std::shared_ptr<Executor> executor)
      : own_(executor ? nullptr : std::make_shared<CallerExecutor>()),
        channel_(std::make_shared<detail::Channel>(executor ? std::move(executor) : own_, published())) {}
  ~State() {
    mark_stale();
    channel_->close({Code::kCancelled, "the source has ended"}, published());
  }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  /// Runs `change` under the lock, and the callbacks that it causes afterwards.
  template <class Change>
  void update(Change change) {
    const std::shared_ptr<CallerExecutor> executor = own_;  // a callback may destroy this
    if (executor) executor->hold();
    {
      const std::lock_guard lock(mutex_);
      change();
    }
    if (executor) executor->release();
  }

  /// \name Inside update()
  /// @{
  void show(View<Instances> view) {
    view.meta.index = last_.meta.index + 1;
    view.meta.epoch = 1;
    last_ = std::move(view);
    channel_->publish(published());
  }
  void fail(const Status& cause) {
    if (mark_stale()) channel_->publish(published());
    channel_->fail(cause);
  }
  const View<Instances>& last() const { return last_; }
  /// @}

  /// Null after the first call.
  std::shared_ptr<detail::Channel> take_channel() { return taken_.exchange(true) ? nullptr : channel_; }

 private:
  detail::Channel::View published() const {
    return std::make_shared<detail::PublishedView<Instances>>(last_);
  }
  bool mark_stale() { return std::exchange(last_.meta.live, false); }

  View<Instances> last_{{.live = false}, std::make_shared<const Instances>()};
  const std::shared_ptr<CallerExecutor> own_;
  const std::shared_ptr<detail::Channel> channel_;
  std::mutex mutex_;
  std::atomic<bool> taken_{false};
};

InstanceSource::~InstanceSource() = default;

InstancePublisher::InstancePublisher(std::shared_ptr<Executor> executor)
    : state_(std::make_shared<State>(std::move(executor))) {}

Watch<Instances> InstancePublisher::watch(std::shared_ptr<void> owned) {
  if (auto channel = state_->take_channel())
    return detail::WatchAccess::make<Instances>(std::move(channel), std::move(owned));
  const auto refused = std::make_shared<InstancePublisher>();
  refused->fail({Code::kFailedPrecondition, "InstancePublisher::watch() was already called"});
  return refused->watch(refused);
}

void InstancePublisher::publish(Instances instances) {
  std::erase(instances, nullptr);
  View<Instances> view{{.as_of = std::chrono::system_clock::now()},
                       std::make_shared<const Instances>(std::move(instances))};
  state_->update([&] { state_->show(std::move(view)); });
}

void InstancePublisher::fail(const Status& cause) {
  state_->update(
      [&] { state_->fail(cause.ok() ? Status(Code::kUnavailable, "the source has failed") : cause); });
}

/// Follows the watches of several sources, and publishes their combination.
class CombinedWatch {
 public:
  /// What a source has delivered so far.
  struct Input {
    std::optional<View<Instances>> view;
    Status error;  ///< since its last live view

    bool has_answered() const { return view || !error.ok(); }
    bool is_live() const { return view && view->meta.live && error.ok(); }
  };
  using Inputs = std::vector<Input>;
  /// Returns nothing while the result depends on a source that has not answered, or if none has a view.
  using Combine = std::optional<View<Instances>> (*)(const Inputs&);

  static Watch<Instances> start(std::vector<Watch<Instances>> sources, Combine combine) {
    const auto self = std::make_shared<CombinedWatch>(sources.size(), combine);
    for (std::size_t i = 0; i < sources.size(); ++i) {
      sources[i].on_change([self, i](const Result<Update<Instances>>& update) {
        const std::shared_ptr<CombinedWatch> kept = self;  // the consumer may end the watch in its callback
        kept->output_.state_->update([&] { kept->take(i, update); });
      });
    }
    return self->output_.watch(std::make_shared<std::vector<Watch<Instances>>>(std::move(sources)));
  }

  CombinedWatch(std::size_t count, Combine combine) : inputs_(count), combine_(combine) {}

 private:
  void take(std::size_t source, const Result<Update<Instances>>& update) {
    Input& input = inputs_[source];
    if (update.ok()) input.view = update->view;
    if (!update.ok() || update->view.meta.live) input.error = update.status();

    InstancePublisher::State& output = *output_.state_;
    const std::optional<View<Instances>> view = combine_(inputs_);
    const View<Instances>& last = output.last();
    const bool is_news =
        view && (last.meta.index == 0 || view->meta.live != last.meta.live || *view->value != *last.value);
    if (is_news) output.show(*view);
    const bool all_answered = std::all_of(inputs_.begin(), inputs_.end(), std::mem_fn(&Input::has_answered));
    if (!update.ok() && (view ? !view->meta.live : all_answered)) output.fail(update.status());
  }

  InstancePublisher output_;
  Inputs inputs_;  // guarded by the lock of output_
  const Combine combine_;
};

namespace {

std::optional<View<Instances>> merge_views(const CombinedWatch::Inputs& inputs) {
  Instances merged;
  Meta meta;
  bool has_view = false;
  std::set<std::pair<std::string_view, std::uint16_t>> earlier;
  for (const CombinedWatch::Input& input : inputs) {
    if (!input.has_answered()) return std::nullopt;
    meta.live = meta.live && input.is_live();
    if (!input.view) continue;
    has_view = true;
    const Meta& own = input.view->meta;
    meta.filtered_by_acls = meta.filtered_by_acls || own.filtered_by_acls;
    if (!own.live && (meta.as_of == Meta().as_of || own.as_of < meta.as_of)) meta.as_of = own.as_of;
    for (const auto& instance : *input.view->value) {
      if (!earlier.contains({instance->address, instance->port})) merged.push_back(instance);
    }
    if (&input == &inputs.back()) break;
    for (const auto& instance : *input.view->value) earlier.emplace(instance->address, instance->port);
  }
  if (!has_view) return std::nullopt;
  return View<Instances>{meta, std::make_shared<const Instances>(std::move(merged))};
}

std::optional<View<Instances>> choose_view(const CombinedWatch::Inputs& inputs) {
  const auto takes_traffic = [](const std::shared_ptr<const Instance>& instance) {
    return instance->weight > 0 && (instance->health <= Health::kWarning || instance->is_protected);
  };
  for (const CombinedWatch::Input& input : inputs) {
    if (!input.has_answered()) return std::nullopt;
    if (input.is_live() && std::any_of(input.view->value->begin(), input.view->value->end(), takes_traffic))
      return input.view;
  }
  for (const CombinedWatch::Input& input : inputs) {
    if (!input.view || input.view->value->empty()) continue;
    View<Instances> view = *input.view;
    view.meta.live = input.is_live();
    return view;
  }
  return merge_views(inputs);  // empty, and live if every source confirms that
}

class CombinedSource final : public InstanceSource {
 public:
  CombinedSource(std::vector<InstanceSourcePtr> sources, CombinedWatch::Combine combine)
      : sources_(std::move(sources)), combine_(combine) {}

  Watch<Instances> watch(const std::string& service, const Lookup& lookup) override {
    if (sources_.empty() || std::find(sources_.begin(), sources_.end(), nullptr) != sources_.end())
      return failed_watch(
          invalid_argument("a combined source needs at least one source, and none may be null"));
    std::vector<Watch<Instances>> watches;
    for (const InstanceSourcePtr& source : sources_) {
      try {
        watches.push_back(source->watch(service, lookup));
      } catch (const std::exception& thrown) {
        watches.push_back(
            failed_watch({Code::kInternal, std::string("a source threw an exception: ") + thrown.what()}));
      }
    }
    return CombinedWatch::start(std::move(watches), combine_);
  }

 private:
  static Watch<Instances> failed_watch(const Status& cause) {
    const auto publisher = std::make_shared<InstancePublisher>();
    publisher->fail(cause);
    return publisher->watch(publisher);
  }

  const std::vector<InstanceSourcePtr> sources_;
  const CombinedWatch::Combine combine_;
};

class RegistrySource final : public InstanceSource {
 public:
  explicit RegistrySource(Registry registry) : registry_(std::move(registry)) {}
  Watch<Instances> watch(const std::string& service, const Lookup& lookup) override {
    return registry_.watch(service, lookup);
  }

 private:
  Registry registry_;
};

}  // namespace

InstanceSourcePtr source_of(Registry registry) {
  return std::make_shared<RegistrySource>(std::move(registry));
}

InstanceSourcePtr merge_sources(std::vector<InstanceSourcePtr> sources) {
  return std::make_shared<CombinedSource>(std::move(sources), merge_views);
}

InstanceSourcePtr fall_back_sources(std::vector<InstanceSourcePtr> sources) {
  return std::make_shared<CombinedSource>(std::move(sources), choose_view);
}

}  // namespace discovery::inline v0
