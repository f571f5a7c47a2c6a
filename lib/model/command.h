#pragma once

/// \file
/// Everything that anybody can change, as values. A Command is deterministic to apply: what depends on time,
/// chance or configuration was decided before it was proposed. Its MessagePack form (Consul's message types
/// and field names) is what a replicated log holds; a token never reaches it.

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <discovery/kv_history.h>
#include <discovery/protection.h>
#include <discovery/status.h>

#include "lib/foundation/base/large_variant.h"
#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"
#include "lib/model/kv/session.h"
#include "lib/model/kv/txn.h"

namespace discovery::model {

/// Makes or changes a node, and with it a service instance and checks
/// (https://developer.hashicorp.com/consul/api-docs/catalog#register-entity).
struct RegisterCommand {
  std::string datacenter;
  std::string id;
  std::string node;
  std::string address;
  Labels tagged_addresses;
  Labels node_meta;
  LocalityPtr locality;
  std::string peer;  ///< the cluster that it is imported from; only the leader may set it
  std::optional<ServiceInstance> service;
  std::optional<HealthCheck> check;
  std::vector<HealthCheck> checks;
  bool skip_node_update = false;
};

/// Removes a node with all it has, or one instance with its checks, or one check.
struct DeregisterCommand {
  std::string datacenter;
  std::string node;
  std::string service_id;
  std::string check_id;
  std::string address;  ///< accepted and ignored, as Consul does
  std::string peer{};   ///< the cluster that it was imported from
};

enum class SessionVerb : std::uint8_t { kCreate, kDestroy };

/// Makes a session, or ends one (by its id; fine if there is none). The id of a new one is chosen by the
/// server, whatever is asked for, before the command goes to the log, and is in the outcome. Renewing is no
/// command: see Backend::renew_session().
struct SessionCommand {
  SessionVerb verb = SessionVerb::kCreate;
  Session session;
};

/// Forgets the tombstones of deletions, at least those up to an index; the leader decides when.
struct ReapTombstonesCommand {
  Index up_to = 0;
};

/// Sets nodes' network coordinates; those of unknown nodes are dropped.
struct UpdateCoordinatesCommand {
  std::vector<NodeCoordinate> updates;
};

/// The keys from which a rollback was planned. The state machine does not compare them.
struct RollbackRange {
  std::string key{};
  bool prefix = false;
  Index index = 0;         ///< of the state that was read
  std::uint64_t keys = 0;  ///< how many existed in it
};

/// Does several things, or none of them.
struct TxnCommand {
  TxnOperations operations;
  std::optional<RollbackRange> rollback{};  ///< only the leader may set it; the writes then keep LockIndex
};

/// Changes whom the mesh trusts, and how.
struct AuthorityCommand {
  std::shared_ptr<const AuthorityChange> change;
};

enum class ConfigVerb : std::uint8_t {
  kSet,
  kSetIfIndex,  ///< if the entry's index is still what index.modify says; 0: if there is none
  kSetStatus,   ///< likewise, and its status with it, which only the leader decides
  kDelete,
  kDeleteIfIndex,
};
/// Sets or deletes a configuration entry; for the latter its kind and name will do.
struct ConfigEntryCommand {
  ConfigVerb verb = ConfigVerb::kSet;
  ConfigEntryPtr entry;
};

/// Changes the sources of one service's intentions.
struct IntentionCommand {
  std::shared_ptr<const IntentionChange> change;
};

/// Makes or changes a prepared query, or deletes one by its ID.
struct PreparedQueryCommand {
  bool deletes = false;
  PreparedQueryPtr query;
};

/// Sets how the servers are looked after; with `if_index` only if the index is still that of `config`.
struct AutopilotCommand {
  AutopilotConfigPtr config;
  bool if_index = false;
};

/// Sets or deletes what another datacenter says of its gateways.
struct FederationStateCommand {
  bool deletes = false;
  FederationStatePtr state;
};

/// Notes something about the cluster itself; an empty value takes it away.
struct SystemMetadataCommand {
  std::string key;
  std::string value;
  bool leaves_markers = false;  ///< see HistoryCommand
};

/// Gives a service further addresses to be reached at through the mesh, and takes them from others.
struct VirtualAddressCommand {
  std::string service;
  std::vector<std::string> addresses;
  std::string peer{};  ///< the cluster that the service is imported from
};

/// Changes what is known of another cluster.
struct PeeringCommand {
  std::shared_ptr<const PeeringChange> change;
};

/// Changes who may do what.
struct AclCommand {
  std::shared_ptr<const AclChange> change;
};

enum class HistoryVerb : std::uint8_t { kEnable, kDisable, kPurgeKey, kPurgePrefix };
/// Changes a history policy, or purges history.
struct HistoryCommand {
  HistoryVerb verb = HistoryVerb::kEnable;
  KvHistoryPolicy policy{};     ///< verbs other than kEnable use only `prefix`, which may be a key
  bool leaves_markers = false;  ///< a purge keeps the index at which each deleted key went; set by the leader
};

/// The leader turns it into a transaction. The outcome's details are Rollbacks with one element.
struct RollbackCommand : KvRollback {};

/// Sets or deletes a service's protection threshold.
struct ProtectionCommand {
  bool deletes = false;
  ProtectionPolicy policy{};
};

/// Changes a registration that the cluster owns, or reports on checks that the servers run.
struct AgentlessCommand {
  std::shared_ptr<const AgentlessChange> change;
};

using CommandVariant =
    std::variant<RegisterCommand, DeregisterCommand, KvOperation, ReapTombstonesCommand,
                 UpdateCoordinatesCommand, TxnCommand, SessionCommand, AuthorityCommand, ConfigEntryCommand,
                 IntentionCommand, PreparedQueryCommand, AutopilotCommand, FederationStateCommand,
                 SystemMetadataCommand, VirtualAddressCommand, PeeringCommand, AclCommand, HistoryCommand,
                 RollbackCommand, ProtectionCommand, AgentlessCommand>;
struct Command : base::LargeVariant<CommandVariant> {
  using LargeVariant::LargeVariant;
};

/// Checks what Consul's servers check before a write goes to the log, and fills in defaults (service ID,
/// check names). kInvalidArgument with Consul's text.
Status validate(RegisterCommand& command);
Status validate(const DeregisterCommand& command);
Status validate(const HistoryCommand& command);
Status validate(const RollbackCommand& command);
Status validate(const ProtectionCommand& command);
/// `ttl_min` is the shortest TTL that may be asked for.
Status validate(SessionCommand& command, Duration ttl_min);

/// The datacenter that a command says itself that it is for; empty: it says none. Pure.
std::string datacenter_of(const Command& command);

/// The highest feature level of this version; see Feature.
inline constexpr unsigned kFeatureLevel = 7;

/// \name Commands that Consul does not have
/// They are logged as system metadata, which Consul and earlier releases store without interpreting it. The
/// inverse gives nothing if the entry is not a valid command of that kind.
/// @{
SystemMetadataCommand to_metadata(const HistoryCommand& command);
SystemMetadataCommand to_metadata(const ProtectionCommand& command);
std::optional<HistoryCommand> to_history_command(const SystemMetadataCommand& entry);
std::optional<ProtectionCommand> to_protection_command(const SystemMetadataCommand& entry);

template <class C>
concept LoggedAsMetadata = requires(const C& command) {
  to_metadata(command);
};
/// @}

/// The log's form of a command: Consul's message type, a byte, and its request in MessagePack.
std::string encode(const Command& command);
/// kDataLoss if the bytes are no known command; kNotFound if that may be ignored. `ignored`, if given, gets
/// the names of fields that say something for which a command has no place. What is written to keys borrows
/// from `bytes`. `max_elements`: of a list, where a stranger has written it.
Result<Command> decode_command(std::string_view bytes, std::vector<std::string>* ignored = nullptr,
                               std::size_t max_elements = std::numeric_limits<std::size_t>::max());

template <class Archive, codec::Described<RegisterCommand> R>
void describe(Archive& archive, R& command) {
  archive.field("Datacenter", command.datacenter);
  archive.field("ID", command.id);
  archive.field("Node", command.node);
  archive.field("Address", command.address);
  // To Consul's servers an empty map in the place of none is a change of the node.
  archive.field("TaggedAddresses", command.tagged_addresses, {.null_if_empty = true});
  archive.field("NodeMeta", command.node_meta, {.null_if_empty = true});
  archive.field("Locality", command.locality);
  archive.field("PeerName", command.peer);
  archive.field("Service", command.service);
  archive.field("Check", command.check);
  archive.field("Checks", command.checks);
  archive.field("SkipNodeUpdate", command.skip_node_update);
  codec::pass_over(archive, {"Token", "CreateIndex", "ModifyIndex"});
}

template <class Archive, codec::Described<DeregisterCommand> R>
void describe(Archive& archive, R& command) {
  archive.field("Datacenter", command.datacenter);
  archive.field("Node", command.node);
  archive.field("ServiceID", command.service_id);
  archive.field("CheckID", command.check_id);
  archive.field("Address", command.address);
  archive.field("PeerName", command.peer, {.omit_empty = true});
  codec::pass_over(archive, {"Token"});
}

template <class Archive, codec::Described<ReapTombstonesCommand> R>
void describe(Archive& archive, R& command) {
  archive.field("ReapIndex", command.up_to);
}

template <class Archive, codec::Described<UpdateCoordinatesCommand> R>
void describe(Archive& archive, R& command) {
  archive.field("Updates", command.updates);
}

}  // namespace discovery::model
