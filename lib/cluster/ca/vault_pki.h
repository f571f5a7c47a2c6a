#pragma once

#include <functional>
#include <string>

#include "lib/cluster/ca/vault_client.h"

namespace discovery::mesh {

/// The operations of the mesh's CA on Vault's root and intermediate PKI secrets engines
/// (https://developer.hashicorp.com/vault/api-docs/secret/pki). Certificates and requests are PEM. Errors,
/// threads and destruction: as VaultClient.
class VaultPki {
 public:
  /// The names in a CA certificate.
  struct Subject {
    std::string common_name;
    std::string uri;
  };
  /// Turns a certificate signing request into a certificate.
  using Signer = std::function<Async<std::string>(std::string request)>;
  /// Fails if the certificate of a new intermediate must not stay.
  using Approver = std::function<Async<Unit>(const std::string& certificate)>;
  /// A certificate, or why the secrets engine did not sign it.
  struct Signature {
    std::string certificate;
    Status refusal;
  };

  VaultPki(env::Env& env, model::VaultConfig config, http1::ProxySettings proxies)
      : client_(env, std::move(config), std::move(proxies)) {}

  const VaultClient& client() const noexcept { return client_; }
  VaultClient& client() noexcept { return client_; }
  const model::VaultConfig& config() const noexcept { return client_.config(); }

  /// Mounts the intermediate path if it is absent and writes its role for leaves. Returns the certificate
  /// that signs there; empty if there is none.
  Async<std::string> prepare_intermediate();
  /// The root path's certificate, followed by its issuers; empty if there is none.
  Async<std::string> root_chain();
  /// Mounts the root path if it is absent, and generates a root. Fails if the path has an issuer or a key.
  Async<std::string> generate_root(const Subject& subject);
  /// Generates a key at the intermediate path, has `signer` certify it and makes it the default issuer. If
  /// `approve` then fails, a former issuer becomes the default again. The other one is deleted if possible.
  Async<Unit> replace_intermediate(const Subject& subject, Signer signer, Approver approve);

  /// Fails if the request does not reach the secrets engine.
  Async<Signature> sign_leaf(std::string request);
  /// Signs a CA certificate for the key of `request`; the result includes the root path's chain.
  Async<std::string> sign_intermediate(std::string request, const Subject& subject);
  /// Signs another self-signed root with this one.
  Async<std::string> cross_sign(std::string root);
  /// Deletes the intermediate path with its keys.
  Async<VaultReply> unmount_intermediate();

 private:
  Async<std::string> certificate_from(VaultRequest request);
  Async<VaultReply> generate(const model::VaultMount& mount, const std::string& path, const Subject& subject);
  Async<Unit> check_root_path_unused();
  Async<std::string> import_issuer(const VaultReply& key, const Signer& signer);
  Async<Unit> switch_issuer(const std::string& previous, const std::string& next, const Approver& approve);
  Async<VaultReply> make_default(const std::string& issuer);
  Async<VaultReply> delete_issuer(const std::string& issuer);

  VaultClient client_;
};

}  // namespace discovery::mesh
