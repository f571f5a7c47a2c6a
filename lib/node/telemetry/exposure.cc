#include "lib/node/telemetry/exposure.h"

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

diagnosis::OpenAccess open_access(const agent::Config& config, const acl::Authorizer* rights) {
  using acl::Access;
  using acl::Resource;
  using diagnosis::OpenAccess;
  if (rights == nullptr)
    return config.acl.enabled && config.acl.default_policy == "deny" ? OpenAccess::kLookups
                                                                     : OpenAccess::kRegistration;
  if (rights->allows_any(Resource::kService, Access::kWrite) ||
      rights->allows(Resource::kNode, Access::kWrite, config.node_name))
    return OpenAccess::kRegistration;
  for (std::size_t i = 0; i < acl::kResources; ++i) {
    const auto resource = static_cast<Resource>(i);
    const bool is_secret =
        resource == Resource::kAcl || resource == Resource::kKey || resource == Resource::kKeyring;
    const Access access = is_secret ? Access::kRead : Access::kWrite;
    if (acl::has_names(resource) ? rights->allows_any(resource, access) : rights->allows(resource, access))
      return OpenAccess::kSensitive;
  }
  return OpenAccess::kLookups;
}

bool can_answer_dns(const acl::Authorizer& rights) {
  return rights.allows_any(acl::Resource::kService, acl::Access::kRead) &&
         rights.allows_any(acl::Resource::kNode, acl::Access::kRead);
}

}  // namespace

diagnosis::Exposure exposure_of(const agent::Config& config, bool has_gossip_key,
                                const ImplicitRights& rights) {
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
  return {
      .plain_api_exposed = exposes(config.ports.http, config.addresses.http) ||
                           exposes(config.ports.grpc, config.addresses.grpc),
      .tls_api_exposed =
          (exposes(config.ports.https, config.addresses.https) && admits_anybody(config.tls.https)) ||
          (exposes(config.ports.grpc_tls, config.addresses.grpc_tls) && admits_anybody(config.tls.grpc) &&
           has_certificate(config.tls.complete(config.tls.grpc))),
      .rpc_exposed = in_cluster && is_network_address(config.bind_addr),
      .gossip_exposed = config.gossip && is_network_address(gossip_address),
      // A caller can also name the anonymous token, whose secret is public.
      .api_access = std::max(open_access(config, rights.default_token.get()),
                             open_access(config, rights.anonymous.get())),
      .rpc_access = open_access(config, rights.anonymous.get()),
      .rpc_verifies_clients = rpc.verify_incoming == true,
      .rpc_verifies_servers = rpc.verify_server_hostname == true,
      .gossip_encrypted = has_gossip_key && config.encrypt_verify_incoming,
      .remote_script_checks = config.enable_script_checks,
      .lacks_backups = in_cluster && config.snapshot_dir.empty() && config.snapshot_s3.bucket.empty(),
      .dns_lacks_token = config.ports.dns != agent::kPortOff && rights.dns && !can_answer_dns(*rights.dns)};
}

}  // namespace discovery::node
