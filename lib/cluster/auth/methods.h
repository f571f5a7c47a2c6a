#pragma once

/// \file
/// Ways to get a token for a proof that somebody else gave: JSON web tokens, with keys that are known or are
/// fetched, and service accounts of Kubernetes
/// (https://developer.hashicorp.com/consul/docs/security/acl/auth-methods).

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/auth/method_config.h"
#include "lib/foundation/codec/describe.h"
#include "lib/foundation/env/env.h"
#include "lib/model/acl/acl.h"

namespace discovery::auth {

class Providers;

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
