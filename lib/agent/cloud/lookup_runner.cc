#include "lib/agent/cloud/lookup_runner.h"

#include <utility>

#include "lib/agent/cloud/aws.h"
#include "lib/agent/cloud/kubernetes.h"

namespace discovery::cloud {

std::unique_ptr<Provider> make_provider(Lookup& lookup) {
  return lookup.entry["provider"] == "aws" ? make_aws_provider(lookup) : make_kubernetes_provider(lookup);
}

LookupRunner::LookupRunner(env::Env& env, Entry entry, Variables variables)
    : env_(env), entry_(std::move(entry)), variables_(std::move(variables)), steps_(env) {
  warn(entry_.warnings);
}

void LookupRunner::warn(const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings)
    env_.log().write(Level::kWarn, "agent", one_line(entry_.redacted() + ": " + warning));
}

void LookupRunner::run(Done done) {
  done_ = std::move(done);
  lookup_ = std::make_unique<Lookup>(entry_, variables_, env_);
  provider_ = make_provider(*lookup_);
  const auto conclude = [this](const Status& outcome) {
    Result<Addresses> result = lookup_->result(outcome);
    provider_.reset();  // freeing a trust store takes milliseconds
    if (!result.ok()) return result.status();
    found_ = *std::move(result);
    return Status();
  };
  steps_.run({.first = [this] { return provider_->start(); },
              .conclude = conclude,
              .done = [this](const Status& outcome) { finish(outcome); },
              .timeout = kLookupTimeout});
}

void LookupRunner::finish(const Status& outcome) {
  warn(lookup_->warnings);
  provider_.reset();
  lookup_.reset();
  Result<Addresses> result = std::exchange(found_, {});
  if (!outcome.ok()) result = prefixed(entry_.redacted(), outcome);
  Done done = std::move(done_);
  done(std::move(result));  // may destroy this
}

}  // namespace discovery::cloud
