#include "lib/agent/agentless/write_order.h"

#include <algorithm>

#include "lib/foundation/base/strings.h"

namespace discovery::agentless {

model::WriteTicket WriteOrder::issue(Duration now) {
  last_issued_ = std::max(last_issued_ + Duration(1), now - began_);
  return {issuer_, last_issued_};
}

bool WriteOrder::allows(const model::AgentlessChange& change, std::string_view instance, Duration now) const {
  const auto [issuer, issued] = change.ticket.value_or(model::WriteTicket());
  if (issuer != issuer_ || issued < now - began_ - kTicketLifetime || issued > last_issued_) return false;
  const auto marks = latest_.find(base::to_lower(instance));
  if (marks == latest_.end()) return true;
  if (issued < marks->second.definition) return false;
  if (change.verb != model::AgentlessChange::Verb::kUpdateCheck) return true;
  const auto mark = marks->second.heartbeats.find(base::to_lower(change.id));
  return mark == marks->second.heartbeats.end() || issued >= mark->second.issued ||
         change.status == mark->second.status;
}

void WriteOrder::note(const model::AgentlessChange& change, std::string_view instance, Duration now) {
  if (const Duration oldest = now - began_ - kTicketLifetime; pruned_at_ < oldest) {
    pruned_at_ = now - began_;
    for (auto& [id, marks] : latest_)
      std::erase_if(marks.heartbeats, [&](const auto& each) { return each.second.issued < oldest; });
    std::erase_if(latest_, [&](const auto& each) {
      return each.second.definition < oldest && each.second.heartbeats.empty();
    });
  }
  const Duration issued = change.ticket.value_or(model::WriteTicket()).issued;
  Marks& marks = latest_[base::to_lower(instance)];
  if (change.verb != model::AgentlessChange::Verb::kUpdateCheck) {
    marks.definition = issued;
  } else if (Mark& mark = marks.heartbeats[base::to_lower(change.id)]; issued >= mark.issued) {
    mark = {issued, change.status};
  }
}

}  // namespace discovery::agentless
