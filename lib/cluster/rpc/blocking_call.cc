#include "lib/cluster/rpc/blocking_call.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "lib/model/staleness.h"

namespace discovery::rpc {
namespace {

/// Long enough for a healthy follower to reach an index that another server has shown.
constexpr Duration kRetriedWait = std::chrono::seconds(1);

/// At a restore, Consul ends a query with the rows of the replaced state. Their index is the caller's, except
/// for results whose index Consul lets rise without ending the query.
bool may_predate_restore(const model::Answer& answer, Index min_index) {
  const model::Value& value = answer.value();
  return answer.meta.index == min_index || model::value_rows(value) == 0 ||
         std::holds_alternative<model::ConfigEntries>(value) ||
         std::holds_alternative<model::DiscoveryChains>(value) ||
         std::holds_alternative<model::IntentionLists>(value);
}

}  // namespace

BlockingCall::BlockingCall(model::Read read, Duration now)
    : read_(std::move(read)), began_(now), attempt_end_(now + read_.wait) {}

void BlockingCall::renew(Index index, Duration now) {
  read_.min_index = index;
  began_ = now;
  attempt_end_ = now + read_.wait;
}

model::Read BlockingCall::retry(Duration now) {
  model::Read read = read_;
  read.wait = std::clamp(read_.wait - (now - began_), Duration(1), kRetriedWait);
  attempt_end_ = now + read.wait;
  return read;
}

std::optional<model::Read> BlockingCall::follow_up(const model::Answer& answer, Duration now) const {
  const Duration passed = now - began_;
  if (passed >= read_.wait || model::is_outdated(answer.meta)) return std::nullopt;
  const bool early = now < attempt_end_;
  const bool waits_on = answer.meta.index == read_.min_index && !read_.compares_rows;
  if (early ? !may_predate_restore(answer, read_.min_index) : !waits_on) return std::nullopt;
  model::Read read = read_;
  if (early) read.min_index = 0;
  read.wait -= passed;
  if (read.call.timeout > Duration::zero())
    read.call.timeout = std::max(read.call.timeout - passed, Duration(1));
  return read;
}

}  // namespace discovery::rpc
