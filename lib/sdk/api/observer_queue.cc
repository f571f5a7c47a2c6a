#include "lib/sdk/api/observer_queue.h"

#include <string>
#include <system_error>
#include <utility>

#include "lib/foundation/base/exiting.h"
#include "lib/foundation/base/signal_mask.h"

namespace discovery::api {

Status ObserverQueue::start(std::shared_ptr<Observer> target, env::Env* simulated) {
  const std::lock_guard lock(mutex_);
  target_ = std::move(target);
  simulated_ = simulated;
  if (!target_ || simulated_ != nullptr) return {};
  try {
    thread_ = base::spawn_thread([self = shared_from_this()] { self->run(); });
  } catch (const std::system_error& error) {
    return {Code::kResourceExhausted,
            std::string("AgentOptions::observer: cannot start a thread: ") + error.what()};
  }
  return {};
}

void ObserverQueue::close(Duration patience) {
  std::unique_lock lock(mutex_);
  closed_ = true;
  changed_.notify_all();
  if (thread_.joinable() && thread_.get_id() != std::this_thread::get_id()) {
    changed_.wait_for(lock, patience, [this] { return waiting_.empty() && !delivering_; });
  } else if (!delivering_) {
    lock.unlock();
    deliver_all();
    lock.lock();
  }
  waiting_.clear();
  const bool is_busy = delivering_;
  const std::shared_ptr<Observer> target = std::move(target_);
  std::thread thread = std::move(thread_);
  lock.unlock();
  if (thread.joinable()) is_busy ? thread.detach() : thread.join();
}

void ObserverQueue::state_changed(const StateChange& change) {
  const std::lock_guard lock(mutex_);
  ++counts_[change.kind];
  if (!target_ || closed_ || base::loop_is_exiting()) return;
  if (waiting_.size() == kCapacity) {
    waiting_.pop_front();
    ++dropped_;
  }
  waiting_.push_back(change);
  changed_.notify_all();
  if (simulated_ != nullptr && waiting_.size() == 1)
    simulated_->post([self = shared_from_this()] { self->deliver_all(); });
}

void ObserverQueue::run() {
  while (true) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return closed_ || !waiting_.empty(); });
    if (waiting_.empty()) return;
    lock.unlock();
    deliver_all();
  }
}

void ObserverQueue::deliver_all() {
  std::unique_lock lock(mutex_);
  delivering_ = true;
  while (!waiting_.empty()) {
    const StateChange change = std::move(waiting_.front());
    waiting_.pop_front();
    std::shared_ptr<Observer> target = target_;
    lock.unlock();
    try {
      target->state_changed(change);
    } catch (...) {
      // Observer specifies that exceptions are ignored.
    }
    target.reset();  // its destructor must not run under the lock
    lock.lock();
  }
  delivering_ = false;
  changed_.notify_all();
}

void ObserverQueue::append_metrics(std::vector<Metric>& metrics) const {
  using Kind = StateChange::Kind;
  constexpr std::pair<Kind, const char*> kLabels[] = {
      {Kind::kConnected, "connected"},          {Kind::kDisconnected, "disconnected"},
      {Kind::kRenewalFailed, "renewal_failed"}, {Kind::kRenewalRecovered, "renewal_recovered"},
      {Kind::kTermEnded, "term_ended"},         {Kind::kTermStarted, "term_started"},
      {Kind::kWatchFailed, "watch_failed"},     {Kind::kWatchRecovered, "watch_recovered"}};
  const auto append = [&metrics](const char* name, Labels labels, std::uint64_t count) {
    metrics.push_back({name, std::move(labels), MetricKind::kCounter, static_cast<double>(count), count});
  };
  const std::lock_guard lock(mutex_);
  for (const auto& [kind, label] : kLabels)
    append("agent.state_changes", {{"kind", label}}, counts_.contains(kind) ? counts_.at(kind) : 0);
  append("agent.state_changes_dropped", {}, dropped_);
}

}  // namespace discovery::api
