#include "lib/agent/proxycfg/peer_checks.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "lib/agent/proxycfg/peer_roots.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/model/mesh/peering.h"

namespace discovery::proxycfg {
namespace {

bool is_plain_label(std::string_view label) {
  return !label.empty() && std::all_of(label.begin(), label.end(), [](char c) {
    return base::is_digit(c) || (base::to_lower(c) >= 'a' && base::to_lower(c) <= 'z') || c == '-' ||
           c == '_';
  });
}

/// With exactly two labels, no trust domain lies inside another.
bool is_trust_domain(std::string_view name) {
  return is_plain_name(name) && std::count(name.begin(), name.end(), '.') == 1;
}

Result<PeerTrust> check_bundle(const model::TrustBundle& bundle) {
  if (!is_trust_domain(bundle.trust_domain)) return invalid_argument("its trust domain is malformed");
  const std::string partition = bundle.exported_partition == "default" ? "" : bundle.exported_partition;
  if (!partition.empty() && !is_plain_name(partition)) return invalid_argument("its partition is malformed");
  Result<std::vector<std::string>> roots = normalize_peer_roots(bundle.root_pems);
  if (!roots.ok()) return roots.status();
  return PeerTrust{bundle.peer, base::to_lower(bundle.trust_domain), partition, *std::move(roots)};
}

bool is_peer_uri(std::string_view uri, const PeerTrust& peer) {
  constexpr std::size_t kMaxBytes = 2048;  // as the SPIFFE standard has it
  return uri.size() <= kMaxBytes && uri.starts_with("spiffe://" + peer.trust_domain + "/") &&
         std::all_of(uri.begin(), uri.end(), [](char c) { return c > ' ' && c <= '~'; });
}

/// The local servers set this tag from 240.0.0.0/4. All other tagged addresses are the peer's choice.
std::string assigned_address(const model::ServiceInstance& service) {
  const auto found = service.tagged_addresses.find(std::string(model::kVirtualTag));
  if (service.kind != model::kConnectProxy || found == service.tagged_addresses.end()) return {};
  const std::string& address = found->second.address;
  return address.find('.') == 3 && address >= "240." ? address : std::string();
}

}  // namespace

bool is_plain_name(std::string_view name) {
  constexpr std::size_t kMaxBytes = 255;
  if (name.empty() || name.size() > kMaxBytes) return false;
  const std::vector<std::string_view> labels = base::split(name, '.');
  return std::all_of(labels.begin(), labels.end(), is_plain_label);
}

bool is_peering_server_name(std::string_view name) {
  if (!is_plain_name(name)) return false;
  const std::vector<std::string_view> labels = base::split(name, '.');
  return labels.size() == 5 && labels[0] == "server" && labels[2] == "peering";
}

std::optional<model::ServiceAddress> parse_server_address(std::string_view text) {
  const base::AddressParts address = base::split_address(text);
  const std::uint16_t port = base::parse_port(address.port.value_or("")).value_or(0);
  if (port == 0) return std::nullopt;
  return model::ServiceAddress{std::string(address.host), port};
}

std::vector<Result<PeerTrust>> check_bundles(model::TrustBundles bundles) {
  std::stable_sort(bundles.begin(), bundles.end(),
                   [](const auto& a, const auto& b) { return a->index.create < b->index.create; });
  std::vector<Result<PeerTrust>> results;
  std::map<std::string, PeerTrust> owners;
  for (const model::TrustBundlePtr& bundle : bundles) {
    Result<PeerTrust> trust = check_bundle(*bundle);
    if (trust.ok()) {
      const PeerTrust& owner = owners.try_emplace(trust->trust_domain, *trust).first->second;
      if (std::includes(trust->roots.begin(), trust->roots.end(), owner.roots.begin(), owner.roots.end())) {
        trust->roots = owner.roots;
      } else {
        trust = invalid_argument("its trust domain belongs to peer " + base::go_quote(owner.name));
      }
    }
    if (!trust.ok())
      trust = invalid_argument("peer " + base::go_quote(bundle->peer) +
                               " is not trusted: " + trust.status().message());
    results.push_back(std::move(trust));
  }
  return results;
}

Result<ImportedService> check_import(const model::CheckServiceNodes& instances, const PeerTrust& peer) {
  constexpr std::size_t kMaxUris = 64;
  for (const model::CheckServiceNode& instance : instances) {
    const auto& meta = instance.service->connect.peer_meta;
    if (!meta) continue;
    if (meta->sni.empty() || !is_plain_name(meta->sni.front()) ||
        !meta->sni.front().ends_with(".external." + peer.trust_domain))
      return invalid_argument("its server name is malformed or outside the peer's trust domain");
    const std::vector<std::string>& uris = meta->spiffe_ids;
    if (uris.empty() || uris.size() > kMaxUris ||
        !std::all_of(uris.begin(), uris.end(),
                     [&](const std::string& uri) { return is_peer_uri(uri, peer); }))
      return invalid_argument("it needs 1 to 64 SPIFFE IDs, all in the peer's trust domain");
    return ImportedService{meta->sni.front(),
                           {uris.begin(), uris.end()},
                           model::is_http_like(meta->protocol) ? meta->protocol : "tcp",
                           assigned_address(*instance.service)};
  }
  return Status(Code::kNotFound, "the peer does not export it, or has no mesh gateway");
}

}  // namespace discovery::proxycfg
