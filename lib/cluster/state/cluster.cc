#include "lib/cluster/state/cluster.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::state {
namespace {

/// The key of the one row.
constexpr std::string_view kAutopilot = "autopilot";

}  // namespace

bool set_autopilot(Transaction& tx, const model::AutopilotCommand& command) {
  const auto* leaf = tx.table<AutopilotTable>().find(kAutopilot);
  if (command.if_index && (leaf == nullptr || leaf->value()->index.modify != command.config->index.modify))
    return false;
  auto config = std::make_shared<model::AutopilotConfig>(*command.config);
  config->index = {leaf == nullptr ? tx.index() : leaf->value()->index.create, tx.index()};
  tx.put<AutopilotTable>(kAutopilot, model::AutopilotConfigPtr(std::move(config)));
  tx.bump(kAutopilotRow);
  tx.touched().add(Topic::kAutopilot);
  return true;
}

model::AutopilotConfigPtr find_autopilot(const Snapshot& snapshot) {
  const auto* leaf = snapshot.table<AutopilotTable>().find(kAutopilot);
  return leaf == nullptr ? nullptr : leaf->value();
}

void note_metadata(Transaction& tx, const model::SystemMetadataCommand& command) {
  const auto* leaf = tx.table<SystemMetadataTable>().find(command.key);
  if (command.value.empty()) {
    if (leaf == nullptr) return;
    tx.erase<SystemMetadataTable>(command.key);
  } else {
    const Index created = leaf == nullptr ? tx.index() : leaf->value().index.create;
    tx.put<SystemMetadataTable>(command.key, SystemMetadata{command.value, {created, tx.index()}});
  }
  tx.bump(kMetadataRow);
}

Status set_federation_state(Transaction& tx, const model::FederationStateCommand& command) {
  const std::string& datacenter = command.state->datacenter;
  if (datacenter.empty()) return refused("missing datacenter on federation state");
  const auto* leaf = tx.table<FederationTable>().find(datacenter);
  if (command.deletes) {
    if (leaf == nullptr) return {};
    tx.erase<FederationTable>(datacenter);
  } else {
    auto state = std::make_shared<model::FederationState>(*command.state);
    state->index = {leaf == nullptr ? tx.index() : leaf->value()->index.create, tx.index()};
    if (state->primary_modify_index == 0) state->primary_modify_index = tx.index();
    tx.put<FederationTable>(datacenter, model::FederationStatePtr(std::move(state)));
  }
  tx.bump(kFederationRow);
  tx.touched().add(Topic::kFederation);
  return {};
}

model::FederationStates federation_states(const Snapshot& snapshot, std::string_view datacenter) {
  model::FederationStates states;
  if (datacenter.empty()) {
    snapshot.table<FederationTable>().scan(
        "", [&](const FederationTable::Leaf& leaf) { states.push_back(leaf.value()); });
  } else if (const auto* leaf = snapshot.table<FederationTable>().find(datacenter); leaf != nullptr) {
    states.push_back(leaf->value());
  }
  return states;
}

void put_back(Transaction& tx, model::AutopilotConfigPtr config) {
  tx.put<AutopilotTable>(kAutopilot, std::move(config));
}

void put_back(Transaction& tx, std::string_view key, SystemMetadata metadata) {
  tx.put<SystemMetadataTable>(key, std::move(metadata));
}

void put_back(Transaction& tx, model::FederationStatePtr state) {
  const std::string datacenter = state->datacenter;
  tx.put<FederationTable>(datacenter, std::move(state));
}

// --- authority ---------------------------------------------------------------------------------------------

