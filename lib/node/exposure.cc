#include "lib/node/exposure.h"

#include <algorithm>
#include <string>
#include <vector>

#include "lib/foundation/base/ip_address.h"

namespace discovery::node {
namespace {

bool is_network_address(const std::string& text) {
  const auto address = base::IpAddress::parse(text);
  if (!address) return !text.starts_with("unix://");
  return address->is_v4() ? address->bytes().front() != 127 : address->to_text() != "::1";
}

}  // namespace

diagnosis::Exposure exposure_of(const agent::Config& config, bool has_gossip_key) {
  const auto exposes = [&config](int port, const std::vector<std::string>& addresses) {
    return port != agent::kPortOff &&
           std::ranges::any_of(addresses.empty() ? config.client_addr : addresses, is_network_address);
  };
  const auto admits_anybody = [&config](const agent::TlsStanza& stanza) {
    return config.tls.complete(stanza).verify_incoming != true;
  };
  const agent::TlsStanza rpc = config.tls.complete(config.tls.internal_rpc);
  const bool in_cluster = config.gossip && config.server && !config.dev_mode;
  const std::string& gossip_address = config.lan.bind_addr.empty() ? config.bind_addr : config.lan.bind_addr;
  return {.plain_api_exposed = exposes(config.ports.http, config.addresses.http) ||
                               exposes(config.ports.grpc, config.addresses.grpc),
          .tls_api_exposed =
              (exposes(config.ports.https, config.addresses.https) && admits_anybody(config.tls.https)) ||
              (exposes(config.ports.grpc_tls, config.addresses.grpc_tls) && admits_anybody(config.tls.grpc) &&
               has_certificate(config.tls.complete(config.tls.grpc))),
          .rpc_exposed = in_cluster && is_network_address(config.bind_addr),
          .gossip_exposed = config.gossip && is_network_address(gossip_address),
          .acls_deny = config.acl.enabled && config.acl.default_policy == "deny",
          .rpc_verifies_clients = rpc.verify_incoming == true,
          .rpc_verifies_servers = rpc.verify_server_hostname == true,
          .gossip_encrypted = has_gossip_key && config.encrypt_verify_incoming,
          .remote_script_checks = config.enable_script_checks};
}

}  // namespace discovery::node
