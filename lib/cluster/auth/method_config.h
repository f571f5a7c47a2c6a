#pragma once

/// \file
/// The configurations of auth methods, by their types. Pure.

#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/auth/jwt.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/acl/acl.h"

namespace discovery::auth {

inline constexpr std::string_view kJwt = "jwt";
inline constexpr std::string_view kKubernetes = "kubernetes";

/// \name What binding rules bind
/// @{
inline constexpr std::string_view kBindsService = "service";
inline constexpr std::string_view kBindsNode = "node";
inline constexpr std::string_view kBindsRole = "role";
/// @}

/// Whose tokens count, and what is taken from them.
struct JwtConfig {
  std::vector<std::string> keys{};  ///< PEM
  std::string jwks_url{}, jwks_ca{};
  std::string discovery_url{}, discovery_ca{};
  std::vector<std::string> algorithms{};
  std::map<std::string, std::string> claim_mappings{}, list_claim_mappings{};
  ClaimRules rules{};
  /// \name Of OpenID Connect
  /// @{
  std::string client_id{}, client_secret{};
  std::vector<std::string> scopes{}, acr_values{}, redirect_uris{};
  /// @}
};
/// kInvalidArgument with Consul's text.
Result<JwtConfig> read_jwt_config(const model::AuthMethod& method);

/// Replaces check_claims() for methods with a discovery URL: the issuer must be that provider, and `exp` is
/// required. BoundIssuer and the leeways do not apply. kInvalidArgument.
Status check_oidc_claims(const hcl::Value& claims, const JwtConfig& config, std::chrono::seconds now);

/// Who is asked about service accounts.
struct KubernetesConfig {
  std::string host{}, ca{};
  std::string token{};  ///< what it is asked with
};
Result<KubernetesConfig> read_kubernetes_config(const model::AuthMethod& method);

/// What a proof says of somebody. Binding rules select by it, and name things after it.
struct Proven {
  struct Account {
    std::string name_space{};
    std::string name{};
    std::string uid{};
  };
  std::map<std::string, std::string> values{};
  std::map<std::string, std::vector<std::string>> lists{};
  Account account{};
  /// Mapped names whose claim is absent. Selectors do not see them; templates expand them to nothing.
  std::vector<std::string> absent_values{};
  /// The claim `sub`, or else the mapped claims; for Kubernetes, the user name of the service account.
  std::string subject{};
};

/// What a token's claims come to. kInvalidArgument: one that is mapped is no text or list of texts, and a
/// selector that speaks against it would fit. Pure.
Result<Proven> take_claims(const hcl::Value& claims, const JwtConfig& config);

}  // namespace discovery::auth