namespace {

/// The keys of the two rows.
constexpr std::string_view kAuthority = "authority";
constexpr std::string_view kCaKeys = "keys";

/// Rows of the index table, by Consul's names.
constexpr std::string_view kCaKeysRow = "connect-ca-builtin";
constexpr std::string_view kSerialRow = "connect-ca-builtin-serial";  // a counter
constexpr std::string_view kLeavesRow = "connect-ca-leaf-certs";

template <class State>
model::AuthorityPtr find_row(const State& state, std::string_view key) {
  const auto* leaf = state.template table<AuthorityTable>().find(key);
  return leaf == nullptr ? nullptr : leaf->value();
}
model::Authority copy_row(const Transaction& tx, std::string_view key) {
  const model::AuthorityPtr found = find_row(tx, key);
  return found ? *found : model::Authority();
}
void put_row(Transaction& tx, std::string_view key, model::Authority authority) {
  tx.put<AuthorityTable>(key, std::make_shared<const model::Authority>(std::move(authority)));
}

template <class Records>
void sort_by_id(Records& records) {
  std::sort(records.begin(), records.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
}
template <class Records>
auto with_id(Records& records, std::string_view id) {
  return std::find_if(records.begin(), records.end(), [&](const auto& record) { return record.id == id; });
}

/// Replaces all roots. False: somebody else has changed them.
Result<bool> set_roots(const Transaction& tx, Index at, const model::AuthorityChange& change,
                       model::Authority& authority) {
  std::vector<model::CaRoot> roots = change.roots;
  if (std::count_if(roots.begin(), roots.end(), [](const auto& root) { return root.active; }) != 1)
    return refused("there must be exactly one active CA");
  if (tx.index(kAuthorityRow) != change.index) return false;
  for (model::CaRoot& root : roots) {
    if (root.id.empty()) return refused("Missing CA root ID");
    const auto old = with_id(authority.roots, root.id);
    root.index = {old == authority.roots.end() ? at : old->index.create, at};
  }
  sort_by_id(roots);
  authority.roots = std::move(roots);
  return true;
}

/// `any`: whatever the index is now.
Status set_config(Index at, const model::CaConfig& config, bool any, model::Authority& authority) {
  const model::CaConfig old = std::exchange(authority.config, config);
  if (!any && old.index.modify != config.index.modify) return refused("ModifyIndex did not match existing");
  authority.config.index = {old.index.create == 0 ? at : old.index.create, at};
  if (config.cluster_id.empty()) authority.config.cluster_id = old.cluster_id;
  return {};
}

void set_ca_key(Transaction& tx, Index at, model::CaKey key) {
  model::Authority holder = copy_row(tx, kCaKeys);
  const auto old = with_id(holder.keys, key.id);
  key.index = {old == holder.keys.end() ? at : old->index.create, at};
  if (old == holder.keys.end()) {
    holder.keys.push_back(std::move(key));
    sort_by_id(holder.keys);
  } else {
    *old = std::move(key);
  }
  put_row(tx, kCaKeys, std::move(holder));
  tx.set(kCaKeysRow, at);
}

void delete_ca_key(Transaction& tx, Index at, std::string_view id) {
  model::Authority holder = copy_row(tx, kCaKeys);
  const auto old = with_id(holder.keys, id);
  if (old == holder.keys.end()) return;
  holder.keys.erase(old);
  put_row(tx, kCaKeys, std::move(holder));
  tx.set(kCaKeysRow, at);
}

}  // namespace

Result<model::CommandResult> change_authority(Transaction& tx, const model::AuthorityChange& change) {
  using Verb = model::AuthorityVerb;
  const Index at = change.as_of == 0 ? tx.index() : change.as_of;
  const bool sets_roots = change.verb == Verb::kSetRoots || change.verb == Verb::kSetRootsAndConfig;
  const bool sets_config = change.verb == Verb::kSetConfig || change.verb == Verb::kSetRootsAndConfig;
  if (sets_roots || sets_config) {
    model::Authority authority = copy_row(tx, kAuthority);
    if (sets_roots) {
      const Result<bool> set = set_roots(tx, at, change, authority);
      if (!set.ok()) return set.status();
      if (!*set) return model::CommandResult{.won = false};
      tx.set(kAuthorityRow, at);
    }
    if (sets_config) {
      if (!change.config) return refused("there is no configuration");
      const bool any = !sets_roots && change.config->index.modify == 0;
      if (Status status = set_config(at, *change.config, any, authority); !status.ok()) return status;
    }
    put_row(tx, kAuthority, std::move(authority));
    tx.touched().add(Topic::kAuthority);
    return model::CommandResult();
  }
  switch (change.verb) {
    case Verb::kSetKey:
    case Verb::kDeleteKey:
      if (!change.key) return refused("there is no provider state");
      if (change.verb == Verb::kDeleteKey) {
        delete_ca_key(tx, at, change.key->id);
        break;
      }
      set_ca_key(tx, at, *change.key);
      if (change.as_of != 0 && tx.index(kSerialRow) == 0) tx.set(kSerialRow, model::kSerialsTaken);
      break;
    case Verb::kIncrementSerial: {
      // Before there was a counter, the numbers were indexes of this row.
      const std::uint64_t last = tx.index(kSerialRow) != 0 ? tx.index(kSerialRow) : tx.index(kCaKeysRow);
      tx.set(kSerialRow, last + 1);
      return model::CommandResult{.number = last + 1};
    }
    case Verb::kIncrementLeafIndex:
      tx.bump(kLeavesRow);
      return model::CommandResult{.number = tx.index()};
    default:
      return refused("this is nothing for the state");
  }
  return model::CommandResult();
}

model::AuthorityPtr find_authority(const Snapshot& snapshot) { return find_row(snapshot, kAuthority); }

std::vector<model::CaKey> ca_keys(const Snapshot& snapshot) {
  const model::AuthorityPtr holder = find_row(snapshot, kCaKeys);
  return holder ? holder->keys : std::vector<model::CaKey>();
}

std::uint64_t last_serial(const Snapshot& snapshot) { return snapshot.index(kSerialRow); }

void put_back(Transaction& tx, model::Authority authority) {
  sort_by_id(authority.roots);
  sort_by_id(authority.keys);
  Index roots = 0;
  for (const model::CaRoot& root : authority.roots) roots = std::max(roots, root.index.modify);
  Index keys = 0;
  for (const model::CaKey& key : authority.keys) keys = std::max(keys, key.index.modify);
  if (roots != 0) tx.set(kAuthorityRow, roots);
  if (keys != 0) tx.set(kCaKeysRow, keys);
  if (!authority.keys.empty()) {
    model::Authority holder;
    holder.keys = std::exchange(authority.keys, {});
    put_row(tx, kCaKeys, std::move(holder));
  }
  if (!authority.roots.empty() || authority.config.index.modify != 0)
    put_row(tx, kAuthority, std::move(authority));
}

// --- peerings ----------------------------------------------------------------------------------------------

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
  bundle.index = {before->bundle ? before->bundle->index.create : tx.index(), tx.index()};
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
      }
      return {};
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
