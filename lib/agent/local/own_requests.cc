#include "lib/agent/local/own_requests.h"

#include <utility>

#include "lib/agent/local/config.h"

namespace discovery::agent {

model::Read OwnRequests::own_read() const {
  model::Read read;
  if (tokens_ != nullptr) read.call.token = agent_token(*tokens_).secret();
  return read;
}

bool OwnRequests::has_own_token() const { return tokens_ != nullptr && !tokens_->agent.empty(); }

Async<model::Outcome> OwnRequests::apply(model::Command command) const {
  return backend_.apply(std::move(command), own_read().call);
}

Async<model::Answer> OwnRequests::query(model::Query query, std::string datacenter) const {
  model::Read read = own_read();
  read.call.datacenter = std::move(datacenter);
  return backend_.query(std::move(query), std::move(read));
}

std::unique_ptr<model::WatchHandle> OwnRequests::watch(model::Query query, model::Sink& sink) const {
  return backend_.watch(std::move(query), own_read(), sink);
}

std::string registration_token(const std::string& token, const AclTokensConfig* tokens) {
  return token.empty() && tokens != nullptr ? program_token(*tokens) : token;
}

}  // namespace discovery::agent
