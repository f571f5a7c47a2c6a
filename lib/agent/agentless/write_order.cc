#include "lib/agent/agentless/write_order.h"

#include <algorithm>

#include "lib/foundation/base/strings.h"

namespace discovery::agentless {

model::WriteTicket WriteOrder::issue(Duration now) {
  last_issued_ = std::max(last_issued_ + Duration(1), now - began_);
  return {issuer_, last_issued_};
}

bool WriteOrder::admit(const model::WriteTicket& ticket, const model::AgentlessChange& change,
                       std::string_view instance, Duration now) {
  const Duration oldest = now - began_ - kTicketLifetime;
  if (ticket.issuer != issuer_ || ticket.issued < oldest || ticket.issued > last_issued_) return false;
  if (pruned_at_ < oldest) {
    pruned_at_ = now - began_;
    for (auto& [id, marks] : latest_)
      std::erase_if(marks.heartbeats, [&](const auto& each) { return each.second.issued < oldest; });
    std::erase_if(latest_, [&](const auto& each) { return each.second.any < oldest; });
  }

  Marks& marks = latest_[base::to_lower(instance)];
  if (change.verb == model::AgentlessChange::Verb::kUpdateCheck) {
    if (ticket.issued < marks.definition) return false;
    Mark& mark = marks.heartbeats[base::to_lower(change.id)];
    if (ticket.issued < mark.issued) return change.status == mark.status;
    mark = {ticket.issued, change.status};
  } else {
    if (ticket.issued < marks.any) return false;
    marks.definition = ticket.issued;
  }
  marks.any = std::max(marks.any, ticket.issued);
  return true;
}

}  // namespace discovery::agentless
