#pragma once

#include "lib/frontend/dataplane/methods.h"
#include "lib/net/grpc/server.h"

namespace discovery::audit {
class Log;
}  // namespace discovery::audit

namespace discovery::dataplane {

/// Serves server_methods() while it exists. Threads: the loop's.
class Service {
 public:
  /// How often a stream's token and content are checked.
  static constexpr Duration kStreamInterval = std::chrono::seconds(1);

  /// `tokens` resolves tokens, without rate limits. The references outlive it.
  Service(env::Env& env, grpc::Server& server, model::Backend& tokens, Context context,
          audit::Log* audit = nullptr);
  ~Service();
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

 private:
  class Handler;

  env::Env& env_;
  grpc::Server& server_;
  model::Backend& tokens_;
  const Context context_;
  audit::Log* const audit_;
};

}  // namespace discovery::dataplane
