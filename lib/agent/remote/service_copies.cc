#include "lib/agent/remote/service_copies.h"

#include <algorithm>
#include <utility>

#include "lib/agent/remote/agent_requests.h"
#include "lib/foundation/base/retry.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::remote {

ServiceCopies::ServiceCopies(Link& link, std::string process,
                             std::function<Intent(const std::string&)> intent,
                             std::function<void(const std::string&)> verify)
    : link_(link),
      process_(std::move(process)),
      intent_(std::move(intent)),
      verify_(std::move(verify)),
      dialer_(link.env()) {}

ServiceCopies::Holder& ServiceCopies::track(const AgentAddress& agent) {
  if (!timer_) {
    timer_ = link_.env().make_timer();
    sweep_later();
  }
  const auto [entry, is_new] = holders_.try_emplace(agent);
  if (is_new || agent == in_use()) entry->second.used_at = now();
  return entry->second;
}

ServiceCopies::Copy& ServiceCopies::record(const AgentAddress& agent, const std::string& id,
                                           const Copy& initial, const model::ServiceAddress& endpoint) {
  Copy& copy = track(agent).copies.try_emplace(id, initial).first->second;
  if (std::ranges::count(copy.endpoints, endpoint) == 0) copy.endpoints.push_back(endpoint);
  return copy;
}

void ServiceCopies::note_sent(const AgentAddress& agent, const std::string& id, const std::string& token,
                              const Claim& claim) {
  if (!link_.connections().has_alternatives()) return;
  record(agent, id, {.token = token}, claim.endpoint).may_lack_lease |= claim.notes.empty();
  for_each_copy(id, [](Copy& copy) { copy.is_gone_if_agentless = false; });
}

void ServiceCopies::note_read(const AgentAddress& agent, const std::string& id, const std::string& token,
                              const Claim& claim, const ObservedService& seen) {
  if (!link_.connections().has_alternatives()) return;
  Copy& copy = record(agent, id, {.token = token, .was_found = true}, claim.endpoint);
  copy.node = seen.node;
  copy.may_lack_lease = seen.lease_status.empty() || claim.notes.empty();
}

void ServiceCopies::note_absent(const AgentAddress& agent, const std::string& id, const std::string& node) {
  const Copy* const known = find(agent, id);
  if (node == model::kAgentlessNode || (known != nullptr && known->node == model::kAgentlessNode))
    for_each_copy(id, [](Copy& copy) { copy.is_gone_if_agentless = true; });
  if (known != nullptr) holders_.at(agent).copies.erase(id);
}

void ServiceCopies::set_token(const std::string& id, const std::string& token) {
  for_each_copy(id, [&](Copy& copy) { copy.token = token; });
}

void ServiceCopies::for_each_copy(const std::string& id, const std::function<void(Copy&)>& change) {
  for (auto& [agent, holder] : holders_) {
    if (const auto copy = holder.copies.find(id); copy != holder.copies.end()) change(copy->second);
  }
}

const ServiceCopies::Copy* ServiceCopies::find(const AgentAddress& agent, const std::string& id) const {
  const auto holder = holders_.find(agent);
  if (holder == holders_.end()) return nullptr;
  const auto copy = holder->second.copies.find(id);
  return copy == holder->second.copies.end() ? nullptr : &copy->second;
}

bool ServiceCopies::has_used(const std::string& id, const model::ServiceAddress& endpoint) const {
  return std::ranges::any_of(holders_, [&](const auto& holder) {
    const Copy* const copy = find(holder.first, id);
    return copy != nullptr && std::ranges::count(copy->endpoints, endpoint) > 0;
  });
}

bool ServiceCopies::is_shared(const AgentAddress& first, const AgentAddress& second,
                              const std::string& id) const {
  const Copy* const one = find(first, id);
  const Copy* const other = find(second, id);
  if (one == nullptr || other == nullptr || !one->node || one->node->empty() || one->node != other->node)
    return false;
  // Equal names are not enough, because the agents may be in different clusters.
  return one->was_found || other->was_found || one->node == model::kAgentlessNode;
}

bool ServiceCopies::may_lack_lease(const AgentAddress& agent, const std::string& id) const {
  const Copy* const copy = find(agent, id);
  return copy != nullptr && copy->may_lack_lease;
}

bool ServiceCopies::was_read(const AgentAddress& agent, const std::string& id) const {
  const Copy* const copy = find(agent, id);
  return copy != nullptr && copy->node;
}

bool ServiceCopies::was_found(const AgentAddress& agent, const std::string& id) const {
  const Copy* const copy = find(agent, id);
  return copy != nullptr && copy->was_found;
}

bool ServiceCopies::is_leftover(const AgentAddress& agent, const std::string& id) const {
  const Intent intent = intent_(id);
  if (intent == Intent::kGone) return true;
  if (intent == Intent::kMoving || agent == in_use() || is_shared(agent, in_use(), id)) return false;
  return intent == Intent::kWithdrawing || (link_.up() && find(in_use(), id) != nullptr);
}

void ServiceCopies::remove_everywhere(const std::string& id) {
  for (auto& [agent, holder] : holders_) {
    if (holder.is_unreachable || !holder.copies.contains(id) || !is_leftover(agent, id)) continue;
    holder.needs_another_pass = true;
    holder.paused_until = {};
    sweep(agent);
  }
}

void ServiceCopies::sweep_later() {
  timer_->start(kInterval, [this] {
    sweep_later();
    forget_agents();
    for (const auto& [agent, holder] : holders_) sweep(agent);
  });
}

