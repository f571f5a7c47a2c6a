#include "lib/agent/agentless/roster.h"

#include <algorithm>
#include <utility>

#include "lib/agent/agentless/policy.h"

namespace discovery::agentless {

Roster::Roster(std::string leader, std::uint64_t first_id, Duration now)
    : began_(now),
      next_id_(first_id / 2 + 1),
      advanced_at_(now),
      plan_{.leader = std::move(leader)},
      degraded_at_(now) {}

void Roster::advance(Duration now, std::size_t cluster_size) {
  time_reassignment(now);
  std::erase_if(servers_, [&](const auto& server) { return now - server.second.seen > kGone; });
  std::vector<std::string> names;
  std::size_t punctual = 0;
  for (const auto& [name, server] : servers_) {
    names.push_back(name);
    if (now - server.seen <= kLate) ++punctual;
  }
  if (punctual < cluster_size) degraded_at_ = now;
  // A new leader waits for the others, or all checks would move to the first server and back.
  const bool knows_servers = names.size() >= cluster_size || now - began_ > kGone;
  if (now < suspended_until_ && names.size() > 2) std::erase(names, suspended_);
  const auto probation_end = [&](const std::string& name) { return servers_.at(name).probation_until; };
  while (names.size() > 2) {
    const auto latest = std::ranges::max_element(names, {}, probation_end);
    if (probation_end(*latest) <= now) break;
    names.erase(latest);
  }
  if (knows_servers && names != plan_.servers) {
    plan_.id = next_id_++;
    plan_.servers = std::move(names);
  }
}

void Roster::note_report(const std::string& server, std::uint64_t plan, Duration now) {
  const auto [entry, added] = servers_.try_emplace(server);
  entry->second.seen = now;
  entry->second.followed_plan = plan;
  const bool restarted = std::exchange(entry->second.has_plan, plan != 0) && plan == 0;
  if (!added && !restarted) return;
  if (plan == 0) ++interruptions_;
  if (plan_.id != 0) {
    entry->second.absent_until = now;
    // A new ID makes the servers repeat the confirmations that it has lost.
    if (restarted && std::ranges::binary_search(plan_.servers, server)) plan_.id = next_id_++;
  }
  const auto [heard, is_first] = heard_.try_emplace(server, Duration::min());
  if (!is_first && now < std::exchange(heard->second, now + kProbation))
    entry->second.probation_until = heard->second;
}

bool Roster::all_have(std::uint64_t Reporter::*plan) const {
  return std::ranges::all_of(plan_.servers, [&](const std::string& name) {
    const auto server = servers_.find(name);
    return server != servers_.end() && server->second.*plan == plan_.id;
  });
}

void Roster::time_reassignment(Duration now) {
  // A pause of the leader is no failed reassignment.
  const Duration elapsed = std::min(now - std::exchange(advanced_at_, now), kLate);
  reassigning_for_ = all_have(&Reporter::followed_plan) ? Duration::zero() : reassigning_for_ + elapsed;
  if (reassigning_for_ < kLongestReassignment) return;
  reassigning_for_ = {};
  ++interruptions_;
}

void Roster::note_false_alarm(const std::string& name, Duration now) {
  const auto owner = servers_.find(name);
  if (owner == servers_.end() || now < suspended_until_) return;
  Reporter& server = owner->second;
  if (now >= server.counting_until) {
    server.false_alarms = 0;
    server.counting_until = now + kSuspension;
  }
  if (++server.false_alarms < kMaxFalseAlarms) return;
  suspended_ = owner->first;
  suspended_until_ = now + kSuspension;
}

std::string Roster::request_confirmation(const std::string& key, const model::HealthCheck& check,
                                         const std::set<std::string>& answered) {
  std::vector<std::string> others = plan_.servers;
  std::erase_if(others, [&](const std::string& name) { return answered.contains(name); });
  if (others.empty()) {  // those without a share
    for (const auto& [name, server] : servers_) {
      if (!answered.contains(name)) others.push_back(name);
    }
  }
  const auto witness = servers_.find(std::string(server_for(check, others)));
  if (witness == servers_.end()) return {};
  witness->second.confirm.insert(key);
  return witness->first;
}

CheckPlan Roster::take_plan(const std::string& server) {
  constexpr std::size_t kMaxRequests = 1024;
  CheckPlan plan = plan_;
  Reporter& reporter = servers_.at(server);
  if (plan.id != 0) reporter.has_plan = true;
  std::set<std::string>& requested = reporter.confirm;
  while (!requested.empty() && plan.confirm.size() < kMaxRequests)
    plan.confirm.push_back(std::move(requested.extract(requested.begin()).value()));
  return plan;
}

}  // namespace discovery::agentless
