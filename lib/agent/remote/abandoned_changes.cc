#include "lib/agent/remote/abandoned_changes.h"

#include <algorithm>
#include <utility>

namespace discovery::remote {

void AbandonedChanges::keep(const std::string& service, http1::EncodedRequest request,
                            std::unique_ptr<http1::ClientConnection> connection) {
  if (changes_.size() == kMaxChanges) discard(changes_.front().service);
  changes_.push_back({service, std::move(request), std::move(connection), env_.make_timer()});
  changes_.back().expiry->start(kMaxAge, [this, service] { discard(service); });
}

void AbandonedChanges::discard(const std::string& service) {
  const auto change = std::ranges::find(changes_, service, &Change::service);
  if (change == changes_.end()) return;
  if (change->connection->open()) change->connection->discard_undelivered_on_close();
  changes_.erase(change);
}

}  // namespace discovery::remote
