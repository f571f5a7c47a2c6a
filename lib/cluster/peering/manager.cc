#include "lib/cluster/peering/manager.h"

#include <utility>

#include "lib/cluster/peering/peer.h"
#include "lib/cluster/peering/requests.h"
#include "lib/cluster/state/peerings.h"

namespace discovery::peering {

Manager::Manager(Context context)
    : context_(std::move(context)), requests_(std::make_unique<Requests>(context_)) {
  update_peers();
}

Manager::~Manager() = default;

void Manager::on_commit(const state::Touched& touched) {
  for (const state::Subject& subject : touched) {
    if (subject.topic == state::Topic::kPeerings) update_peers();
  }
  for (const auto& [id, peer] : peers_) peer->on_commit(touched);
}

void Manager::update_peers() {
  auto previous = std::exchange(peers_, {});
  for (const model::PeeringPtr& record : state::list_peerings(context_.store.snapshot())) {
    std::unique_ptr<Peer>& peer = peers_[record->id] = std::move(previous[record->id]);
    if (!peer) peer = std::make_unique<Peer>(context_, record);
    peer->update(record);
  }
}

Async<model::Outcome> Manager::carry_out(const model::PeeringChange& request) {
  return requests_->carry_out(request);
}

void Manager::accept(const Open& open, const std::shared_ptr<Channel>& channel) {
  using grpc::StatusCode;
  const auto peer = peers_.find(open.peering_id);
  if (peer == peers_.end())
    return channel->close(StatusCode::kInvalidArgument,
                          "unknown peering ID: the peering may have been deleted");
  // Secrets change without a notification.
  const model::PeeringPtr record =
      state::find_peering(context_.store.snapshot(), peer->second->record().name);
  if (!record->active()) {
    if (record->state != model::PeeringState::kTerminated) channel->send(encode_message(Terminated{}));
    return channel->close(StatusCode::kAborted, "the peering has ended");
  }
  if (record->dials() || !(matches_secret(record->secrets.active, open.secret) ||
                           matches_secret(record->secrets.pending, open.secret)))
    return channel->close(StatusCode::kPermissionDenied, "invalid peering stream secret");
  peer->second->accept(open, channel);
}

void Manager::describe(model::Answer& answer) const {
  model::Peerings rows = std::get<model::Peerings>(answer.value());
  for (model::PeeringPtr& row : rows) {
    const auto peer = peers_.find(row->id);
    if (peer == peers_.end()) continue;
    auto described = std::make_shared<model::Peering>(*row);
    peer->second->describe(*described);
    row = std::move(described);
  }
  answer.shared = std::make_shared<const model::SharedAnswer>(std::move(rows));
  answer.shared->supersede();  // streams change without a commit, so it must not be cached
}

std::vector<Manager::Summary> Manager::summaries() const {
  std::vector<Summary> all;
  for (const auto& [id, peer] : peers_) {
    model::Peering record = peer->record();
    peer->describe(record);
    if (record.active())
      all.push_back({record.name, id, peer->healthy(), record.stream.exported_services.size(),
                     record.stream.imported_services.size()});
  }
  return all;
}

}  // namespace discovery::peering
