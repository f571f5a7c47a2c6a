#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"

namespace discovery::node {

/// The id of a node that follows from its machine, as Consul derives it with `disable_host_node_id = false`:
/// a UUID of the first bytes of the SHA-512 digest of the machine's own. The arguments are what
/// /sys/class/dmi/id/product_uuid and /etc/machine-id hold; the first that says something counts. Nothing if
/// that is no UUID. Pure.
std::optional<std::string> node_id_of_host(std::string_view product_uuid, std::string_view machine_id);

/// The node's id: as configured, else the one that was kept in the data directory, else a new one that is
/// kept from now on: the machine's if the configuration wants it and there is one, or a random one. Blocks on
/// the disk. Errors: kInvalidArgument if what was kept is no id, and those of Files.
Result<std::string> find_node_id(env::Env& env, const agent::Config& config);

// --- agent tokens ------------------------------------------------------------------------------------------
// What an agent asks with when it asks for itself, by what it is for
// (https://developer.hashicorp.com/consul/api-docs/agent#update-acl-tokens).

/// The token of a name that the API has for it, also of a former one; null if there is none. Pure.
std::string* find_token(agent::AclTokensConfig& tokens, std::string_view name);

/// Takes those that were set by the API before, if they are kept: they win over the configuration's. Blocks:
/// reads a small file. kDataLoss: it cannot be read; the message says what to do.
Status load_tokens(env::Env& env, agent::Config& config);

/// Keeps those that the API has set, if they are to be kept. Blocks: writes a small file, for its owner's
/// eyes.
Status save_tokens(env::Env& env, const agent::Config& config);

// --- own backend -------------------------------------------------------------------------------------------

/// The state as an agent asks it for itself: what names no token goes with one of the agent's own
/// (https://developer.hashicorp.com/consul/docs/agent/config/config-files#acl_tokens). Threads: the loop's.
class OwnBackend final : public model::Backend {
 public:
  /// Both outlive it; `tokens` may change.
  OwnBackend(model::Backend& backend, const agent::AclTokensConfig& tokens)
      : backend_(backend), tokens_(tokens) {}

  Async<model::Outcome> apply(model::Command command, Call call) override {
    if (call.token.empty()) call.token = speaks_for_service(command) ? tokens_.default_token : own();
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
  const std::string& own() const { return tokens_.agent.empty() ? tokens_.default_token : tokens_.agent; }
  static bool speaks_for_service(const model::Command& command) {
    const auto* entity = std::get_if<model::RegisterCommand>(&command);
    return entity != nullptr && entity->service;
  }

  model::Backend& backend_;
  const agent::AclTokensConfig& tokens_;
};

}  // namespace discovery::node
