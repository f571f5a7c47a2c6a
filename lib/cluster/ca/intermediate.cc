#include "lib/cluster/ca/intermediate.h"

#include <utility>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/strings.h"

namespace discovery::mesh {

std::string intermediate_key_id(const model::CaRules& rules) {
  std::string id = base::sha256_hex(rules.private_key + "," + rules.root_cert + "," + rules.private_key_type +
                                    "," + std::to_string(rules.private_key_bits) + ",false");
  for (std::size_t at = 2; at < id.size(); at += 3) id.insert(at, 1, ':');
  return id;
}

const model::CaKey* find_intermediate(const model::CaRoot& root, const std::vector<model::CaKey>& keys) {
  if (root.intermediate_certs.empty()) return nullptr;
  for (const model::CaKey& key : keys) {
    if (base::trim(key.intermediate_cert) == base::trim(root.intermediate_certs.back())) return &key;
  }
  return nullptr;
}

Result<tls::SigningRequest> request_intermediate(const model::CaRules& rules,
                                                 const std::string& trust_domain) {
  auto key = tls::make_private_key(rules.private_key_type, rules.private_key_bits);
  if (!key.ok()) return key.status();
  auto request = tls::make_intermediate_request("spiffe://" + trust_domain, *key);
  if (!request.ok()) return request.status();
  return tls::SigningRequest{*std::move(request), *std::move(key)};
}

Result<tls::CertificateFacts> inspect_intermediate(const model::CaKey& key) {
  const auto root = tls::inspect_certificate(key.root_cert);
  if (!root.ok()) return root.status();
  auto facts = tls::inspect_certificate(key.intermediate_cert);
  if (!facts.ok()) return facts.status();
  if (!facts->authority) return invalid_argument("the intermediate is not a CA certificate");
  if (!root->key_id.empty() && facts->issuer_key_id != root->key_id)
    return invalid_argument("the intermediate was not issued by the active root");
  const auto issuer = tls::load_issuer({key.intermediate_cert, key.private_key});
  if (!issuer.ok()) return issuer.status();
  if (!tls::has_matching_key(**issuer)) return invalid_argument("the intermediate is for another key");
  return facts;
}

bool needs_renewal(const model::CaKey& key, Moment now) {
  const auto facts = inspect_intermediate(key);
  return !facts.ok() || std::chrono::floor<std::chrono::seconds>(now) >=
                            facts->not_before + (facts->not_after - facts->not_before) / 2;
}

}  // namespace discovery::mesh
