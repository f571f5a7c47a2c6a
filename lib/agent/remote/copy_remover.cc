#include "lib/agent/remote/copy_remover.h"

#include <algorithm>
#include <utility>

#include "lib/agent/remote/agent_requests.h"
#include "lib/agent/remote/ownership.h"
#include "lib/foundation/base/retry.h"

namespace discovery::remote {

CopyRemover::CopyRemover(Link& link, std::string process, Services services)
    : link_(link),
      process_(std::move(process)),
      services_(std::move(services)),
      ledger_(link.connections().has_alternatives(), std::bind_front(&CopyRemover::track, this)),
      dialer_(link.env()) {}

void CopyRemover::track(const AgentAddress& agent) {
  if (!timer_) {
    timer_ = link_.env().make_timer();
    sweep_later();
  }
  const auto [entry, is_new] = holders_.try_emplace(agent);
  if (is_new || agent == in_use()) entry->second.used_at = now();
}

bool CopyRemover::is_leftover(const AgentAddress& agent, const std::string& id) const {
  const CopyLedger::Copy& copy = ledger_.at(agent).at(id);
  if (copy.check_at) return now() >= *copy.check_at;
  const Intent intent = services_.intent(id);
  if (intent == Intent::kGone) return true;
  if (intent == Intent::kMoving || agent == in_use() || ledger_.is_shared(agent, in_use(), id)) return false;
  if (intent == Intent::kDisplaced) return !copy.is_current;
  return intent == Intent::kWithdrawing || (link_.up() && ledger_.find(in_use(), id) != nullptr);
}

void CopyRemover::remove_everywhere(const std::string& id) {
  for (auto& [agent, holder] : holders_) {
    if (holder.is_unreachable || !ledger_.at(agent).contains(id) || !is_leftover(agent, id)) continue;
    holder.needs_another_pass = true;
    holder.paused_until = {};
    sweep(agent);
  }
}

void CopyRemover::sweep_later() {
  timer_->start(kInterval, [this] {
    sweep_later();
    forget_agents();
    for (const auto& [agent, holder] : holders_) sweep(agent);
  });
}

void CopyRemover::forget_agents() {
  std::erase_if(holders_,
                [&](const auto& each) { return ledger_.at(each.first).empty() && !each.second.is_busy(); });
  while (holders_.size() > kMaxAgents) {
    const auto oldest =
        std::ranges::min_element(holders_, {}, [](const auto& each) { return each.second.used_at; });
    allow_exit(oldest->second);
    if (oldest->second.request) oldest->second.request->give_up();
    ledger_.forget(oldest->first);
    holders_.erase(oldest);
  }
}

void CopyRemover::sweep(const AgentAddress& agent) {
  Holder& holder = holders_.at(agent);
  if (agent == in_use() && link_.up()) {
    holder.used_at = std::max(holder.used_at, link_.heard_at());
    holder.replaced_by.clear();
    holder.is_unreachable = false;
  }
  if (holder.is_busy() || now() < holder.paused_until) return;
  holder.connections.reset();  // the certificates may have changed
  if (std::ranges::none_of(ledger_.at(agent),
                           [&](const auto& each) { return is_leftover(agent, each.first); }))
    return;
  const ServerUrl& url = link_.connections().url(agent);
  if (!url.has_name() || now() - holder.used_at < kAddressGrace) return remove_next(agent, {});
  delay_exit(holder);
  holder.lookup = dialer_.find(url.host, link_.options().limits.connect_timeout,
                               std::bind_front(&CopyRemover::on_addresses, this, agent));
}

void CopyRemover::on_addresses(const AgentAddress& agent,
                               const Result<health::Dialer::Addresses>& addresses) {
  Holder& holder = holders_.at(agent);
  const auto finished = std::move(holder.lookup);
  if (!addresses.ok()) return allow_exit(holder);
  if (std::ranges::find(*addresses, agent.address) != addresses->end()) {
    holder.replaced_by.clear();
    return remove_next(agent, {});
  }
  allow_exit(holder);
  holder.paused_until = now() + kSlowInterval;
  if (holder.replaced_by.empty()) warn(agent, "the name no longer has this address");
  const bool is_news = std::exchange(holder.replaced_by, *addresses) != *addresses;
  // The agent of a previous URL may have a new address. A read shows whether the copies are there.
  const bool has_one = std::ranges::count(*addresses, addresses->front()) == std::ssize(*addresses);
  if (is_news && has_one && agent.url != in_use().url)
    ledger_.note_new_address(agent, {agent.url, addresses->front()});
}

void CopyRemover::remove_next(const AgentAddress& agent, const std::string& after) {
  Holder& holder = holders_.at(agent);
  if (after.empty()) holder.needs_another_pass = false;
  const CopyLedger::Copies& copies = ledger_.at(agent);
  const auto copy = std::find_if(copies.upper_bound(after), copies.end(),
                                 [&](const auto& entry) { return is_leftover(agent, entry.first); });
  if (copy == copies.end()) return holder.needs_another_pass ? remove_next(agent, {}) : allow_exit(holder);
  send(agent, copy->second.token, owner_request(copy->first),
       std::bind_front(&CopyRemover::on_read, this, agent, copy->first));
}

void CopyRemover::on_read(const AgentAddress& agent, const std::string& id, const Ending& ending) {
  const CopyLedger::Copy* const copy = ledger_.find(agent, id);
  if (copy == nullptr) return remove_next(agent, id);
  const Result<ObservedService> seen = read_owner(ending, id, {.process = process_});
  if (!seen.ok()) return on_failed(agent, id, seen.status());
  const bool is_own = ledger_.recognize(agent, id, *seen);
  if (is_own) ledger_.note_checked(agent, id);
  if (!is_leftover(agent, id)) return remove_next(agent, id);
  const Intent intent = services_.intent(id);
  if (!is_own) {
    ledger_.note_absent(agent, id, *seen);
  } else if (intent == Intent::kDisplaced && !services_.is_outdated(agent, id, *seen)) {
    ledger_.note_current(agent, id);
  } else if (intent == Intent::kAtAgentInUse && !ledger_.was_read(in_use(), id)) {
    services_.verify(id);  // the next pass knows whether the registration is shared
  } else {
    Request removal = deregister_request(true, id);
    removal.must_not_arrive_late = true;  // the service may move back
    return send(agent, copy->token, std::move(removal),
                std::bind_front(&CopyRemover::on_removed, this, agent, id));
  }
  remove_next(agent, id);
}

void CopyRemover::on_removed(const AgentAddress& agent, const std::string& id, const Ending& ending) {
  const Status status = change_result(ending);
  // Both addresses may lead to one agent after all, so the removed copy may have been the only one.
  if (status.ok() || status.code() == Code::kUnknownOutcome) services_.verify(id);
  if (!status.ok() && status.code() != Code::kNotFound) return on_failed(agent, id, status);
  ledger_.note_removed(agent, id);
  remove_next(agent, id);
}

void CopyRemover::on_failed(const AgentAddress& agent, const std::string& id, const Status& failure) {
  Holder& holder = holders_.at(agent);
  if (holder.is_unreachable) return allow_exit(holder);
  const CopyLedger::Copy* const copy = ledger_.find(agent, id);
  if (base::is_rejection(failure) && copy != nullptr && copy->check_at) {
    ledger_.note_checked(agent, id);  // nothing is to be removed yet
  } else if (base::is_rejection(failure)) {
    holder.paused_until = now() + kSlowInterval;
    if (!std::exchange(holder.has_refused, true)) warn(agent, failure.message());
  }
  remove_next(agent, id);
}

void CopyRemover::send(const AgentAddress& agent, const std::string& token, Request request,
                       Connections::Done done) {
  Holder& holder = holders_.at(agent);
  request.timeout = link_.options().limits.pulse_timeout;
  const std::string& sent_token = token.empty() ? link_.options().token : token;
  if (!sent_token.empty()) request.message.headers.add("X-Consul-Token", sent_token);
  if (!holder.connections) holder.connections = link_.connections().to(agent);
  delay_exit(holder);
  holder.request = holder.connections->send(std::move(request),
                                            [&holder, done = std::move(done)](Ending&& ending) mutable {
                                              holder.request.reset();
                                              holder.is_unreachable = !ending.response.ok();
                                              done(std::move(ending));
                                            });
}

void CopyRemover::delay_exit(Holder& holder) {
  if (holder.is_unreachable) return;
  if (!holder.exit_timer) {
    holder.exit_timer = link_.env().make_timer();
    link_.begin_change();
  }
  holder.exit_timer->start(kExitTimeout, [this, &holder] { allow_exit(holder); });
}

void CopyRemover::allow_exit(Holder& holder) {
  if (const auto timer = std::move(holder.exit_timer)) link_.end_change();
}

void CopyRemover::warn(const AgentAddress& agent, const std::string& problem) const {
  link_.env().log().write(Level::kWarn, "remote",
                          "cannot remove services from the previous agent at " + agent.address + " (" +
                              link_.connections().url(agent).text + "), retrying: " + problem);
}

}  // namespace discovery::remote
