#include "lib/agent/remote/service_copies.h"

#include <algorithm>
#include <utility>

#include "lib/agent/remote/agent_requests.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::remote {

ServiceCopies::ServiceCopies(Link& link, std::function<Intent(const std::string&)> intent,
                             std::function<void(const std::string&)> verify)
    : link_(link), intent_(std::move(intent)), verify_(std::move(verify)), dialer_(link.env()) {}

void ServiceCopies::note_present(const AgentAddress& agent, const std::string& id, Copy copy) {
  if (!link_.connections().has_alternatives()) return;
  holders_[agent].copies.insert_or_assign(id, std::move(copy));
  if (timer_) return;
  timer_ = link_.env().make_timer();
  sweep_later();
}

void ServiceCopies::note_absent(const AgentAddress& agent, const std::string& id) {
  if (const auto holder = holders_.find(agent); holder != holders_.end()) holder->second.copies.erase(id);
}

void ServiceCopies::remove_everywhere(const std::string& id) {
  for (auto& [agent, holder] : holders_) {
    if (holder.is_unreachable || !holder.copies.contains(id) || !is_leftover(agent, id)) continue;
    holder.needs_another_pass = true;
    sweep(agent);
  }
}

const ServiceCopies::Copy* ServiceCopies::copy_in_use(const std::string& id) const {
  const auto holder = holders_.find(in_use());
  if (holder == holders_.end()) return nullptr;
  const auto copy = holder->second.copies.find(id);
  return copy == holder->second.copies.end() ? nullptr : &copy->second;
}

bool ServiceCopies::is_leftover(const AgentAddress& agent, const std::string& id) const {
  const Intent intent = intent_(id);
  if (agent == in_use()) return intent == Intent::kGone;
  return intent != Intent::kRegistered || (link_.up() && copy_in_use(id) != nullptr);
}

/// Whether it is the registration in use: agentless servers share one, and an agent can have several
/// addresses. Those of different URLs may be in different clusters, where equal node names mean nothing.
bool ServiceCopies::is_shared(const AgentAddress& agent, const std::string& id, const Copy& copy) const {
  const Copy* const used = copy_in_use(id);
  return agent != in_use() && used != nullptr && copy.node && !copy.node->empty() &&
         copy.node == used->node && (agent.url == in_use().url || copy.node == model::kAgentlessNode);
}

void ServiceCopies::sweep_later() {
  timer_->start(kInterval, [this] {
    sweep_later();
    std::erase_if(holders_,
                  [](const auto& each) { return each.second.copies.empty() && !each.second.request; });
    for (const auto& [agent, holder] : holders_) sweep(agent);
  });
}

void ServiceCopies::sweep(const AgentAddress& agent) {
  Holder& holder = holders_.at(agent);
  if (holder.request || holder.lookup) return;
  holder.connections.reset();  // the certificates may have changed
  if (agent == in_use()) {
    holder.tried_since.reset();
    holder.is_unreachable = false;
    return remove_next(agent, {});
  }
  std::erase_if(holder.copies, [&](const auto& each) { return is_shared(agent, each.first, each.second); });
  if (std::ranges::none_of(holder.copies, [&](const auto& each) { return is_leftover(agent, each.first); }))
    return;
  const Duration now = link_.env().clock().monotonic();
  if (!holder.tried_since) holder.tried_since = now;
  const ServerUrl& url = link_.connections().url(agent);
  if (now - *holder.tried_since < kAddressGrace || !url.has_name() || agent.address.empty())
    return remove_next(agent, {});
  holder.lookup = dialer_.find(url.host, link_.options().limits.connect_timeout,
                               std::bind_front(&ServiceCopies::on_addresses, this, agent));
}

void ServiceCopies::on_addresses(const AgentAddress& agent,
                                 const Result<health::Dialer::Addresses>& addresses) {
  Holder& holder = holders_.at(agent);
  const auto finished = std::move(holder.lookup);
  if (!addresses.ok() || agent == in_use()) return;
  if (std::ranges::find(*addresses, agent.address) != addresses->end()) return remove_next(agent, {});
  if (agent.url != in_use().url) {
    holders_[{.url = agent.url}].copies.merge(holder.copies);  // the agent may have a new address
  } else {
    link_.env().log().write(Level::kWarn, "remote",
                            "giving up on removing " + std::to_string(holder.copies.size()) +
                                " service(s) from " + agent.address + ", which is no longer an address of " +
                                base::go_quote(link_.connections().url(agent).host));
  }
  holder.copies.clear();
}

void ServiceCopies::remove_next(const AgentAddress& agent, const std::string& after) {
  Holder& holder = holders_.at(agent);
  if (after.empty()) holder.needs_another_pass = false;
  const auto copy = std::find_if(holder.copies.upper_bound(after), holder.copies.end(),
                                 [&](const auto& entry) { return is_leftover(agent, entry.first); });
  const bool goes_on = after.empty() || !holder.is_unreachable;
  if (goes_on && copy != holder.copies.end()) {
    return send(agent, copy->second.token, owner_request(copy->first),
                std::bind_front(&ServiceCopies::on_read, this, agent, copy->first));
  }
  if (goes_on && holder.needs_another_pass) return remove_next(agent, {});
  if (std::exchange(holder.is_awaited, false)) link_.end_change();
}

void ServiceCopies::on_read(const AgentAddress& agent, const std::string& id, const Ending& ending) {
  auto& copies = holders_.at(agent).copies;
  const auto copy = copies.find(id);
  if (copy == copies.end() || !is_leftover(agent, id)) return remove_next(agent, id);
  const Result<ObservedService> seen = read_owner(ending, id, copy->second.claim);
  if (!seen.ok()) return remove_next(agent, id);
  copy->second.node = seen->node;
  if (seen->owner != Owner::kSelf || is_shared(agent, id, copy->second)) {
    copies.erase(copy);
  } else if (intent_(id) == Intent::kRegistered && !copy_in_use(id)->node) {
    verify_(id);  // the next pass knows whether the agent in use has the service, and on which node
  } else {
    return send(agent, copy->second.token, deregister_request(true, id),
                std::bind_front(&ServiceCopies::on_removed, this, agent, id));
  }
  remove_next(agent, id);
}

void ServiceCopies::on_removed(const AgentAddress& agent, const std::string& id, const Ending& ending) {
  const Status status = change_result(ending);
  if (status.ok() || status.code() == Code::kNotFound) note_absent(agent, id);
  // Both addresses may lead to one agent, so the removed copy may have been the only one.
  if (status.ok() || status.code() == Code::kUnknownOutcome) verify_(id);
  remove_next(agent, id);
}

void ServiceCopies::send(const AgentAddress& agent, const std::string& token, Request request,
                         Connections::Done done) {
  Holder& holder = holders_.at(agent);
  request.timeout = link_.options().limits.pulse_timeout;
  const std::string& sent_token = token.empty() ? link_.options().token : token;
  if (!sent_token.empty()) request.message.headers.add("X-Consul-Token", sent_token);
  if (!holder.connections) holder.connections = link_.connections().to(agent);
  if (!holder.is_unreachable && !std::exchange(holder.is_awaited, true)) link_.begin_change();
  holder.request = holder.connections->send(std::move(request),
                                            [&holder, done = std::move(done)](Ending&& ending) mutable {
                                              holder.request.reset();
                                              holder.is_unreachable = !ending.response.ok();
                                              done(std::move(ending));
                                            });
}

}  // namespace discovery::remote
