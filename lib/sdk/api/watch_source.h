#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include <discovery/watch.h>

#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/reads.h"

namespace discovery::api {

inline std::shared_ptr<Executor> watch_executor(const AgentCore& core) {
  const auto simulator = core.simulator();
  return simulator ? simulator->for_watch(core.executor(), *core.parts().env) : core.executor();
}

/// Feeds the channel of a watch, as long as its handle lives. Threads: the loop's.
template <class T>
class ChannelSource : public Attached {
 public:
  /// `subject` names the watch in state changes.
  ChannelSource(std::shared_ptr<AgentCore> core, const std::string& subject)
      : core_(std::move(core)),
        tracker_(base::StateTracker::watch(core_->observer(), subject)),
        channel_(std::make_shared<detail::Channel>(
            watch_executor(*core_), std::make_shared<detail::PublishedView<T>>(
                                        View<T>{{.live = false}, std::make_shared<const T>()}))) {}
  ChannelSource(const ChannelSource&) = delete;
  ChannelSource& operator=(const ChannelSource&) = delete;

  AgentCore& core() const noexcept { return *core_; }
  const std::shared_ptr<detail::Channel>& channel() const noexcept { return channel_; }
  /// The backend logs outages itself.
  void fail(const Status& status) {
    failing_ = true;
    tracker_.note(status);
    if (!base::is_outage(status) && core_->watch_errors().note_failure(status))
      core_->parts().env->log().write(Level::kWarn, "api", "a watch is failing: " + status.message());
    channel_->fail(status);
  }
  void publish(View<T> view) {
    if (view.meta.live) tracker_.note({});
    if (view.meta.live && std::exchange(failing_, false)) core_->watch_errors().note_success();
    channel_->publish(std::make_shared<detail::PublishedView<T>>(std::move(view)));
  }

  void attach(std::unique_ptr<model::WatchHandle> handle) {
    core_->add(*this);
    handle_ = std::move(handle);
  }
  /// Ends without notifying the channel.
  void stop() {
    if (failing_) core_->watch_errors().note_success();
    if (handle_) core_->remove(*this);
    handle_.reset();
  }
  void end() override {
    handle_.reset();
    const auto shown = channel_->shared();
    View<T> last = static_cast<const detail::PublishedView<T>&>(*shown).view;
    if (std::exchange(last.meta.live, false)) last.meta.as_of = core_->parts().env->clock().wall();
    channel_->close(agent_stopped(), std::make_shared<detail::PublishedView<T>>(std::move(last)));
  }

 private:
  const std::shared_ptr<AgentCore> core_;
  base::StateTracker tracker_;
  const std::shared_ptr<detail::Channel> channel_;
  std::unique_ptr<model::WatchHandle> handle_;
  bool failing_ = false;
};

/// The watch of `source`. `open` runs on the loop and returns its handle. Threads: any.
template <class T>
Watch<T> start_watch(const std::shared_ptr<ChannelSource<T>>& source,
                     UniqueFunction<std::unique_ptr<model::WatchHandle>()> open) {
  /// Closes the channel if the agent stops before the watch has begun.
  struct Unopened {
    explicit Unopened(std::shared_ptr<detail::Channel> whose) : channel(std::move(whose)) {}
    Unopened(const Unopened&) = delete;
    Unopened& operator=(const Unopened&) = delete;
    ~Unopened() {
      if (channel) channel->close(agent_stopped());
    }
    std::shared_ptr<detail::Channel> channel;
  };
  const bool begun = source->core().post(
      [source, open = std::move(open), unopened = std::make_unique<Unopened>(source->channel())]() mutable {
        unopened->channel = nullptr;
        source->attach(open());
      });
  if (!begun) source->channel()->close(agent_stopped());  // also where the task is left to a parent process
  // The source lives on the loop: it is stopped there, in its turn.
  std::shared_ptr<void> guard(source.get(), [kept = source](void*) mutable {
    const std::shared_ptr<AgentCore> core = kept->core().shared();
    (void)core->post([stopped = std::move(kept)] { stopped->stop(); });
  });
  return detail::WatchAccess::make<T>(source->channel(), std::move(guard));
}

/// Carries the answers of a backend's watch to a channel, as views of T. `Convert` makes a T of a
/// model::Value: it is called on the loop, with one after another.
template <class T, class Convert>
class WatchSource final : public ChannelSource<T>, private model::Sink {
 public:
  WatchSource(std::shared_ptr<AgentCore> core, const std::string& subject, Convert convert)
      : ChannelSource<T>(std::move(core), subject), convert_(std::move(convert)) {}

  std::unique_ptr<model::WatchHandle> open(const model::Query& query, model::Read read) {
    read.pace = kPace;
    lists_prefix_ = std::holds_alternative<model::ListKeysWithValues>(query);
    Views* const views = this->core().cluster_views();
    return views != nullptr ? views->watch(query, std::move(read), *this)
                            : this->core().parts().backend->watch(query, std::move(read), *this);
  }

 private:
  /// A view is made at most so often: readers see the latest only, and a view of a thousand instances costs
  /// some tens of microseconds.
  static constexpr Duration kPace = std::chrono::milliseconds(1);

  /// A listing of an absent prefix also returns when a neighboring key changes, which is no news.
  bool is_still_absent(const model::Answer& answer) {
    const auto* const entries = std::get_if<model::KvEntries>(&answer.value());
    const bool absent = lists_prefix_ && entries != nullptr && entries->empty() && answer.meta.live &&
                        !answer.meta.filtered_by_acls;
    const auto before =
        std::exchange(absent_in_epoch_, absent ? std::optional(answer.meta.epoch) : std::nullopt);
    return absent && before == absent_in_epoch_;
  }

  void on_answer(const model::Answer& received) override {
    model::Answer answer = received;
    set_liveness(answer.meta, this->core().parts().env->clock());
    if (is_still_absent(answer)) return;
    this->publish({meta_of(answer), convert_(answer.value())});
  }
  void on_error(const Status& status) override {
    absent_in_epoch_.reset();
    this->fail(status);
  }

  Convert convert_;
  bool lists_prefix_ = false;
  std::optional<std::uint64_t> absent_in_epoch_;
};

/// Watches `query`: see WatchSource. Threads: any.
template <class T, class Convert>
Watch<T> make_watch(const std::shared_ptr<AgentCore>& core, const std::string& subject, model::Query query,
                    model::Read read, Convert convert) {
  const auto source = std::make_shared<WatchSource<T, Convert>>(core, subject, std::move(convert));
  return start_watch<T>(source,
                        [raw = source.get(), query = std::move(query), read = std::move(read)]() mutable {
                          return raw->open(query, std::move(read));
                        });
}

/// A watch of a DirectBackend. `open(callback)` runs on the loop and returns its handle. Threads: any.
template <class T, class Open>
Watch<T> make_direct_watch(const std::shared_ptr<AgentCore>& core, const std::string& subject, Open open) {
  const auto source = std::make_shared<ChannelSource<T>>(core, subject);
  return start_watch<T>(source, [raw = source.get(), open = std::move(open)] {
    return open(
        [raw](const Result<View<T>>& view) { view.ok() ? raw->publish(*view) : raw->fail(view.status()); });
  });
}

}  // namespace discovery::api
