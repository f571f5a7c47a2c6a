#pragma once

#include <memory>
#include <string>
#include <variant>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/agent/local/config.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"

namespace discovery::node {

/// The state as an agent asks it for itself: what names no token goes with one of the agent's own
/// (https://developer.hashicorp.com/consul/docs/agent/config/config-files#acl_tokens). Threads: the loop's.
class OwnBackend final : public model::Backend {
 public:
  /// Both outlive it; `tokens` may change.
  OwnBackend(model::Backend& backend, const agent::AclTokensConfig& tokens)
      : backend_(backend), tokens_(tokens) {}

  Async<model::Outcome> apply(model::Command command, Call call) override {
    if (call.token.empty()) call.token = speaks_for_service(command) ? program_token(tokens_) : own();
    return backend_.apply(std::move(command), std::move(call));
  }
  Async<model::Answer> query(model::Query query, model::Read read) override {
    if (read.call.token.empty()) read.call.token = own();
    return backend_.query(std::move(query), std::move(read));
  }
  Async<model::SessionPtr> renew_session(std::string id, Call call) override {
    if (call.token.empty()) call.token = own();
    return backend_.renew_session(std::move(id), std::move(call));
  }
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read,
                                            model::Sink& sink) override {
    if (read.call.token.empty()) read.call.token = own();
    return backend_.watch(std::move(query), std::move(read), sink);
  }

 private:
  const std::string& own() const { return agent_token(tokens_); }
  static bool speaks_for_service(const model::Command& command) {
    const auto* entity = std::get_if<model::RegisterCommand>(&command);
    return entity != nullptr && entity->service;
  }

  model::Backend& backend_;
  const agent::AclTokensConfig& tokens_;
};

}  // namespace discovery::node
