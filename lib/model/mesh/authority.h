#pragma once

/// \file
/// The certificate authority of the mesh: whom its services trust
/// (https://developer.hashicorp.com/consul/docs/connect/ca/consul).

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/describe.h"
#include "lib/model/acl/identity.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

/// The provider of certificates that is built in.
inline constexpr std::string_view kBuiltInProvider = "consul";

/// \name Serial numbers
/// They are counted from where Consul's begin: a fresh cluster has signed a root, and its server's own.
/// @{
inline constexpr std::uint64_t kFirstRootSerial = 7;
inline constexpr std::uint64_t kSerialsTaken = 8;
/// @}

/// A certificate that others are signed with.
struct CaRoot {
  std::string id;    ///< SHA-1 of the certificate, "a0:0a:..."
  std::string name;  ///< for people
  std::uint64_t serial_number = 0;
  std::string signing_key_id;         ///< SHA-256 of the public key, likewise
  std::string external_trust_domain;  ///< the cluster's id
  std::string not_before, not_after;  ///< RFC 3339, UTC
  std::string root_cert;              ///< PEM
  /// PEM: what lets those trust it who know only the root before it.
  std::vector<std::string> intermediate_certs;
  std::string signing_cert, signing_key;  ///< PEM, of other providers; the log has them, no answer does
  bool active = true;
  std::string rotated_out_at;  ///< RFC 3339; empty: it has not been
  std::string private_key_type = "ec";
  std::int64_t private_key_bits = 256;
  RaftIndexes index;
};

/// How certificates are made, as operators say it.
struct CaConfig {
  std::string cluster_id;  ///< a UUID
  std::string provider{kBuiltInProvider};
  codec::Opaque config;  ///< see CaRules
  Labels state;          ///< of the provider
  bool force_without_cross_signing = false;
  RaftIndexes index;
};

/// A root's key, which the built-in provider keeps under an id made from what was asked for. The log and
/// snapshots have it, and no answer does.
struct CaKey {
  std::string id;
  std::string private_key;  ///< PEM
  std::string root_cert;    ///< PEM
  std::string intermediate_cert;
  RaftIndexes index;
};

/// The whole of it, but for its keys.
struct Authority {
  CaConfig config;
  std::vector<CaRoot> roots;  ///< by id
  /// By id. Never in an answer: the state has them in a row of their own.
  std::vector<CaKey> keys;

  /// The root that signs now; null while there is none.
  const CaRoot* active_root() const noexcept {
    for (const CaRoot& root : roots) {
      if (root.active) return &root;
    }
    return nullptr;
  }
  /// What all SPIFFE IDs of this cluster begin with
  /// (https://github.com/spiffe/spiffe/blob/main/standards/SPIFFE-ID.md#21-trust-domain).
  std::string trust_domain() const { return base::to_lower(config.cluster_id) + ".consul"; }
};

enum class AuthorityVerb : std::uint8_t {
  /// \name What a log holds
  /// @{
  kSetRoots,            ///< if their index is still `index`
  kSetConfig,           ///< if its index is still config->index.modify; 0: in any case
  kSetKey,              ///< that of key->id
  kDeleteKey,           ///< likewise
  kSetRootsAndConfig,   ///< both, or nothing
  kIncrementSerial,     ///< the outcome's number is the next certificate's
  kIncrementLeafIndex,  ///< a leaf was signed: the entry's index is the leaf's
  /// @}
  /// \name What the leader is asked for, and makes one or more of the others
  /// @{
  kConfigure,  ///< take over `config`, with a new root if it asks for one
  kSign,       ///< sign `request`; the outcome's details are Names with the certificate, PEM, and what it
               ///< takes to be trusted
  kSignIntermediate,  ///< likewise, for the CA of a secondary datacenter
  /// @}
};

/// A change of the authority, or what depends on it.
struct AuthorityChange {
  AuthorityVerb verb = AuthorityVerb::kSetRootsAndConfig;
  Index index = 0;
  std::vector<CaRoot> roots{};
  std::optional<CaConfig> config{};
  std::optional<CaKey> key{};
  std::string request{};  ///< PEM (RFC 2986)
  /// At which index it counts as made; 0: at its own. A cluster has an authority from its beginning, whenever
  /// somebody first looks at it: nobody who waits for a change is to be told of that.
  Index as_of = 0;
  acl::IdentityPtr caller{};  ///< who asks for a signature; null: who may have any
};

/// Whether a change is for the log, and not for the leader to carry out.
constexpr bool is_logged(AuthorityVerb verb) { return verb < AuthorityVerb::kConfigure; }

/// What everybody may see of a root.
template <class Archive, codec::Described<CaRoot> R>
void describe(Archive& archive, R& root) {
  archive.field("ID", root.id);
  archive.field("Name", root.name);
  archive.field("SerialNumber", root.serial_number);
  archive.field("SigningKeyID", root.signing_key_id);
  archive.field("ExternalTrustDomain", root.external_trust_domain);
  archive.time("NotBefore", root.not_before);
  archive.time("NotAfter", root.not_after);
  archive.field("RootCert", root.root_cert);
  archive.field("IntermediateCerts", root.intermediate_certs, {.null_if_empty = true});
  archive.field("Active", root.active);
  archive.field("PrivateKeyType", root.private_key_type);
  archive.field("PrivateKeyBits", root.private_key_bits);
  archive.field("CreateIndex", root.index.create);
  archive.field("ModifyIndex", root.index.modify);
}

/// The whole of a root: for the log and for snapshots, never for an answer.
struct StoredCaRoot {
  CaRoot root;
};
template <class Archive, codec::Described<StoredCaRoot> R>
void describe(Archive& archive, R& stored) {
  describe(archive, stored.root);
  archive.field("SigningCert", stored.root.signing_cert);
  archive.field("SigningKey", stored.root.signing_key);
  archive.time("RotatedOutAt", stored.root.rotated_out_at);
}

/// As it is shown.
template <class Archive, codec::Described<CaConfig> R>
void describe(Archive& archive, R& config) {
  archive.field("Provider", config.provider);
  archive.field("Config", config.config);
  archive.field("State", config.state, {.null_if_empty = true});
  archive.field("ForceWithoutCrossSigning", config.force_without_cross_signing);
  archive.field("CreateIndex", config.index.create);
  archive.field("ModifyIndex", config.index.modify);
}

/// With the cluster's id: for the log and for snapshots.
struct StoredCaConfig {
  CaConfig config;
};
template <class Archive, codec::Described<StoredCaConfig> R>
void describe(Archive& archive, R& stored) {
  archive.field("ClusterID", stored.config.cluster_id);
  describe(archive, stored.config);
}

/// For the log and for snapshots only.
template <class Archive, codec::Described<CaKey> R>
void describe(Archive& archive, R& key) {
  archive.field("ID", key.id);
  archive.field("PrivateKey", key.private_key);
  archive.field("RootCert", key.root_cert);
  archive.field("IntermediateCert", key.intermediate_cert);
  archive.field("CreateIndex", key.index.create);
  archive.field("ModifyIndex", key.index.modify);
}

}  // namespace discovery::model
