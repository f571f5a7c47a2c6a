#include "lib/agent/remote/server_monitor.h"

#include <chrono>
#include <utility>

#include "lib/model/catalog/agentless.h"

namespace discovery::remote {
namespace {

/// Short enough to move within a term's default TTL.
constexpr Duration kReadinessInterval = std::chrono::seconds(1);
constexpr Duration kReadinessTimeout = std::chrono::seconds(2);

bool is_ready(const Ending& ending) { return ending.response.ok() && ending.response->status == 200; }

}  // namespace

bool is_from_agentless(const Ending& ending) {
  return ending.response.ok() && !ending.response->header(model::kAgentlessHeader).empty();
}

ServerMonitor::ServerMonitor(env::Env& env, Connections& connections, std::size_t urls,
                             std::function<void(std::size_t)> move)
    : env_(env), connections_(connections), urls_(urls), move_(std::move(move)) {}

void ServerMonitor::start() {
  if (timer_ || urls_ < 2) return;
  timer_ = env_.make_timer();
  poll_later();
}

void ServerMonitor::poll_later() {
  timer_->start(kReadinessInterval, [this] {
    candidate_.reset();
    connections_.end_stranded();  // a request that cannot connect also changes the URL
    probe_ = connections_.send(
        probe(Traffic::kProbe, kReadinessTimeout),
        [this, current = connections_.current().url](const Ending& ending) {
          probe_.reset();
          const bool answered = is_ready(ending) || (ending.response.ok() && ending.response->status == 404);
          if (!answered) return seek(current, 1);
          is_from_agentless(ending) ? poll_later() : timer_.reset();
        });
  });
}

void ServerMonitor::seek(std::size_t current, std::size_t distance) {
  if (distance == urls_ || connections_.current().url != current) return poll_later();
  const std::size_t url = (current + distance) % urls_;
  candidate_ = connections_.to({.url = url});
  probe_ = candidate_->send(probe(Traffic::kProbe, kReadinessTimeout), [=, this](const Ending& ending) {
    probe_.reset();
    // In a turn of its own, because it replaces the connections that make this call.
    if (!is_ready(ending) || !is_from_agentless(ending))
      return timer_->start(Duration::zero(), [=, this] { seek(current, distance + 1); });
    poll_later();
    if (connections_.current().url == current) move_(url);
  });
}

}  // namespace discovery::remote
