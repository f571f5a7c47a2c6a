#pragma once

/// \file
/// Checks of the certificates that Vault holds or returns. Errors are kInternal and name Vault. Threads: any.
/// Blocks: functions that take PEM text, to parse it.

#include <string>

#include "lib/cluster/ca/certificates.h"
#include "lib/model/forward.h"

namespace discovery::mesh {

/// An error that names Vault.
Status vault_failure(const std::string& what);

/// The URI in the CA certificates of a cluster.
std::string trust_domain_uri(const std::string& cluster_id);

/// Whether a certificate can sign this trust domain's leaves under `root`.
Result<tls::CertificateFacts> check_signer(const std::string& certificate, const std::string& root,
                                           const std::string& uri);

/// Fails if the intermediate at `path` belongs to another cluster or, in a secondary, to the primary. Its
/// name tells that while the primary's roots are unknown.
Status check_owner(const tls::CertificateFacts& facts, const std::string& path, const model::Authority& own,
                   const std::string& cluster_id, bool secondary, const model::AuthorityPtr& primary);

/// Fails if a leaf that is signed now would outlive the root or the intermediate.
Status check_lifetime(const model::CaRoot& root, const tls::CertificateFacts& signer, Moment now,
                      Duration leaf_ttl);

/// Half of the lifetime, or sooner if a leaf would outlive the intermediate, but not before a quarter. Never
/// if it ends with the root.
Moment renewal_time(const model::CaRoot& root, const tls::CertificateFacts& facts, Duration leaf_ttl);

/// Vault takes the names from the request by its own rules, so the result is checked too.
Result<tls::CertificateFacts> check_issued_leaf(const std::string& certificate, const std::string& uri);

}  // namespace discovery::mesh