void ServiceCopies::forget_agents() {
  std::erase_if(holders_,
                [](const auto& each) { return each.second.copies.empty() && !each.second.is_busy(); });
  while (holders_.size() > kMaxAgents) {
    const auto oldest =
        std::ranges::min_element(holders_, {}, [](const auto& each) { return each.second.used_at; });
    allow_exit(oldest->second);
    holders_.erase(oldest);
  }
}

void ServiceCopies::sweep(const AgentAddress& agent) {
  Holder& holder = holders_.at(agent);
  if (agent == in_use() && link_.up()) {
    holder.used_at = std::max(holder.used_at, link_.heard_at());
    holder.replaced_by.clear();
    holder.is_unreachable = false;
  }
  if (holder.is_busy() || now() < holder.paused_until) return;
  holder.connections.reset();  // the certificates may have changed
  if (std::ranges::none_of(holder.copies, [&](const auto& each) { return is_leftover(agent, each.first); }))
    return;
  const ServerUrl& url = link_.connections().url(agent);
  if (!url.has_name() || now() - holder.used_at < kAddressGrace) return remove_next(agent, {});
  delay_exit(holder);
  holder.lookup = dialer_.find(url.host, link_.options().limits.connect_timeout,
                               std::bind_front(&ServiceCopies::on_addresses, this, agent));
}

void ServiceCopies::on_addresses(const AgentAddress& agent,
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
  if (!is_news || !has_one || agent.url == in_use().url) return;
  for (const auto& [id, copy] : holder.copies) {
    const Copy unread{.token = copy.token, .is_gone_if_agentless = copy.is_gone_if_agentless};
    for (const model::ServiceAddress& endpoint : copy.endpoints)
      record({agent.url, addresses->front()}, id, unread, endpoint).may_lack_lease |= copy.may_lack_lease;
  }
}

void ServiceCopies::remove_next(const AgentAddress& agent, const std::string& after) {
  Holder& holder = holders_.at(agent);
  if (after.empty()) holder.needs_another_pass = false;
  const auto copy = std::find_if(holder.copies.upper_bound(after), holder.copies.end(),
                                 [&](const auto& entry) { return is_leftover(agent, entry.first); });
  if (copy == holder.copies.end())
    return holder.needs_another_pass ? remove_next(agent, {}) : allow_exit(holder);
  send(agent, copy->second.token, owner_request(copy->first),
       std::bind_front(&ServiceCopies::on_read, this, agent, copy->first));
}

void ServiceCopies::on_read(const AgentAddress& agent, const std::string& id, const Ending& ending) {
  auto& copies = holders_.at(agent).copies;
  const auto copy = copies.find(id);
  if (copy == copies.end()) return remove_next(agent, id);
  const Result<ObservedService> seen = read_owner(ending, id, {.process = process_});
  if (!seen.ok()) return on_failed(agent, id, seen.status());
  const bool is_gone = seen->node == model::kAgentlessNode && copy->second.is_gone_if_agentless;
  const bool is_own = seen->owner == Owner::kSelf &&
                      (!seen->lease_status.empty() ||
                       (copy->second.may_lack_lease && !is_gone && has_used(id, seen->endpoint)));
  if (is_own) copy->second.node = seen->node;
  if (!is_leftover(agent, id)) return remove_next(agent, id);
  if (!is_own) {
    note_absent(agent, id, seen->node);
  } else if (intent_(id) == Intent::kAtAgentInUse && !was_read(in_use(), id)) {
    verify_(id);  // the next pass knows whether the registration is shared
  } else {
    return send(agent, copy->second.token, deregister_request(true, id),
                std::bind_front(&ServiceCopies::on_removed, this, agent, id));
  }
  remove_next(agent, id);
}

void ServiceCopies::on_removed(const AgentAddress& agent, const std::string& id, const Ending& ending) {
  const Status status = change_result(ending);
  // Both addresses may lead to one agent after all, so the removed copy may have been the only one.
  if (status.ok() || status.code() == Code::kUnknownOutcome) verify_(id);
  if (!status.ok() && status.code() != Code::kNotFound) return on_failed(agent, id, status);
  note_absent(agent, id);
  remove_next(agent, id);
}

void ServiceCopies::on_failed(const AgentAddress& agent, const std::string& id, const Status& failure) {
  Holder& holder = holders_.at(agent);
  if (holder.is_unreachable) return allow_exit(holder);
  if (base::is_rejection(failure)) {
    holder.paused_until = now() + kSlowInterval;
    if (!std::exchange(holder.has_refused, true)) warn(agent, failure.message());
  }
  remove_next(agent, id);
}

void ServiceCopies::send(const AgentAddress& agent, const std::string& token, Request request,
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

void ServiceCopies::delay_exit(Holder& holder) {
  if (holder.is_unreachable) return;
  if (!holder.exit_timer) {
    holder.exit_timer = link_.env().make_timer();
    link_.begin_change();
  }
  holder.exit_timer->start(kExitTimeout, [this, &holder] { allow_exit(holder); });
}

void ServiceCopies::allow_exit(Holder& holder) {
  if (const auto timer = std::move(holder.exit_timer)) link_.end_change();
}

void ServiceCopies::warn(const AgentAddress& agent, const std::string& problem) const {
  link_.env().log().write(Level::kWarn, "remote",
                          "cannot remove services from the previous agent at " + agent.address + " (" +
                              link_.connections().url(agent).text + "), retrying: " + problem);
}

}  // namespace discovery::remote
