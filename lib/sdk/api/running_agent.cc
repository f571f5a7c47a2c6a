#include "lib/sdk/api/running_agent.h"

#include <algorithm>
#include <thread>
#include <utility>

#include <asio/version.hpp>

#include "lib/foundation/base/signal_mask.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/sdk/api/direct_backend.h"
#include "lib/sdk/api/option_checks.h"
#include "lib/sdk/api/process_exit.h"
#include "lib/sdk/api/remote_stack.h"

namespace discovery::api {
namespace {

/// The stack gets `queue` as its observer, so no part of it can call the program's.
node::MakeStack stack_maker(AgentOptions options, std::shared_ptr<ObserverQueue> queue,
                            const LocalHost& host) {
  options.observer = std::move(queue);
  return [options = std::move(options), host](env::Env& env) -> Result<std::unique_ptr<node::Stack>> {
    if (Status status = check_options_fit_mode(options, env.log()); !status.ok()) return status;
    if (uses_direct_backend(options)) return make_direct_stack(env, options);
    if (options.mode == Mode::kRemote)
      return std::unique_ptr<node::Stack>(std::make_unique<RemoteStack>(env, options));
    return make_local_stack(env, options, host);
  };
}

Metric to_metric(const metrics::Series& series) {
  Metric metric{.name = series.name, .labels = {series.labels.begin(), series.labels.end()}};
  if (series.kind == metrics::Kind::kGauge) {
    metric.value = series.level;
    return metric;
  }
  metric.kind = series.kind == metrics::Kind::kCounter ? MetricKind::kCounter : MetricKind::kSample;
  metric.value = series.total.sum;
  metric.count = series.total.count;
  metric.min = series.total.min;
  metric.max = series.total.max;
  return metric;
}

}  // namespace

Result<std::unique_ptr<RunningAgent>> RunningAgent::start(const AgentOptions& options,
                                                          Environment environment) {
  const auto log = std::make_shared<env::LogTap>(std::move(environment.log));
  environment.log = log;
  auto files = std::make_unique<CredentialFiles>(options);
  std::unique_ptr<RunningAgent> self(
      new RunningAgent(environment.executor, std::make_shared<ObserverQueue>()));
  if (Status status = self->changes_->start(options.observer, nullptr); !status.ok()) return status;
  node::MakeStack make = stack_maker(options, self->changes_, {.on_fatal = environment.on_fatal, .log = log});
  if (Status status = self->begin_in(environment, std::move(make)); !status.ok()) return status;
  self->follow(std::move(files));
  if (self->thread_)
    add_exit_handling(self->core_, *self->thread_, options.observer ? self->changes_ : nullptr);
  return self;
}

void RunningAgent::follow(std::unique_ptr<CredentialFiles> files) {
  credential_files_ = std::move(files);
  (void)core_->post([this] { credential_files_->start(*core_); });
}

Result<std::unique_ptr<RunningAgent>> RunningAgent::start(node::MakeStack make,
                                                          const Environment& environment) {
  std::unique_ptr<RunningAgent> self(new RunningAgent(environment.executor));
  if (Status status = self->begin_in(environment, std::move(make)); !status.ok()) return status;
  return self;
}

Status RunningAgent::begin_in(const Environment& environment, node::MakeStack make) {
  if (environment.io_context != nullptr && environment.asio_version != ASIO_VERSION) {
    return Status(Code::kFailedPrecondition,
                  "Asio version mismatch: the program uses " + std::to_string(environment.asio_version) +
                      ", but the library was built with " + std::to_string(ASIO_VERSION));
  }
  if (environment.io_context != nullptr) {
    auto env = env::AsioEnv::create(environment);
    if (!env.ok()) return env.status();
    env_ = *std::move(env);
    return begin_on(*env_, std::move(make));
  }
  node::StackThread::Hooks hooks;
  hooks.begin = [this](env::Env& env, node::Stack& stack) { begin(env, stack, true); };
  hooks.end = [core = core_] { core->detach(); };
  hooks.is_busy = [core = core_] { return core->is_writing(); };
  auto thread = node::StackThread::start(environment, std::move(make), std::move(hooks));
  if (!thread.ok()) return thread.status();
  thread_ = *std::move(thread);
  return {};
}

Result<std::unique_ptr<RunningAgent>> RunningAgent::start_on(env::Env& env, const AgentOptions& options,
                                                             std::shared_ptr<Executor> executor) {
  auto files = std::make_unique<CredentialFiles>(options);
  std::unique_ptr<RunningAgent> self(
      new RunningAgent(std::move(executor), std::make_shared<ObserverQueue>()));
  if (Status status = self->changes_->start(options.observer, &env); !status.ok()) return status;
  node::MakeStack make = stack_maker(options, self->changes_, {.dns_over_udp = false});
  if (Status status = self->begin_on(env, std::move(make)); !status.ok()) return status;
  self->follow(std::move(files));
  return self;
}

Result<std::unique_ptr<RunningAgent>> RunningAgent::start_on(env::Env& env, node::MakeStack make,
                                                             std::shared_ptr<Executor> executor) {
  std::unique_ptr<RunningAgent> self(new RunningAgent(std::move(executor)));
  if (Status status = self->begin_on(env, std::move(make)); !status.ok()) return status;
  return self;
}

Status RunningAgent::begin_on(env::Env& env, node::MakeStack make) {
  auto stack = make(env);
  if (!stack.ok()) return stack.status();
  stack_ = *std::move(stack);
  if (Status status = stack_->start(); !status.ok()) return status;
  begin(env, *stack_, false);
  return {};
}

void RunningAgent::begin(env::Env& env, node::Stack& stack, bool has_own_thread) {
  http_ = stack.http_address();
  dns_ = stack.dns_address();
  node::Parts parts = stack.parts();
  parts.env = &env;
  parts.stack = &stack;
  core_->attach(parts, has_own_thread);
}

void RunningAgent::end(std::unique_ptr<RunningAgent> running) {
  // The child of a fork has none of the agent's threads, and shares its descriptors with the parent.
  if (running->core_->forked()) {
    (void)running.release();
    return;
  }
  if (!running->thread_ || !running->core_->on_loop()) return;
  // The loop cannot wait for itself: somebody else ends it, once this callback is over.
  base::spawn_thread([running = std::move(running)]() mutable { running.reset(); }).detach();
}

Async<std::vector<Metric>> RunningAgent::metrics() const {
  using Metrics = std::vector<Metric>;
  return core_->ask<Metrics>(
      {}, CallKind::kRead, [changes = changes_](const AgentCore::Parts& parts, Completion<Metrics> done) {
        Metrics found;
        parts.metrics->read([&](const metrics::Series& series) { found.push_back(to_metric(series)); });
        if (changes) changes->append_metrics(found);
        std::ranges::stable_sort(found, {}, &Metric::name);
        done(std::move(found));
      });
}

RunningAgent::~RunningAgent() {
  if (thread_) remove_exit_handling(*core_);
  if (stack_) core_->detach();  // a thread's hooks do it there
  thread_.reset();
  stack_.reset();
  if (changes_) changes_->close(Agent::kStopGrace);
}

}  // namespace discovery::api
