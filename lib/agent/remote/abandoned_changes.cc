#include "lib/agent/remote/abandoned_changes.h"

#include <iterator>
#include <utility>

namespace discovery::remote {

void AbandonedChanges::keep(std::string service, AgentAddress agent, http1::EncodedRequest request,
                            std::unique_ptr<http1::ClientConnection> connection) {
  if (changes_.size() == kMaxChanges) discard(changes_.begin());
  connection->shutdown_send();  // an agentless server drops the write of a caller that has left
  const auto change = changes_.insert(
      changes_.end(),
      {std::move(service), std::move(agent), std::move(request), std::move(connection), env_.make_timer()});
  change->expiry->start(kMaxAge, [this, change] { discard(change); });
}

void AbandonedChanges::discard(const std::string& service,
                               const std::function<bool(const AgentAddress&)>& matches) {
  for (auto change = changes_.begin(); change != changes_.end();)
    change = change->service == service && matches(change->agent) ? discard(change) : std::next(change);
}

AbandonedChanges::Position AbandonedChanges::discard(Position change) {
  if (change->connection->open()) change->connection->discard_undelivered_on_close();
  return changes_.erase(change);
}

}  // namespace discovery::remote
