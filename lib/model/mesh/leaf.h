#pragma once

/// \file
/// Certificates of single services, and who gives them out
/// (https://developer.hashicorp.com/consul/api-docs/agent/connect#service-leaf-certificate).

#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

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
  std::vector<std::string> dns_names{};  ///< additional subject alternative names
  bool mesh_gateway = false;             ///< for the datacenter's mesh gateways; needs mesh:write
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
