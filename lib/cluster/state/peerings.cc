#include "lib/cluster/state/peerings.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::state {
namespace {

using model::Peering;
using model::PeeringPtr;
using model::PeeringSecrets;
using model::PeeringState;
using model::SecretStep;

PeeringPtr peering_by_name(const Transaction& tx, std::string_view name) {
  const auto* leaf = tx.table<PeeringTable>().find(lower(name));
  return leaf == nullptr ? nullptr : leaf->value();
}

/// There are few, so they are looked through.
template <class Matches>
PeeringPtr find_if(const Transaction& tx, Matches&& matches) {
  PeeringPtr found;
  tx.table<PeeringTable>().scan("", [&](const PeeringTable::Leaf& leaf) {
    if (matches(*leaf.value())) found = leaf.value();
    return !found;
  });
  return found;
}

PeeringPtr peering_by_id(const Transaction& tx, std::string_view id) {
  return find_if(tx, [&](const Peering& peering) { return peering.id == id; });
}

void store(Transaction& tx, Peering peering) {
  peering.index.modify = tx.index();
  if (peering.index.create == 0) peering.index.create = tx.index();
  const std::string key = lower(peering.name);
  tx.put<PeeringTable>(key, std::make_shared<const Peering>(std::move(peering)));
  tx.bump(kPeeringRow);
  tx.touched().add(Topic::kPeerings);
}

std::string yes_or_no(bool truth) { return truth ? "true" : "false"; }

Status refuse_secret(std::string_view why) {
  return refused("failed to write peering establishment secret: " + std::string(why));
}

/// Secrets are found by themselves, so no two peerings have the same.
bool is_taken(const Transaction& tx, const std::string& secret) {
  return find_if(tx, [&](const Peering& peering) {
           const PeeringSecrets& known = peering.secrets;
           return !peering.dials() &&
                  (known.establishment == secret || known.active == secret || known.pending == secret);
         }) != nullptr;
}

/// Takes a step with the secrets of a peering.
Status take_step(const Transaction& tx, const SecretStep& step, Peering& peering) {
  using Kind = SecretStep::Kind;
  PeeringSecrets& secrets = peering.secrets;
  const std::string& wanted = step.kind == Kind::kGenerateToken ? step.establishment : step.stream;
  if (wanted.empty()) return refuse_secret("invalid secret write request: missing secret ID");
  if (peering.dials()) {
    if (step.kind != Kind::kEstablish)
      return refuse_secret("invalid request type when persisting stream secret for dialing peer");
    secrets = {.establishment = {}, .active = step.stream, .pending = {}};
    return {};
  }
  const bool is_new = step.kind == Kind::kGenerateToken || step.kind == Kind::kExchange;
  if (is_new && is_taken(tx, wanted))
    return refuse_secret("peering secret is already in use, retry the operation");
  switch (step.kind) {
    case Kind::kGenerateToken:
      secrets.establishment = step.establishment;
      return {};
    case Kind::kExchange:
      if (secrets == PeeringSecrets())
        return refuse_secret("cannot exchange peering secret: no known secrets for peering");
      if (secrets.establishment.empty())
        return refuse_secret("invalid establishment secret: peering was already established");
      if (secrets.establishment != step.establishment) return refuse_secret("invalid establishment secret");
      secrets.establishment.clear();
      secrets.pending = step.stream;
      return {};
    case Kind::kPromotePending:
      if (secrets == PeeringSecrets())
        return refuse_secret("cannot promote pending secret: no known secrets for peering");
      if (secrets.pending != step.stream) return refuse_secret("invalid pending stream secret");
      secrets.active = std::exchange(secrets.pending, {});
      return {};
    case Kind::kEstablish:
      break;
  }
  return refuse_secret("an accepting peer should not have called Establish RPC");
}

/// Whether a peering that is there may become `next`. False: it stays as it is, which is fine.
Result<bool> check_successor(const Peering& before, const Peering& next) {
  if (next.dials() != before.dials())
    return refused("Cannot switch peering dialing mode from " + yes_or_no(before.dials()) + " to " +
                   yes_or_no(next.dials()));
  if (next.id != before.id)
    return refused("A peering already exists with the name " + base::go_quote(next.name) +
                   " and a different ID " + base::go_quote(before.id));
  const bool ends = next.state == PeeringState::kTerminated;
  if (before.state == PeeringState::kDeleting && (ends || next.state == PeeringState::kDeleting))
    return false;
  if (before.state == PeeringState::kTerminated && ends) return false;
  if (before.state == PeeringState::kDeleting)
    return refused("cannot write to peering that is marked for deletion");
  return true;
}

Status write_peering(Transaction& tx, const model::PeeringChange& change) {
  Peering next = change.peering;
  if (next.id.empty()) return refused("Missing Peering ID");
  if (next.name.empty()) return refused("Missing Peering Name");
  if (next.state == PeeringState::kDeleting && next.deleted_at.empty())
    return refused("Missing deletion time for peering in deleting state");
  if (next.state != PeeringState::kDeleting && !next.deleted_at.empty())
    return refused("Unexpected state for peering with deletion time: " +
                   std::string(model::to_string(next.state)));
  if (const PeeringPtr before = peering_by_name(tx, next.name)) {
    const Result<bool> changes = check_successor(*before, next);
    if (!changes.ok()) return changes.status();
    if (!*changes) return {};
    if (next.state == PeeringState::kUndefined) next.state = before->state;
    if (next.remote.empty()) next.remote = before->remote;
    next.index.create = before->index.create;
    next.secrets = before->secrets;
    next.bundle = before->bundle;
  } else {
    if (const PeeringPtr other = peering_by_id(tx, next.id))
      return refused("A peering already exists with the ID " + base::go_quote(next.id) +
                     " and a different name " + base::go_quote(other->name));
    if (!next.active()) return refused("cannot create a new peering marked for deletion");
    if (next.state == PeeringState::kUndefined) next.state = PeeringState::kPending;
    next.index = {};
    next.secrets = {};
    next.bundle.reset();
  }
  if (!next.active()) next.secrets = {};
  if (change.secret) {
    if (change.secret->peering_id != next.id)
      return refuse_secret("unknown peering " + base::go_quote(change.secret->peering_id) + " for secret");
    if (Status status = take_step(tx, *change.secret, next); !status.ok()) return status;
  }
  store(tx, std::move(next));
  return {};
}

Status delete_peering(Transaction& tx, const std::string& name) {
  const PeeringPtr peering = peering_by_name(tx, name);
  if (!peering) return {};
  if (peering->active()) return refused("cannot delete a peering without first marking for deletion");
  tx.erase<PeeringTable>(lower(name));
  tx.bump(kPeeringRow);
  tx.touched().add(Topic::kPeerings);
  return {};
}

Status write_bundle(Transaction& tx, model::TrustBundle bundle) {
  if (bundle.peer.empty()) return refused("missing peer name");
  const PeeringPtr before = peering_by_name(tx, bundle.peer);
  if (!before)
    return refused("cannot write peering trust bundle for unknown peering " + std::string(bundle.peer));
  if (before->state == PeeringState::kDeleting)
    return refused("cannot write to peering that is marked for deletion");
  Peering next = *before;
  next.peer_ca_pems = bundle.root_pems;
  for (std::string& pem : next.peer_ca_pems) {
    if (!pem.ends_with('\n')) pem += '\n';
  }
  // Proxies give a contested trust domain to the oldest bundle, so a bundle that changes it counts as new.
  const bool same_domain = before->bundle && before->bundle->trust_domain == bundle.trust_domain;
  bundle.index = {same_domain ? before->bundle->index.create : tx.index(), tx.index()};
  next.bundle = std::move(bundle);
  store(tx, std::move(next));
  return {};
}

}  // namespace

