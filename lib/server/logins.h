#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>

#include <discovery/async.h>

#include "lib/auth/methods.h"
#include "lib/env/env.h"
#include "lib/health/dial.h"
#include "lib/model/backend.h"
#include "lib/model/command.h"
#include "lib/state/store.h"

namespace discovery::server {

/// Gives tokens for proofs (https://developer.hashicorp.com/consul/api-docs/acl#login-to-auth-method).
/// Threads: the loop's.
class Logins {
 public:
  /// Has a token made.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  /// `state` outlives it.
  Logins(env::Env& env, const state::Store& state, std::string datacenter, Propose propose);
  /// Whoever waits gets kCancelled.
  ~Logins();
  Logins(const Logins&) = delete;
  Logins& operator=(const Logins&) = delete;

  /// So many at a time; a further one gets kResourceExhausted.
  static constexpr std::size_t kMostUnderWay = 256;

  /// The outcome's details are the token, as AclRecords. `change` is kLogin, with the proof. Errors:
  /// kUnauthenticated (there is no such method), kPermissionDenied (no rule gives anything), and those of
  /// auth::Login.
  Async<model::Outcome> begin(const model::AclChange& change);

 private:
  struct UnderWay {
    std::unique_ptr<auth::Login> login;
    Async<model::Outcome>::Callback done;
  };
  void take(std::uint64_t number, const model::AuthMethod& method, std::string description,
            const Result<auth::Proven>& who);

  env::Env& env_;
  const state::Store& state_;
  const std::string datacenter_;
  const Propose propose_;
  health::Dialer dialer_;
  std::unordered_map<std::uint64_t, UnderWay> under_way_;
  std::uint64_t last_ = 0;
  const std::unique_ptr<env::Workers> workers_;
};

}  // namespace discovery::server
