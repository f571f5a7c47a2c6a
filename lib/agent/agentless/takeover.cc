#include "lib/agent/agentless/takeover.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "lib/agent/agentless/voters.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/env/log_tap.h"

namespace discovery::agentless {
namespace {

constexpr Duration kTakeoverPoll = std::chrono::milliseconds(500);
/// The candidates ask in turn. The first waits too, because it may have handed over in order to stop.
constexpr Duration kTakeoverTurn = std::chrono::seconds(1);
/// A server that cannot keep leadership must not keep the cluster in elections.
constexpr base::Backoff kTakeoverBackoff{std::chrono::seconds(5), std::chrono::seconds(30)};

}  // namespace

Takeover::Takeover(env::Env& env, server::Server& server, std::string name, std::function<bool()> has_plan)
    : env_(env),
      server_(server),
      name_(std::move(name)),
      has_plan_(std::move(has_plan)),
      timer_(env.make_timer()) {
  poll_later();
}

void Takeover::poll_later() {
  timer_->start(kTakeoverPoll, [this] { poll(); });
}

void Takeover::poll() {
  poll_later();
  if (server_.leader() != nullptr || has_plan_()) return needed_since_.reset();
  std::vector<Voter> voters = list_voters(server_);
  if (!leader_lacks_setting(voters)) return needed_since_.reset();
  const Duration now = env_.clock().monotonic();
  if (!needed_since_) needed_since_ = now;

  std::erase_if(voters,
                [](const Voter& voter) { return !voter.is_healthy || !voter.has_setting.value_or(false); });
  const auto self = std::ranges::find(voters, name_, &Voter::name);
  if (self == voters.end() || !server_.voting_status().ok()) return;
  if (now >= std::max(retry_at_, *needed_since_ + kTakeoverTurn * (self - voters.begin() + 1))) request(now);
}

void Takeover::request(Duration now) {
  if (now - retry_at_ > kTakeoverBackoff.max) retries_ = 0;
  retry_at_ = now + kTakeoverBackoff.delay(retries_++);
  env::log_event(env_.log(), Level::kWarn, "agent.agentless",
                 "Requesting leadership, because the leader lacks agentless.enabled", {});
  server_.neighbours()->request_leadership(lifetime_.guard([this](const Status& status) {
    if (status.ok()) return;
    env::log_event(env_.log(), Level::kWarn, "agent.agentless", "Failed to take over leadership",
                   {{"error", status.message()}});
  }));
}

}  // namespace discovery::agentless
