#include "lib/agent/cloud/joiner.h"

#include <utility>

#include "lib/agent/cloud/lookup_runner.h"

namespace discovery::cloud {

Joiner::Joiner(env::Env& env, std::string pool) : env_(env), pool_(std::move(pool)) {}

Joiner::~Joiner() = default;

Status Joiner::add(const std::string& text) {
  if (!is_provider_entry(text)) {
    addresses_.push_back(text);
    return {};
  }
  const Result<Entry> entry = parse_entry(text);
  if (entry.ok()) runners_.push_back(std::make_unique<LookupRunner>(env_, *entry, Variables::of_process()));
  return entry.status();
}

void Joiner::attempt(Join join, Done done) {
  if (runners_.empty()) return join(addresses_, std::move(done));
  attempt_ = {.join = std::move(join), .done = std::move(done), .pending = runners_.size()};
  for (const auto& runner : runners_)
    runner->run([this](Result<Addresses> found) { on_lookup(std::move(found)); });
  if (addresses_.empty()) return;
  ++attempt_.pending;
  attempt_.join(addresses_,
                lifetime_.guard([this](const Result<std::size_t>& joined) { finish_source(joined); }));
}

void Joiner::on_lookup(Result<Addresses> found) {
  if (!found.ok()) {
    attempt_.lookup_failure = found.status();
    env_.log().write(found.status().code() == Code::kNotFound ? Level::kWarn : Level::kError, "agent",
                     "Cannot discover address cluster=" + pool_ + " error=" + found.status().message());
    return finish_source(found.status());
  }
  std::string line =
      "Discovered servers cluster=" + pool_ + " count=" + std::to_string(found->size()) + " servers=";
  for (const std::string& address : *found) line += address + ",";
  line.pop_back();
  env_.log().write(Level::kInfo, "agent", one_line(std::move(line)));
  join_batch(*std::move(found), 0);
}

void Joiner::join_batch(Addresses remaining, std::size_t joined) {
  Addresses batch;
  while (batch.size() < kBatchSize && !remaining.empty()) {
    remaining[env_.random().below(remaining.size())].swap(remaining.back());
    batch.push_back(std::move(remaining.back()));
    remaining.pop_back();
  }
  auto on_joined = [this, remaining = std::move(remaining),
                    joined](const Result<std::size_t>& result) mutable {
    if (result.ok()) joined += *result;
    // A single answer may be this agent's own.
    if (joined < 2 && !remaining.empty()) return join_batch(std::move(remaining), joined);
    finish_source(joined > 0 ? joined : result);
  };
  attempt_.join(batch, lifetime_.guard(std::move(on_joined)));
}

void Joiner::finish_source(const Result<std::size_t>& joined) {
  if (joined.ok()) {
    attempt_.joined += *joined;
  } else {
    attempt_.errors += (attempt_.errors.empty() ? "" : "; ") + one_line(joined.status().message());
  }
  if (--attempt_.pending > 0) return;
  lookup_failure_ = attempt_.lookup_failure;
  Done done = std::move(attempt_.done);
  attempt_.joined > 0 ? done(attempt_.joined) : done(Status(Code::kUnavailable, attempt_.errors));
}

}  // namespace discovery::cloud
