#include <map>
#include <mutex>
#include <new>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <discovery/health_checker.h>

#include "lib/agent/probes/history.h"
#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/base/signal_mask.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/model/agent/flapping.h"
#include "lib/sdk/api/service_conversion.h"
#include "lib/sdk/embedded/change_delivery.h"
#include "lib/sdk/embedded/check_runner.h"

namespace discovery::inline v0 {
namespace {

Status no_such_check(std::uint64_t id) { return {Code::kNotFound, "unknown check ID " + std::to_string(id)}; }

}  // namespace

/// The loop's thread owns the runner; what is known of the checks is in a table that all threads read.
class HealthChecker::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(std::unique_ptr<env::AsioEnv> env, const Environment& host)
      : executor_(host.executor), env_(std::move(env)) {
    api::ChangeDelivery::Post post;
    if (host.executor) {
      // Posted tasks must not own the executor: the last one would destroy it on its own thread.
      post = [this](std::function<void()> task) { executor_->post(std::move(task)); };
    } else {
      post = [this](std::function<void()> task) { env_->post(std::move(task)); };
    }
    delivery_ = std::make_shared<api::ChangeDelivery>(std::move(post), host.log);
  }

  Status start() {
    env_->post([this] {
      runner_ = std::make_unique<api::CheckRunner>(
          *env_, [this](api::CheckRunner::Seen seen) { take(std::move(seen)); });
    });
    try {
      thread_ = base::spawn_thread([self = shared_from_this()] {
        self->env_->run();
        self->runner_.reset();
      });
    } catch (const std::system_error& error) {
      return {Code::kResourceExhausted, std::string("failed to start a thread: ") + error.what()};
    }
    return {};
  }

  /// Whether this is a child of the process that has the thread.
  bool forked() const noexcept { return process_.inherited(); }

  void stop() {
    delivery_->close();
    if (env_->on_loop()) {  // from within a callback: the thread ends by itself, and what is here with it
      thread_.detach();
      return env_->stop();
    }
    env_->post([this] {
      runner_.reset();
      env_->stop();
    });
    thread_.join();
  }

  std::uint64_t add(CheckSpec check) {
    CheckChange added{.name = check.name, .to = check.initial, .at = env_->clock().wall()};
    Known known{check.name, std::holds_alternative<TtlCheck>(check.probe), {}, {}};
    known.state.health = check.initial;
    known.state.since = added.at;
    {
      const std::lock_guard lock(mutex_);
      added.id = ++last_id_;
      known.history.push_back(added);
      known_.emplace(added.id, std::move(known));
    }
    const std::uint64_t id = added.id;
    delivery_->push(std::move(added));
    env_->post([this, id, check = std::move(check)] { runner_->add(id, check); });
    return id;
  }

  void remove(std::uint64_t id) {
    {
      const std::lock_guard lock(mutex_);
      if (known_.erase(id) == 0) return;
    }
    delivery_->drop(id);
    env_->post([this, id] { runner_->remove(id); });
  }

  Result<CheckState> status(std::uint64_t id) const {
    const std::lock_guard lock(mutex_);
    const auto found = known_.find(id);
    if (found == known_.end()) return no_such_check(id);
    CheckState state = found->second.state;
    state.flapping = env_->clock().wall() < model::flapping_until(found->second.history);
    return state;
  }

  Result<std::vector<CheckChange>> history(std::uint64_t id) const {
    const std::lock_guard lock(mutex_);
    const auto found = known_.find(id);
    if (found == known_.end()) return no_such_check(id);
    return found->second.history;
  }

  Status report(std::uint64_t id, Health health, std::string output) {
    if (health == Health::kMaintenance) return invalid_argument("a check cannot be in maintenance");
    {
      const std::lock_guard lock(mutex_);
      const auto found = known_.find(id);
      if (found == known_.end()) return no_such_check(id);
      if (!found->second.is_ttl)
        return {Code::kFailedPrecondition, "check " + std::to_string(id) + " is not a TTL check"};
    }
    env_->post([this, id, health, output = std::move(output)] { runner_->report(id, health, output); });
    return {};
  }

  void on_change(std::function<void(const CheckChange&)> changed) { delivery_->set(std::move(changed)); }

 private:
  struct Known {
    std::string name;
    bool is_ttl = false;
    CheckState state;
    std::vector<CheckChange> history;
  };

  /// Threads: the loop's.
  void take(api::CheckRunner::Seen seen) {
    CheckChange change{.id = seen.id, .at = env_->clock().wall(), .latency = seen.latency};
    {
      const std::lock_guard lock(mutex_);
      const auto found = known_.find(seen.id);
      if (found == known_.end()) return;
      Known& known = found->second;
      known.state.output = seen.output;
      known.state.latency = seen.latency;
      if (!seen.health || *seen.health == known.state.health) return;
      change.name = known.name;
      change.from = known.state.health;
      change.to = *seen.health;
      change.output = seen.output.substr(0, health::History::kMaxOutput);
      known.state.health = change.to;
      known.state.since = change.at;
      if (known.history.size() == health::History::kMaxTransitions)
        known.history.erase(known.history.begin());
      known.history.push_back(change);
    }
    delivery_->push(std::move(change));
  }

  const base::ForkMark process_;
  const std::shared_ptr<Executor> executor_;
  const std::unique_ptr<env::AsioEnv> env_;
  std::shared_ptr<api::ChangeDelivery> delivery_;
  std::unique_ptr<api::CheckRunner> runner_;  ///< the loop's
  std::thread thread_;
  mutable std::mutex mutex_;  ///< guards all below
  std::map<std::uint64_t, Known> known_;
  std::uint64_t last_id_ = 0;
};

Result<std::unique_ptr<HealthChecker>> HealthChecker::start(const Environment& environment) {
  auto env = env::AsioEnv::create(environment);
  if (!env.ok()) return env.status();
  auto impl = std::make_shared<Impl>(*std::move(env), environment);
  if (Status started = impl->start(); !started.ok()) return started;
  return std::unique_ptr<HealthChecker>(new HealthChecker(std::move(impl)));
}

HealthChecker::HealthChecker(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
HealthChecker::~HealthChecker() {
  if (impl_->forked()) {
    // NOLINTNEXTLINE(bugprone-unhandled-exception-at-new)
    (void)new std::shared_ptr<Impl>(std::move(impl_));  // it is the parent's, as Agent's
  } else {
    impl_->stop();
  }
}

Result<std::uint64_t> HealthChecker::add(CheckSpec check) {
  const Result<model::CheckSpec> definition = api::to_model(check);
  if (!definition.ok()) return definition.status();
  if (const Status valid = model::validate_expectations(*definition); !valid.ok())
    return invalid_argument("HttpCheck: " + valid.message());
  return impl_->add(std::move(check));
}

void HealthChecker::remove(std::uint64_t id) noexcept {
  try {
    impl_->remove(id);
  } catch (const std::bad_alloc&) {  // it runs on, but nobody hears of it any more
    return;
  }
}
Result<CheckState> HealthChecker::status(std::uint64_t id) const { return impl_->status(id); }
Result<std::vector<CheckChange>> HealthChecker::history(std::uint64_t id) const { return impl_->history(id); }

Status HealthChecker::report(std::uint64_t id, Health health, std::string output) {
  return impl_->report(id, health, std::move(output));
}

void HealthChecker::on_change(std::function<void(const CheckChange&)> changed) {
  impl_->on_change(std::move(changed));
}

}  // namespace discovery::inline v0
