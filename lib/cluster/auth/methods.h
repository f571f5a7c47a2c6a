#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/acl/acl.h"

namespace discovery::auth {

class Providers;

// --- jwt ---------------------------------------------------------------------------------------------------
// JSON web tokens (RFC 7519): what they say, and whether they may say it. Pure.

/// The longest token that is looked at.
inline constexpr std::size_t kMaxToken = 64U << 10;

/// A token that was taken apart; nobody has looked at its signature yet.
struct Jwt {
  std::string algorithm{};
  std::string key_id{};
  std::string text{};  ///< what is signed
  std::string signature{};
  hcl::Value claims{};
};

/// kInvalidArgument in the words of Consul's parser.
Result<Jwt> parse_jwt(std::string_view text);

/// What is asked of a token's claims
/// (https://developer.hashicorp.com/consul/docs/security/acl/auth-methods/jwt).
struct ClaimRules {
  std::string issuer{};  ///< empty: any
  std::vector<std::string> audiences{};
  /// \name Where a token does not say when it begins or ends, and for clocks that differ
  /// 0: the default; below: none.
  /// @{
  Duration expiration_leeway{};
  Duration not_before_leeway{};
  Duration clock_skew_leeway{};
  /// @}
};

/// kInvalidArgument with Consul's text: it is not for us, or not now.
Status check_claims(const hcl::Value& claims, const ClaimRules& rules, std::chrono::seconds now);

/// A claim, by its name or a JSON pointer (RFC 6901) such as "/nested/group"; null if there is none.
const hcl::Value* find_claim(const hcl::Value& claims, std::string_view name);

/// A text, number or truth as text; false for anything else.
bool to_text(const hcl::Value& value, std::string& text);

// --- method config -----------------------------------------------------------------------------------------
// The configurations of auth methods, by their types. Pure.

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

// --- methods -----------------------------------------------------------------------------------------------
// Ways to get a token for a proof that somebody else gave: JSON web tokens, with keys that are known or are
// fetched, and service accounts of Kubernetes
// (https://developer.hashicorp.com/consul/docs/security/acl/auth-methods).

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
};

/// What a token's claims come to. kInvalidArgument: one that is mapped is no text or list of texts, and a
/// selector that speaks against it would fit. Pure.
Result<Proven> take_claims(const hcl::Value& claims, const JwtConfig& config);

/// Whether there are auth methods of a type.
bool is_method_type(std::string_view type);

/// Whether a method's configuration is complete. kInvalidArgument with Consul's text. Blocks: reads keys,
/// which takes some 100 µs, and loads OpenSSL the first time.
Status check_method(const model::AuthMethod& method);

/// Whether a rule fits to its method. Likewise. Pure.
Status check_rule(const model::BindingRule& rule, const model::AuthMethod& method);

/// What somebody gets who has logged in: what all rules that fit say together. `find_role` returns the ID of
/// a role, or an empty text if there is none of that name, which is then left out. kInvalidArgument: a rule
/// names what cannot be. Pure.
Status bind(const std::vector<model::BindingRulePtr>& rules, const Proven& who, std::string_view datacenter,
            const std::function<std::string(const std::string& role)>& find_role, model::AclToken& token);

/// Whether somebody is as an assertion of auto_config says, a selector in which ${node} stands for the name
/// that he asks for. Pure.
bool holds(const std::string& assertion, const std::string& node, const Proven& who);

/// What ties the two steps of a login by OpenID Connect together
/// (https://openid.net/specs/openid-connect-core-1_0.html#CodeFlowAuth).
struct OidcFlow {
  std::string redirect_uri{};
  std::string state{}, nonce{};  ///< by chance
  std::string verifier{};        ///< likewise (RFC 7636)
};

/// Somebody's proof being looked at. Destroying it cancels it: its callback then never runs. Threads: the
/// loop's. Cryptography runs off it.
class Login {
 public:
  using Done = UniqueFunction<void(Result<Proven>)>;

  virtual ~Login() = default;
  /// Errors: kInvalidArgument with Consul's text, kUnavailable (who knows the keys could not be asked).
  static std::unique_ptr<Login> begin(env::Env& env, env::Workers& workers, Providers& providers,
                                      const model::AuthMethod& method, const std::string& bearer, Done done,
                                      OidcFlow flow = {});

  /// The step before that of OpenID Connect: the URL at which a browser gets the code, which is the proof
  /// then. Likewise.
  static std::unique_ptr<Login> direct(env::Env& env, Providers& providers, const model::AuthMethod& method,
                                       const OidcFlow& flow, UniqueFunction<void(Result<std::string>)> done);
};

/// What selectors may name.
template <class Archive, codec::Described<Proven::Account> R>
void describe(Archive& archive, R& account) {
  archive.field("namespace", account.name_space);
  archive.field("name", account.name);
  archive.field("uid", account.uid);
}
template <class Archive, codec::Described<Proven> R>
void describe(Archive& archive, R& who) {
  archive.field("value", who.values);
  archive.field("list", who.lists);
  archive.field("serviceaccount", who.account);
}

}  // namespace discovery::auth
