#include "lib/agent/cloud/step_runner.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/go_time.h"

namespace discovery::cloud {

StepRunner::StepRunner(env::Env& env)
    : env_(env), dialer_(env), timer_(env.make_timer()), workers_(env.make_waiting_workers(1)) {}

void StepRunner::run(Job job) {
  job_ = std::move(job);
  started_ = env_.clock().monotonic();
  advance([this] { return job_.first(); });
}

void StepRunner::advance(UniqueFunction<Step()> step) {
  auto work = [this, step = std::move(step)]() mutable {
    step_ = step();
    if (step_.is_last()) step_.status = job_.conclude(step_.status);
  };
  const Status started = workers_->run(std::move(work), [this] { schedule(); });
  if (!started.ok()) timer_->start(Duration::zero(), [this, started] { finish(started); });
}

void StepRunner::schedule() {
  timer_->start(step_.delay + env_.random().below(step_.jitter), [this] {
    if (step_.is_last()) return finish(step_.status);
    step_.next ? send() : run_program();
  });
}

void StepRunner::run_program() {
  process_ = env_.spawn(std::move(step_.program), [this](Result<env::ProcessResult> result) {
    process_.reset();
    advance([this, result = std::move(result)] { return step_.after_program(result); });
  });
}

void StepRunner::send() {
  Request& request = step_.request;
  if (job_.timeout) {
    const Duration left = started_ + *job_.timeout - env_.clock().monotonic();
    if (left <= Duration::zero())
      return finish({Code::kDeadlineExceeded, "the API is slow or throttled: no result within " +
                                                  base::format_go_duration(*job_.timeout)});
    request.target.timeout = std::min(request.target.timeout, left);
  }
  http1::HeaderBlock headers;
  headers.add("User-Agent", "libdiscovery");
  const health::WebWorld world{
      .env = env_, .dialer = dialer_, .tls = request.tls, .proxies = request.proxies};
  request_ = std::make_unique<health::WebRequest>(
      world, request.target, std::move(headers), std::move(request.body), [this](Response response) {
        request_.reset();
        advance([this, response = std::move(response)] { return step_.next(response); });
      });
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the argument may be part of step_
void StepRunner::finish(Status outcome) {
  step_ = Status();
  Job job = std::exchange(job_, {});
  job.done(outcome);  // may destroy this
}

}  // namespace discovery::cloud
