#include "lib/agent/remote/copy_ledger.h"

#include <algorithm>

namespace discovery::remote {

CopyLedger::CopyLedger(bool is_enabled, OnRecorded on_recorded)
    : is_enabled_(is_enabled), on_recorded_(std::move(on_recorded)) {}

std::pair<CopyLedger::Copy&, bool> CopyLedger::record(const AgentAddress& agent, const std::string& id,
                                                      const std::string& token,
                                                      const model::ServiceAddress& endpoint) {
  const auto [entry, is_new] = agents_[agent].try_emplace(id);
  Copy& copy = entry->second;
  if (is_new) copy.token = token;
  if (std::ranges::count(copy.endpoints, endpoint) == 0) copy.endpoints.push_back(endpoint);
  on_recorded_(agent);
  return {copy, is_new};
}

void CopyLedger::note_sent(const AgentAddress& agent, const std::string& id, const std::string& token,
                           const Claim& claim, std::optional<Duration> check_at) {
  if (!is_enabled_) return;
  const auto [copy, is_new] = record(agent, id, token, claim.endpoint);
  copy.may_lack_lease |= claim.notes.empty();
  if (claim.notes.empty()) copy.gone_from.clear();
  if (is_new || copy.check_at) copy.check_at = check_at;
  if (check_at) return;
  for_each_copy(id, [&](const AgentAddress&, Copy& each) {
    each.check_at.reset();
    if (claim.notes.empty()) each.gone_from.clear();
  });
}

void CopyLedger::note_accepted(const AgentAddress& agent, const std::string& id, const std::string& token,
                               const Claim& claim) {
  for_each_copy(id, [&](const AgentAddress& holder, Copy& copy) {
    copy.token = token;
    copy.is_current = holder == agent;
    if (holder != agent || claim.notes.empty()) return;
    copy.may_lack_lease = false;
    if (copy.site) note_gone_from(*copy.site, id);
  });
}

void CopyLedger::note_read(const AgentAddress& agent, const std::string& id, const std::string& token,
                           const Claim& claim, const ObservedService& seen) {
  if (!is_enabled_) return;
  const auto [copy, is_new] = record(agent, id, token, claim.endpoint);
  copy.was_found |= is_new;
  copy.site = seen.site;
  copy.may_lack_lease = seen.lease_status.empty() || claim.notes.empty();
  if (!copy.may_lack_lease) return note_gone_from(seen.site, id);
  // A release removes the lease without a new registration.
  for_each_copy(id, [&](const AgentAddress&, Copy& each) { each.gone_from.erase(seen.site.datacenter); });
}

bool CopyLedger::recognize(const AgentAddress& agent, const std::string& id, const ObservedService& seen) {
  if (seen.owner != Owner::kSelf || find(agent, id) == nullptr) return false;
  if (seen.lease_status.empty() && !matches_own(agent, id, seen)) return false;
  agents_.at(agent).at(id).site = seen.site;
  return true;
}

void CopyLedger::note_checked(const AgentAddress& agent, const std::string& id) {
  const Copy* const copy = find(agent, id);
  if (copy != nullptr && copy->check_at) agents_.at(agent).at(id).check_at = Duration::max();
}

void CopyLedger::note_current(const AgentAddress& agent, const std::string& id) {
  agents_.at(agent).at(id).is_current = true;
}

void CopyLedger::note_absent(const AgentAddress& agent, const std::string& id, const ObservedService& seen) {
  // It may have been sent to another server of the datacenter, and only a read there can show that.
  const bool may_be_own =
      seen.owner != Owner::kNobody && seen.lease_status.empty() && has_used(id, seen.endpoint);
  if (!may_be_own) note_gone_from(seen.site, id);
  erase(agent, id);
}

void CopyLedger::note_removed(const AgentAddress& agent, const std::string& id) {
  const Copy* const known = find(agent, id);
  if (known != nullptr && known->site) note_gone_from(*known->site, id);
  erase(agent, id);
}

void CopyLedger::erase(const AgentAddress& agent, const std::string& id) {
  const auto found = agents_.find(agent);
  if (found == agents_.end()) return;
  found->second.erase(id);
  if (found->second.empty()) agents_.erase(found);
}

void CopyLedger::note_gone_from(const Site& site, const std::string& id) {
  if (site.is_agentless())
    for_each_copy(id, [&](const AgentAddress&, Copy& copy) { copy.gone_from.insert(site.datacenter); });
}

void CopyLedger::note_new_address(const AgentAddress& from, const AgentAddress& to) {
  for (const auto& [id, original] : at(from)) {
    for (const model::ServiceAddress& endpoint : original.endpoints) {
      const auto [copy, is_new] = record(to, id, original.token, endpoint);
      if (is_new) {
        copy.gone_from = original.gone_from;
        copy.check_at = original.check_at;
      }
      copy.may_lack_lease |= original.may_lack_lease;
      copy.is_current |= original.is_current;
    }
  }
}

const CopyLedger::Copies& CopyLedger::at(const AgentAddress& agent) const {
  static const Copies none;
  const auto found = agents_.find(agent);
  return found == agents_.end() ? none : found->second;
}

const CopyLedger::Copy* CopyLedger::find(const AgentAddress& agent, const std::string& id) const {
  const Copies& copies = at(agent);
  const auto found = copies.find(id);
  return found == copies.end() ? nullptr : &found->second;
}

bool CopyLedger::was_read(const AgentAddress& agent, const std::string& id) const {
  const Copy* const copy = find(agent, id);
  return copy != nullptr && copy->site;
}

bool CopyLedger::has_used(const std::string& id, const model::ServiceAddress& endpoint) const {
  return any_copy(id, [&](const AgentAddress&, const Copy& copy) {
    return std::ranges::count(copy.endpoints, endpoint) > 0;
  });
}

bool CopyLedger::matches_own(const AgentAddress& agent, const std::string& id,
                             const ObservedService& seen) const {
  return has_used(id, seen.endpoint) && any_copy(id, [&](const AgentAddress& holder, const Copy& copy) {
           const bool is_there = holder == agent || (seen.site.is_agentless() && copy.site == seen.site);
           return is_there && copy.may_lack_lease && !copy.gone_from.contains(seen.site.datacenter);
         });
}

bool CopyLedger::is_shared(const AgentAddress& first, const AgentAddress& second,
                           const std::string& id) const {
  const Copy* const one = find(first, id);
  const Copy* const other = find(second, id);
  if (one == nullptr || other == nullptr || !one->site || one->site != other->site) return false;
  // Equal node names are not enough, because the agents may be in different clusters.
  return one->site->is_agentless() || (!one->site->node.empty() && (one->was_found || other->was_found));
}

void CopyLedger::for_each_copy(const std::string& id,
                               const std::function<void(const AgentAddress&, Copy&)>& change) {
  for (auto& [agent, copies] : agents_) {
    if (const auto found = copies.find(id); found != copies.end()) change(agent, found->second);
  }
}

bool CopyLedger::any_copy(const std::string& id,
                          const std::function<bool(const AgentAddress&, const Copy&)>& test) const {
  return std::ranges::any_of(agents_, [&](const auto& each) {
    const auto found = each.second.find(id);
    return found != each.second.end() && test(each.first, found->second);
  });
}

}  // namespace discovery::remote
