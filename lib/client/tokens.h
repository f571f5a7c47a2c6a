#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "lib/acl/authorizer.h"
#include "lib/env/env.h"
#include "lib/model/backend.h"

namespace discovery::client {

/// What tokens may do with a client agent itself: its services, its members, its log. The servers say it,
/// and are believed for a while; what is asked of them they decide themselves, each time.
///
/// Threads: the loop's. Blocks: never.
class Tokens {
 public:
  /// As the keys of `acl` (https://developer.hashicorp.com/consul/docs/agent/config/config-files#acl).
  struct Options {
    bool enabled = false;
    bool default_allow = true;
    std::string down_policy = "extend-cache";
    Duration ttl = std::chrono::seconds(30);
    std::string agent_recovery{};
    std::string datacenter{}, node{};
  };
  /// So many tokens are remembered.
  static constexpr std::size_t kMostKnown = 4096;

  /// `servers` has answered all before this goes.
  Tokens(env::Env& env, model::Backend& servers, Options options)
      : env_(env), servers_(servers), options_(std::move(options)) {}

  /// The answer to model::GetIdentity. kUnauthenticated, kPermissionDenied.
  Async<model::Answer> identify(const std::string& secret);
  void set_recovery_token(std::string secret) { options_.agent_recovery = std::move(secret); }

 private:
  struct Known {
    model::Answer identity;
    model::AclTokenPtr token;
    Duration until{};
  };

  Result<model::Answer> take(const std::string& secret, const Result<model::Answer>& records);
  model::Answer make(std::string accessor, const acl::Rules& rules, bool default_allow);
  const Known* find(const std::string& secret) const;

  env::Env& env_;
  model::Backend& servers_;
  Options options_;
  std::map<std::string, Known> known_;
  std::uint64_t last_number_ = 0;
};

}  // namespace discovery::client