Status change_peering(Transaction& tx, const model::PeeringChange& change) {
  using model::PeeringVerb;
  switch (change.verb) {
    case PeeringVerb::kWrite:
      return write_peering(tx, change);
    case PeeringVerb::kDelete:
      return delete_peering(tx, change.peering.name);
    case PeeringVerb::kTerminate:
      if (const PeeringPtr before = peering_by_id(tx, change.peering.id)) {
        Peering next = *before;
        next.state = PeeringState::kTerminated;
        store(tx, std::move(next));
      }
      return {};
    case PeeringVerb::kWriteBundle:
      return write_bundle(tx, change.peering.bundle.value_or(model::TrustBundle()));
    case PeeringVerb::kDeleteBundle:
      if (const PeeringPtr before = peering_by_name(tx, change.peering.name); before && before->bundle) {
        Peering next = *before;
        next.bundle.reset();
        put_back(tx, std::move(next));  // it is a record of its own: the peering is as it was
        tx.bump(kPeeringRow);
        tx.touched().add(Topic::kPeerings);
      }
      return {};
    case PeeringVerb::kGenerateToken:
    case PeeringVerb::kEstablish:
    case PeeringVerb::kMarkDeleted:
    case PeeringVerb::kExchangeSecret:
      return refused("a peering request is not a log entry");
    case PeeringVerb::kWriteSecret:
      break;
  }
  const SecretStep step = change.secret.value_or(SecretStep());
  const PeeringPtr before = peering_by_id(tx, step.peering_id);
  if (!before) return refuse_secret("unknown peering " + base::go_quote(step.peering_id) + " for secret");
  Peering next = *before;
  if (Status status = take_step(tx, step, next); !status.ok()) return status;
  put_back(tx, std::move(next));  // likewise
  return {};
}

PeeringPtr find_peering(const Snapshot& snapshot, std::string_view name) {
  const auto* leaf = snapshot.table<PeeringTable>().find(lower(name));
  return leaf == nullptr ? nullptr : leaf->value();
}

model::Peerings list_peerings(const Snapshot& snapshot) {
  model::Peerings peerings;
  snapshot.table<PeeringTable>().scan(
      "", [&](const PeeringTable::Leaf& leaf) { peerings.push_back(leaf.value()); });
  return peerings;
}

void put_back(Transaction& tx, Peering peering) {
  const std::string key = lower(peering.name);
  tx.put<PeeringTable>(key, std::make_shared<const Peering>(std::move(peering)));
}

void put_back(Transaction& tx, model::TrustBundle bundle) {
  const PeeringPtr before = peering_by_name(tx, bundle.peer);
  if (!before) return;
  Peering next = *before;
  next.bundle = std::move(bundle);
  put_back(tx, std::move(next));
}

void put_back(Transaction& tx, model::StoredSecrets secrets) {
  const PeeringPtr before = peering_by_id(tx, secrets.peering_id);
  if (!before) return;
  Peering next = *before;
  if (secrets.establishment) next.secrets.establishment = std::move(secrets.establishment->id);
  if (secrets.stream) {
    next.secrets.active = std::move(secrets.stream->active);
    next.secrets.pending = std::move(secrets.stream->pending);
  }
  put_back(tx, std::move(next));
}

}  // namespace discovery::state
