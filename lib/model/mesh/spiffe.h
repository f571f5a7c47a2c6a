#pragma once

/// \file
/// Who somebody in the mesh is, as certificates say it
/// (https://github.com/spiffe/spiffe/blob/main/standards/SPIFFE-ID.md), with Consul's paths.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace discovery::model {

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

/// The only spelling of an ID that the CA signs. It has the default partition and namespace.
std::string canonical_uri(const SpiffeId& id);

/// The URI of a datacenter's servers.
std::string server_uri(std::string_view trust_domain, std::string_view datacenter);

/// The TLS server name by which peers dial them.
std::string peering_server_name(std::string_view trust_domain, std::string_view datacenter);

}  // namespace discovery::model
