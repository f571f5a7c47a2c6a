#pragma once

#include <memory>
#include <optional>

#include <discovery/async.h>

#include "lib/agent/cloud/lookup.h"

namespace discovery::cloud {

/// Drives a chain of steps: requests and programs run on the loop, the steps between them on a worker.
/// Threads: the loop's. Blocks: only the destructor, which cancels the job and waits for a running step.
class StepRunner {
 public:
  struct Job {
    UniqueFunction<Step()> first;
    /// Runs on the worker after the last step, and turns its status into the outcome. A job that times out
    /// between requests or gets no worker ends without it.
    UniqueFunction<Status(const Status&)> conclude;
    /// Runs on the loop, never inside run(). It may start the next job or destroy the runner.
    UniqueFunction<void(const Status&)> done;
    std::optional<Duration> timeout{};  ///< no request starts later than this, or lasts beyond it
  };

  explicit StepRunner(env::Env& env);
  StepRunner(const StepRunner&) = delete;
  StepRunner& operator=(const StepRunner&) = delete;

  /// One job at a time.
  void run(Job job);

 private:
  void advance(UniqueFunction<Step()> step);
  void schedule();
  void send();
  void run_program();
  void finish(Status outcome);

  env::Env& env_;
  health::Dialer dialer_;
  Duration started_{};
  // The worker owns these two while a step runs.
  Job job_;
  Step step_{Status()};
  std::unique_ptr<health::WebRequest> request_;
  std::unique_ptr<env::Process> process_;
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Workers> workers_;  // last, so that it is destroyed first
};

}  // namespace discovery::cloud
