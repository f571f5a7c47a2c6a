#pragma once

/// \file
/// Other clusters that services are exchanged with
/// (https://developer.hashicorp.com/consul/api-docs/peering): what one cluster knows of them. Field numbers
/// are those of Consul's log, names those of its snapshots.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"

namespace discovery::model {

enum class PeeringState : std::uint8_t {
  kUndefined,
  kPending,       ///< a token was made, and nobody has come with it yet
  kEstablishing,  ///< a token was taken, and the other cluster is being called
  kActive,
  kFailing,
  kDeleting,    ///< marked; it goes when all has gone that came from there
  kTerminated,  ///< the other cluster has ended it
};
/// As the API spells it.
std::string_view to_string(PeeringState state);

/// What two clusters know each other by, as IDs; empty: none.
struct PeeringSecrets {
  std::string establishment;  ///< is in the token, and good for one call
  std::string active;         ///< of the stream that there is
  std::string pending;        ///< of the stream that comes next
  bool operator==(const PeeringSecrets&) const = default;
};

/// Whom services of the other cluster are trusted by.
struct TrustBundle {
  std::string trust_domain;
  std::string peer;  ///< its name
  std::vector<std::string> root_pems;
  std::string exported_partition;
  RaftIndexes index;
};

/// In the HTTP API.
struct TrustBundleForm {
  TrustBundle bundle{};
};

template <class Archive, codec::Described<TrustBundleForm> R>
void describe(Archive& archive, R& form) {
  archive.field("PeerName", form.bundle.peer);
  archive.field("TrustDomain", form.bundle.trust_domain);
  archive.field("RootPEMs", form.bundle.root_pems);
  archive.field("ExportedPartition", form.bundle.exported_partition);
}

/// Where the other cluster is.
struct PeerPlace {
  std::string partition;
  std::string datacenter;
  std::optional<Locality> locality;
  bool empty() const noexcept { return partition.empty() && datacenter.empty() && !locality; }
};

/// What the leader knows of a peering's stream. It is not stored.
struct StreamStatus {
  std::vector<std::string> imported_services;
  std::vector<std::string> exported_services;
  std::string last_heartbeat, last_receive, last_send;  ///< RFC 3339; empty: never
};

/// Another cluster, by the name that it has here.
struct Peering {
  std::string id;
  std::string name;
  std::string deleted_at;  ///< since when it is marked for deletion (RFC 3339); empty: it is not
  Labels meta;
  PeeringState state = PeeringState::kUndefined;
  std::string peer_id;  ///< what this cluster is called there
  std::vector<std::string> peer_ca_pems;
  std::string peer_server_name;
  std::vector<std::string> peer_server_addresses;
  std::vector<std::string> manual_server_addresses;  ///< called instead
  PeerPlace remote;
  RaftIndexes index;
  PeeringSecrets secrets;
  std::optional<TrustBundle> bundle;
  StreamStatus stream{};

  /// Whether this cluster calls the other one; else it waits to be called.
  bool dials() const noexcept { return !peer_server_addresses.empty() || !manual_server_addresses.empty(); }
  bool active() const noexcept { return state != PeeringState::kTerminated && deleted_at.empty(); }
};

/// A step in which a secret is made or used up.
struct SecretStep {
  enum class Kind : std::uint8_t {
    kGenerateToken,   ///< a new establishment secret
    kExchange,        ///< the establishment secret for that of a stream to come
    kPromotePending,  ///< that stream has come
    kEstablish,       ///< the other cluster gave the secret of a stream
  };
  Kind kind = Kind::kGenerateToken;
  std::string peering_id;
  std::string establishment;
  std::string stream;
};

enum class PeeringVerb : std::uint8_t {
  kWrite,
  kDelete,       ///< one that is marked for deletion, by its name
  kTerminate,    ///< by its ID
  kWriteBundle,  ///< the trust bundle, by its peer
  kDeleteBundle,
  kWriteSecret,
  /// \name Requests, which the leader turns into the changes above. They never enter the log.
  /// @{
  kGenerateToken,   ///< takes name, meta and manual_server_addresses; the token is Outcome::id
  kEstablish,       ///< takes name, meta and PeeringChange::token
  kMarkDeleted,     ///< takes the name
  kExchangeSecret,  ///< takes the secret's peering_id and establishment; the stream secret is Outcome::id
  /// @}
};
/// One change of what is known of another cluster.
struct PeeringChange {
  PeeringVerb verb = PeeringVerb::kWrite;
  Peering peering;  ///< of which a name or an ID may be all
  std::optional<SecretStep> secret;
  std::string token{};

