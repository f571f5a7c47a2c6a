#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>

#include <discovery/async.h>

#include "lib/cluster/auth/method_config.h"
#include "lib/cluster/auth/methods.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/command.h"
#include "lib/net/http1/proxy.h"

namespace discovery::server {

/// Gives tokens for proofs (https://developer.hashicorp.com/consul/api-docs/acl#login-to-auth-method).
/// Threads: the loop's.
class Logins {
 public:
  /// Has a token made.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  /// `state` outlives it.
  Logins(env::Env& env, const state::Store& state, std::string datacenter, Propose propose,
         const http1::ProxySettings& proxies = {});
  /// Whoever waits gets kCancelled.
  ~Logins();
  Logins(const Logins&) = delete;
  Logins& operator=(const Logins&) = delete;

  /// So many at a time; a further one gets kResourceExhausted.
  static constexpr std::size_t kMostUnderWay = 256;
  /// So many browsers may be with providers of OpenID Connect, and for so long; for a further one the oldest
  /// is forgotten.
  static constexpr std::size_t kMostFlows = 4096;
  static constexpr Duration kFlowLifetime = std::chrono::minutes(10);

  /// The outcome's details are the token, as AclRecords. `change` is kLogin, with the proof, or kBeginLogin.
  /// Errors: kUnauthenticated (there is no such method), kPermissionDenied (no rule gives anything), and
  /// those of auth::Login.
  Async<model::Outcome> begin(const model::AclChange& change);
  /// What a proof says of somebody, by a method that need not be the state's.
  Async<auth::Proven> prove(model::AuthMethodPtr method, std::string bearer, auth::OidcFlow flow = {});

  /// Each may hold a connection to its provider.
  std::size_t under_way() const noexcept { return under_way_.size(); }
  /// `has_descriptor` is asked for each login, which otherwise gets kResourceExhausted.
  void set_budget(std::function<bool()> has_descriptor) { has_descriptor_ = std::move(has_descriptor); }

 private:
  struct UnderWay {
    std::unique_ptr<auth::Login> login;
    UniqueFunction<void()> cancel;
  };
  struct Flow {
    auth::OidcFlow secrets;
    std::string method, client_nonce, description;
    Duration until;
  };

  template <class T, class Begin>
  Async<T> run(Begin begin);
  Async<model::Outcome> begin_flow(const model::AuthMethodPtr& method, const model::AclChange& change);
  Async<model::Outcome> make_token(const model::AuthMethod& method, std::string description,
                                   const auth::Proven& who);

  env::Env& env_;
  const state::Store& state_;
  const std::string datacenter_;
  const Propose propose_;
  std::function<bool()> has_descriptor_;
  const std::unique_ptr<auth::Providers> providers_;
  std::unordered_map<std::uint64_t, UnderWay> under_way_;
  std::list<Flow> flows_;  ///< the oldest first
  std::uint64_t last_ = 0;
  const std::unique_ptr<env::Workers> workers_;
};

}  // namespace discovery::server
