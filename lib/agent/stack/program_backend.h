#pragma once

#include <list>
#include <memory>
#include <string>
#include <utility>

#include "lib/model/backend.h"

namespace discovery::node {

/// The backend of the C++ API: calls without a token get the host program's. Threads: the loop's.
class ProgramBackend final : public model::Backend {
 public:
  /// `backend` outlives this object, which outlives its watches.
  ProgramBackend(model::Backend& backend, std::string token) : backend_(backend), token_(std::move(token)) {}

  /// Restarts the watches that used the previous token. Returns whether the token has changed.
  bool set_token(const std::string& token);

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

 private:
  class TokenWatch;

  model::Backend& backend_;
  std::string token_;
  std::list<TokenWatch*> watches_;
};

}  // namespace discovery::node