  bool is_request() const noexcept { return verb >= PeeringVerb::kGenerateToken; }
};

/// Whether another cluster may have this name here. kInvalidArgument with Consul's text.
Status check_peer_name(std::string_view name);

/// \name The log's form: a message type, and what follows it as protocol buffer
/// @{
/// REQUIRES: the change is not a request.
std::string encode_peering_change(const PeeringChange& change);
/// Whether entries of this type are changes of peerings.
bool is_peering_change(std::uint8_t type);
/// `unknown` gets the names of fields that a change has no place for. kDataLoss.
Result<PeeringChange> decode_peering_change(std::uint8_t type, std::string_view message,
                                            std::vector<std::string>& unknown);
/// @}

/// \name Rows of snapshots
/// @{

/// A moment as protocol buffers have it.
struct WireTime {
  std::int64_t seconds = 0;
  std::int64_t nanoseconds = 0;
};
std::optional<WireTime> to_wire_time(const std::string& rfc3339);
std::string from_wire_time(const WireTime& time);

template <class Archive, codec::Described<WireTime> R>
void describe(Archive& archive, R& time) {
  archive.field("Seconds", time.seconds);
  archive.field("Nanos", time.nanoseconds);
}

template <class Archive, codec::Described<PeerPlace> R>
void describe(Archive& archive, R& place) {
  archive.field("Partition", place.partition);
  archive.field("Datacenter", place.datacenter);
  archive.field("Locality", place.locality);
}

/// Without its secrets and its trust bundle, which have rows of their own.
template <class Archive, codec::Described<Peering> R>
void describe(Archive& archive, R& peering) {
  archive.field("ID", peering.id);
  archive.field("Name", peering.name);
  std::optional<WireTime> deleted_at = to_wire_time(peering.deleted_at);
  archive.field("DeletedAt", deleted_at);
  archive.field("Meta", peering.meta);
  auto state = static_cast<std::uint64_t>(peering.state);
  archive.field("State", state);
  if constexpr (!std::is_const_v<R>) {
    if (deleted_at) peering.deleted_at = from_wire_time(*deleted_at);
    peering.state = static_cast<PeeringState>(state);
  }
  archive.field("PeerID", peering.peer_id);
  archive.field("PeerCAPems", peering.peer_ca_pems);
  archive.field("PeerServerName", peering.peer_server_name);
  archive.field("PeerServerAddresses", peering.peer_server_addresses);
  archive.field("ManualServerAddresses", peering.manual_server_addresses);
  archive.field("Remote", peering.remote);
  archive.field("CreateIndex", peering.index.create);
  archive.field("ModifyIndex", peering.index.modify);
}

template <class Archive, codec::Described<TrustBundle> R>
void describe(Archive& archive, R& bundle) {
  archive.field("TrustDomain", bundle.trust_domain);
  archive.field("PeerName", bundle.peer);
  archive.field("RootPEMs", bundle.root_pems);
  archive.field("ExportedPartition", bundle.exported_partition);
  archive.field("CreateIndex", bundle.index.create);
  archive.field("ModifyIndex", bundle.index.modify);
}

/// The secrets of one peering: {PeerID, Establishment: {SecretID}, Stream: {ActiveSecretID,
/// PendingSecretID}}.
struct StoredSecrets {
  struct Establishment {
    std::string id;
  };
  struct Stream {
    std::string active;
    std::string pending;
  };
  std::string peering_id;
  std::optional<Establishment> establishment;
  std::optional<Stream> stream;
};
template <class Archive, codec::Described<StoredSecrets::Establishment> R>
void describe(Archive& archive, R& establishment) {
  archive.field("SecretID", establishment.id);
}
template <class Archive, codec::Described<StoredSecrets::Stream> R>
void describe(Archive& archive, R& stream) {
  archive.field("ActiveSecretID", stream.active);
  archive.field("PendingSecretID", stream.pending);
}
template <class Archive, codec::Described<StoredSecrets> R>
void describe(Archive& archive, R& secrets) {
  archive.field("PeerID", secrets.peering_id);
  archive.field("Establishment", secrets.establishment);
  archive.field("Stream", secrets.stream);
}
/// @}

}  // namespace discovery::model
