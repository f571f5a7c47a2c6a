#pragma once

#include <memory>
#include <string>

#include "lib/model/backend.h"

namespace discovery::agent {

struct AclTokensConfig;

/// The requests that an agent makes for itself, with its agent token
/// (https://developer.hashicorp.com/consul/docs/agent/config/config-files#acl_tokens). It is not a Backend
/// and takes no Call, so a caller's request cannot be passed to it. Threads: the loop's.
class OwnRequests {
 public:
  /// Both outlive it. `tokens` may change; null stands for no tokens.
  OwnRequests(model::Backend& backend, const AclTokensConfig* tokens) : backend_(backend), tokens_(tokens) {}

  Async<model::Outcome> apply(model::Command command) const;
  Async<model::Answer> query(model::Query query, std::string datacenter = {}) const;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Sink& sink) const;
  /// False if they use the default token.
  bool has_own_token() const;
  /// The same backend without a token.
  OwnRequests anonymous() const { return {backend_, nullptr}; }

 private:
  model::Read own_read() const;

  model::Backend& backend_;
  const AclTokensConfig* tokens_;
};

/// The token that a registration came with, or else the default token. Never the agent token.
std::string registration_token(const std::string& token, const AclTokensConfig* tokens);

}  // namespace discovery::agent
