#include "lib/frontend/proxy/mesh_tls.h"

#include <utility>

#include "lib/agent/proxycfg/authorize.h"

namespace discovery::proxy {
namespace {

Result<std::shared_ptr<const tls::Context>> make_context(tls::Context::Options options, bool serves,
                                                         const model::ConfigEntryPtr& mesh) {
  options.serves = serves;
  // As in Envoy, outgoing connections use TLS 1.2 by default. It resumes a session without a key exchange.
  tls::Context::ProxyOptions proxy{.only_1_2 = !serves};
  if (mesh) {
    const model::Part rules = mesh->root().record("TLS").record(serves ? "Incoming" : "Outgoing");
    const std::string_view max = rules.text("TLSMaxVersion");
    if (max == "TLSv1_0" || max == "TLSv1_1")
      return invalid_argument("the mesh entry's TLSMaxVersion is below TLS 1.2");
    options.only_1_3 = rules.text("TLSMinVersion") == "TLSv1_3";
    const bool servers_need_1_3 =
        mesh->root().record("TLS").record("Incoming").text("TLSMinVersion") == "TLSv1_3";
    if (options.only_1_3 || servers_need_1_3 || max == "TLSv1_3") proxy.only_1_2 = false;
    if (max == "TLSv1_2") proxy.only_1_2 = true;
    for (const std::string_view suite : rules.texts("CipherSuites"))
      options.cipher_suites.emplace_back(suite);
  }
  if (options.cipher_suites.empty()) {
    for (const char* cipher : {"AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305_SHA256"}) {
      for (const char* key : {"TLS_ECDHE_ECDSA_WITH_", "TLS_ECDHE_RSA_WITH_"})
        options.cipher_suites.push_back(std::string(key) + cipher);
    }
  }
  return tls::Context::create_for_proxy(options, proxy);
}

}  // namespace

Status MeshTls::update(const proxycfg::ProxyConfig& config) {
  const model::Leaf& leaf = *config.identities.at(std::string(config.name())).leaf;
  std::map<std::string, std::string> roots = {{"", proxycfg::trusted_roots(config)}};
  for (const auto& [name, peer] : config.peers) roots[name] = peer.pem();
  const model::ConfigEntryPtr mesh = config.entry(model::kMesh, "mesh");
  std::string inputs = leaf.certificate + (mesh ? hcl::to_json(mesh->content) : "");
  for (const auto& [peer, pem] : roots) inputs.append(peer).append(pem);
  if (std::exchange(inputs_, inputs) == inputs) return status_;

  status_ = {};
  const auto make = [&](const std::string& pem, bool serves) -> std::shared_ptr<const tls::Context> {
    // Without roots, the context would trust the system's.
    const auto made =
        pem.empty()
            ? invalid_argument("the mesh has no CA roots")
            : make_context({.ca_text = pem, .identity_text = leaf.certificate + '\n' + leaf.private_key},
                           serves, mesh);
    if (status_.ok()) status_ = made.status();
    return made.ok() ? *made : nullptr;
  };
  server_ = make(roots[""], true);
  clients_.clear();
  for (const auto& [peer, pem] : roots) clients_[peer] = make(pem, false);
  return status_;
}

std::shared_ptr<const tls::Context> MeshTls::client(const std::string& peer) const {
  const auto found = clients_.find(peer);
  return found == clients_.end() ? nullptr : found->second;
}

}  // namespace discovery::proxy
