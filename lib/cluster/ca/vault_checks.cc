#include "lib/cluster/ca/vault_checks.h"

#include <algorithm>
#include <vector>

#include "lib/cluster/ca/trial.h"
#include "lib/foundation/base/strings.h"

namespace discovery::mesh {
namespace {

using tls::CertificateFacts;

bool names_only(const CertificateFacts& facts, const std::string& uri) {
  return facts.uris.size() == 1 && base::equal_ignoring_case(facts.uris[0], uri);
}

}  // namespace

Status vault_failure(const std::string& what) { return {Code::kInternal, "Vault: " + what}; }

Result<CertificateFacts> check_signer(const std::string& certificate, const std::string& root,
                                      const std::string& uri) {
  const Result<CertificateFacts> issuer = tls::inspect_certificate(root);
  if (!issuer.ok()) return issuer.status();
  Result<CertificateFacts> facts = tls::inspect_certificate(certificate);
  if (!facts.ok() || !facts->authority || !names_only(*facts, uri))
    return vault_failure("the intermediate is not a CA certificate for " + uri);
  if (facts->key_id == issuer->key_id || (!issuer->key_id.empty() && facts->issuer_key_id != issuer->key_id))
    return vault_failure("the intermediate was not issued by the active root");
  return facts;
}

std::string trust_domain_uri(const std::string& cluster_id) {
  return "spiffe://" + base::to_lower(cluster_id) + ".consul";
}

Status check_owner(const CertificateFacts& facts, const std::string& path, const model::Authority& own,
                   const std::string& cluster_id, bool secondary, const model::AuthorityPtr& primary) {
  const auto holds = [&](const std::string& what) {
    return vault_failure("IntermediatePKIPath " + base::go_quote(path) + " holds the intermediate of " +
                         what + "; each datacenter needs its own path");
  };
  const auto signs_for = [&](const model::Authority& authority) {
    return authority.active_root() != nullptr && authority.active_root()->signing_key_id == facts.key_id;
  };
  if (!names_only(facts, trust_domain_uri(cluster_id)) &&
      !names_only(facts, trust_domain_uri(own.config.cluster_id)))
    return holds("another cluster (" + base::go_quote(facts.uris.empty() ? "" : facts.uris[0]) + ")");
  const bool named_primary = !facts.hosts.empty() && facts.hosts[0].starts_with("pri-");
  if (secondary && ((primary && signs_for(*primary)) || (named_primary && !signs_for(own))))
    return holds("the primary datacenter");
  return {};
}

Status check_lifetime(const model::CaRoot& root, const CertificateFacts& signer, Moment now,
                      Duration leaf_ttl) {
  Status status = check_outlives_leaf("the root", root.not_after, now, leaf_ttl);
  if (status.ok())
    status = check_outlives_leaf(
        "the intermediate, which IntermediateCertTTL and the root path's max_lease_ttl limit,",
        format_time(signer.not_after), now, leaf_ttl);
  return status.ok() ? status : vault_failure(status.message());
}

Moment renewal_time(const model::CaRoot& root, const CertificateFacts& facts, Duration leaf_ttl) {
  constexpr std::chrono::sys_seconds kLatest(std::chrono::sys_days(std::chrono::year(2200) / 1 / 1));
  if (format_time(facts.not_after) >= root.not_after) return kLatest;
  const std::chrono::seconds lifetime = facts.not_after - facts.not_before;
  const std::chrono::seconds full_leaves = lifetime - std::chrono::ceil<std::chrono::seconds>(leaf_ttl);
  return std::min(facts.not_before + std::min(lifetime / 2, std::max(full_leaves, lifetime / 4)), kLatest);
}

Result<CertificateFacts> check_issued_leaf(const std::string& certificate, const std::string& uri) {
  Result<CertificateFacts> facts = tls::inspect_certificate(certificate);
  const auto has_slash = [](const std::string& host) { return host.find('/') != std::string::npos; };
  if (!facts.ok() || facts->authority || facts->uris != std::vector{uri} ||
      std::any_of(facts->hosts.begin(), facts->hosts.end(), has_slash))
    return vault_failure("the issued certificate is not a leaf for " + uri + " alone");
  return facts;
}

}  // namespace discovery::mesh
