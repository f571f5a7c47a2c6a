#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include <discovery/watch.h>

#include "lib/api/agent_core.h"
#include "lib/api/reads.h"

namespace discovery::api {

inline Status agent_stopped() { return {Code::kCancelled, "the agent has stopped"}; }

/// Carries the answers of a backend's watch to a channel, as views of T. `Convert` makes a T of a
/// model::Value: it is called on the loop, with one after another.
template <class T, class Convert>
class WatchSource final : public Attached, private model::Sink {
 public:
  WatchSource(std::shared_ptr<AgentCore> core, std::shared_ptr<detail::Channel> channel, Convert convert)
      : core_(std::move(core)), channel_(std::move(channel)), convert_(std::move(convert)) {}
  WatchSource(const WatchSource&) = delete;
  WatchSource& operator=(const WatchSource&) = delete;

  /// Begins. Threads: the loop's.
  void begin(const model::Query& query, model::Read read) {
    core_->add(*this);
    read.pace = kPace;
    lists_prefix_ = std::holds_alternative<model::ListKeysWithValues>(query);
    Views* const views = core_->cluster_views();
    handle_ = views != nullptr ? views->watch(query, std::move(read), *this)
                               : core_->parts().backend->watch(query, std::move(read), *this);
  }
  /// Ends without a word. Threads: the loop's.
  void stop() {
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

  void on_answer(const model::Answer& answer) override {
    if (is_still_absent(answer)) return;
    channel_->publish(
        std::make_shared<detail::PublishedView<T>>(View<T>{meta_of(answer), convert_(answer.value())}));
  }
  void on_error(const Status& status) override {
    absent_in_epoch_.reset();
    channel_->fail(status);
  }

  const std::shared_ptr<AgentCore> core_;
  const std::shared_ptr<detail::Channel> channel_;
  Convert convert_;
  bool lists_prefix_ = false;
  std::optional<std::uint64_t> absent_in_epoch_;
  std::unique_ptr<model::WatchHandle> handle_;
};

/// Watches `query`: see WatchSource. Threads: any.
template <class T, class Convert>
Watch<T> make_watch(const std::shared_ptr<AgentCore>& core, model::Query query, model::Read read,
                    Convert convert) {
  View<T> nothing{{}, std::make_shared<const T>()};
  nothing.meta.live = false;
  auto channel = std::make_shared<detail::Channel>(
      core->executor(), std::make_shared<detail::PublishedView<T>>(std::move(nothing)));
  using Source = WatchSource<T, Convert>;
  auto source = std::make_shared<Source>(core, channel, std::move(convert));
  /// What is to be asked; if the agent goes before, it closes the channel.
  struct Question {
    Question(model::Query what, model::Read how, std::shared_ptr<detail::Channel> whose)
        : query(std::move(what)), read(std::move(how)), channel(std::move(whose)) {}
    Question(const Question&) = delete;
    Question& operator=(const Question&) = delete;
    ~Question() {
      if (channel) channel->close(agent_stopped());
    }
    model::Query query;
    model::Read read;
    std::shared_ptr<detail::Channel> channel;
  };
  auto question = std::make_unique<Question>(std::move(query), std::move(read), channel);
  const bool begun = core->post([source, question = std::move(question)]() mutable {
    question->channel = nullptr;
    source->begin(question->query, std::move(question->read));
  });
  if (!begun) channel->close(agent_stopped());  // also where the question is left to a parent process
  // The source lives on the loop: it is stopped there, in its turn.
  std::shared_ptr<void> guard(source.get(), [core, source](void*) mutable {
    (void)core->post([source = std::move(source)] { source->stop(); });
  });
  return detail::WatchAccess::make<T>(std::move(channel), std::move(guard));
}

}  // namespace discovery::api
