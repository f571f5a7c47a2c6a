#include "lib/cluster/server/requests/leader_route.h"

#include <algorithm>

#include "lib/foundation/base/and_then.h"

namespace discovery::server {
namespace {

/// After which somebody is asked again who is said to lead, and has refused.
constexpr Duration kPause = std::chrono::milliseconds(50);
/// So long a former leader may still answer what he was asked. His machine may be gone without a word.
constexpr Duration kFarewell = std::chrono::seconds(1);

}  // namespace

LeaderRoute::LeaderRoute(env::Env& env, model::Backend& self, Dial dial, Duration hold_timeout)
    : env_(env),
      self_(self),
      dial_(std::move(dial)),
      hold_timeout_(hold_timeout),
      timer_(env.make_timer()),
      farewell_(env.make_timer()) {}

LeaderRoute::~LeaderRoute() {
  lifetime_.end();
  leader_ = nullptr;
  former_.clear();
  remote_.reset();
  for (Held& each : std::exchange(held_, {})) each.go(true);
}

void LeaderRoute::lead_to(bool here, const std::string& address) {
  if (!dial_) return;
  if (const std::string other = here ? std::string() : address; other != address_) {
    address_ = other;
    ++reign_;
    if (remote_) {
      if (former_.empty()) farewell_->start(kFarewell, [this] { std::exchange(former_, {}).clear(); });
      former_.push_back(std::move(remote_));
    }
    if (!address_.empty()) remote_ = dial_(address_);
  }
  model::Backend* const leader = here ? &self_ : remote_.get();
  if (std::exchange(leader_, leader) != leader && leader != nullptr) go_on(true);
}

Async<model::Answer> LeaderRoute::query(model::Query query, model::Read read, std::optional<Duration> hold) {
  const Duration until = env_.clock().monotonic() + read.wait;
  const bool blocks = read.min_index > 0;
  std::stop_token stop = read.call.stop;
  return ask<model::Answer>(
      [this, until, query = std::move(query), read = std::move(read)](model::Backend& leader) {
        model::Read sent = read;
        if (sent.wait > Duration::zero()) sent.wait = std::max(until - env_.clock().monotonic(), Duration(1));
        // A blocking query waits for its index anyway, and could not be shared if it were consistent.
        if (sent.min_index > 0 || &leader == &self_ || confirmed_reign_ == reign_)
          return leader.query(query, std::move(sent));
        sent.consistency = Consistency::kConsistent;
        return base::and_then<model::Answer>(
            leader.query(query, std::move(sent)),
            [this, reign = reign_, life = lifetime_.token()](model::Answer answer) {
              if (!life.expired() && reign == reign_) confirmed_reign_ = reign;
              return answer;
            });
      },
      std::move(stop), hold, blocks);
}

Status LeaderRoute::no_leader() const {
  if (obstacle_.empty()) return model::no_leader();
  return {Code::kUnavailable, model::no_leader().message() + ": " + std::string(obstacle_)};
}

void LeaderRoute::hold(Duration due, bool refused, UniqueFunction<void(bool in_vain)> go) {
  if (held_.size() >= kMostWaiting) return go(true);
  const Duration pause = kPause + env_.random().below(kPause);
  held_.push_back({due, refused ? env_.clock().monotonic() + pause : due, std::move(go)});
  arm(std::min(due, held_.back().again));
}

void LeaderRoute::arm(Duration next) {
  if (next >= armed_) return;
  armed_ = next;
  timer_->start(std::max(next - env_.clock().monotonic(), Duration::zero()), [this] {
    armed_ = Duration::max();
    go_on(false);
  });
}

/// Lets those go on whose time has come, or all.
void LeaderRoute::go_on(bool all) {
  const Duration now = env_.clock().monotonic();
  const auto stays = [&](const Held& each) { return !all && each.due > now && each.again > now; };
  const auto first = std::stable_partition(held_.begin(), held_.end(), stays);
  std::vector<Held> going(std::make_move_iterator(first), std::make_move_iterator(held_.end()));
  held_.erase(first, held_.end());
  for (const Held& each : held_) arm(std::min(each.due, each.again));
  for (Held& each : going) each.go(each.due <= now);
}

}  // namespace discovery::server
