#pragma once

#include <chrono>
#include <memory>

#include <discovery/async.h>

#include "lib/agent/cloud/lookup.h"
#include "lib/agent/cloud/step_runner.h"

namespace discovery::cloud {

/// No request of a lookup starts later than this, or lasts beyond it.
inline constexpr Duration kLookupTimeout = std::chrono::minutes(2);

/// The provider that the entry of `lookup` names.
std::unique_ptr<Provider> make_provider(Lookup& lookup);

/// Runs the lookups of one entry: requests on the loop, steps on a worker. Nothing is cached between lookups.
/// Threads: the loop's. Blocks: only the destructor, which cancels the lookup and waits for a running step.
class LookupRunner {
 public:
  using Done = UniqueFunction<void(Result<Addresses>)>;

  LookupRunner(env::Env& env, Entry entry, Variables variables);
  LookupRunner(const LookupRunner&) = delete;
  LookupRunner& operator=(const LookupRunner&) = delete;

  /// Calls `done` later with Lookup::result(); errors start with the redacted entry. One lookup at a time.
  void run(Done done);

 private:
  void finish(const Status& outcome);
  void warn(const std::vector<std::string>& warnings);

  env::Env& env_;
  const Entry entry_;
  const Variables variables_;
  Done done_;
  // The worker owns these three while a step runs.
  std::unique_ptr<Lookup> lookup_;
  std::unique_ptr<Provider> provider_;
  Addresses found_;
  StepRunner steps_;  // last, so that it is destroyed first
};

}  // namespace discovery::cloud
