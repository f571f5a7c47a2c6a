#pragma once

/// \file
/// The certificate authority of the mesh: whom its services trust
/// (https://developer.hashicorp.com/consul/docs/connect/ca/consul).

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/acl/authorizer.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"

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
  std::string trust_domain() const { return config.cluster_id + ".consul"; }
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

// --- CA rules ----------------------------------------------------------------------------------------------
// What an authority's configuration says
// (https://developer.hashicorp.com/consul/docs/connect/ca/consul#configuration).

/// A configuration, with what counts where it says nothing.
struct CaRules {
  Duration leaf_ttl = std::chrono::hours(72);
  Duration intermediate_ttl = std::chrono::hours(24 * 365);
  Duration root_ttl = std::chrono::hours(24 * 3650);
  std::string private_key_type = "ec";  ///< or "rsa"
  std::int64_t private_key_bits = 256;
  std::string private_key;               ///< PEM; empty: one is made
  std::string root_cert;                 ///< PEM, of that key; empty: one is made
  double requests_per_second = 50;       ///< so many certificates are signed at most; 0: any number
  std::int64_t concurrent_requests = 0;  ///< so many at a time, if the former is 0; 0: any number
  bool disable_cross_signing = false;

  /// What the key of such a root is kept under.
  std::string key_id() const;
};

/// What an object says, as configurations are kept: equal for equal ones.
codec::Opaque canonical_config(const hcl::Value& config);

/// What a fresh cluster is told: Consul's defaults, and over them the object `settings` with names as files
/// spell them ("leaf_cert_ttl"), as JSON. Empty text says nothing.
codec::Opaque first_ca_config(std::string_view settings);

/// Reads a configuration without checking it. kInvalidArgument with Consul's text: a value has the wrong
/// type.
Result<CaRules> read_ca_rules(const codec::Opaque& config);

/// Reads and checks one. kInvalidArgument with Consul's text.
Result<CaRules> check_ca_rules(const codec::Opaque& config);

// --- SPIFFE ------------------------------------------------------------------------------------------------
// Who somebody in the mesh is, as certificates say it
// (https://github.com/spiffe/spiffe/blob/main/standards/SPIFFE-ID.md), with Consul's paths.

struct SpiffeId {
  enum class Kind : std::uint8_t {
    kService,
    kAgent,
    kServer,
    kMeshGateway,
    kAuthority,  ///< who signs the others
  };
  Kind kind = Kind::kService;
  std::string trust_domain;
  std::string datacenter;
  std::string name;  ///< of the service, or the agent's node
  std::string partition = "default";
  std::string name_space = "default";
};

/// Reads a URI; nothing if it is no such ID.
std::optional<SpiffeId> parse_spiffe_id(std::string_view uri);

/// The URI of a service.
std::string service_uri(std::string_view trust_domain, std::string_view datacenter, std::string_view service);

// --- leaf --------------------------------------------------------------------------------------------------
// Certificates of single services, and who gives them out
// (https://developer.hashicorp.com/consul/api-docs/agent/connect#service-leaf-certificate).

/// A service's certificate with its key.
struct Leaf {
  std::string serial_number;  ///< "0a:1b"
  std::string certificate;    ///< PEM, with those that lie between it and the roots
  std::string private_key;    ///< PEM
  std::string service;
  std::string uri;                        ///< its SPIFFE ID
  std::string valid_after, valid_before;  ///< RFC 3339, UTC
  std::string issuer_key_id;              ///< of the root that has signed it
  RaftIndexes index;
};
using LeafPtr = std::shared_ptr<const Leaf>;

/// What is asked for.
struct LeafQuery {
  std::string service;
  std::string datacenter{};  ///< empty: this one
  Index min_index = 0;       ///< wait for one that is newer; 0: the one that is valid now
  Duration wait{};           ///< at most so long; 0: five minutes
  Call call{};
};
struct LeafAnswer {
  LeafPtr leaf;
  bool kept = false;  ///< it was there, and good enough without a look at the roots
  Duration age{};     ///< since it was signed
};

/// Gives out the certificates of an agent's services, and keeps them. Threads: the loop's.
class LeafSource {
 public:
  virtual ~LeafSource() = default;
  /// One service's. kInternal with Consul's text: there is no name, or it cannot be signed. The errors of
  /// Backend::apply().
  virtual Async<LeafAnswer> leaf(LeafQuery query) = 0;
};

template <class Archive, codec::Described<Leaf> R>
void describe(Archive& archive, R& leaf) {
  archive.field("SerialNumber", leaf.serial_number);
  archive.field("CertPEM", leaf.certificate);
  archive.field("PrivateKeyPEM", leaf.private_key);
  archive.field("Service", leaf.service);
  archive.field("ServiceURI", leaf.uri);
  archive.time("ValidAfter", leaf.valid_after);
  archive.time("ValidBefore", leaf.valid_before);
  archive.field("CreateIndex", leaf.index.create);
  archive.field("ModifyIndex", leaf.index.modify);
}

}  // namespace discovery::model
