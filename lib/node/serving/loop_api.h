#pragma once

#include <string>

#include "lib/cluster/server/requests/caller_backend.h"
#include "lib/frontend/http/api.h"
#include "lib/net/http1/relay.h"
#include "lib/node/serving/loop_backend.h"

namespace discovery::node {

/// The HTTP API on a serving loop. It handles keys, transactions, the catalog and health itself, and relays
/// other routes to the main loop. Threads: that loop's. Destroy it after Loops::stop().
class LoopApi final : public http1::Handler {
 public:
  /// All of them exist until Loops::stop().
  struct Parts {
    http::Api& main;
    model::Backend& backend;  ///< without limits
    server::Server* server;   ///< null on a client agent
    server::CallerLimits limits;
  };

  LoopApi(env::Loop& loop, const Parts& parts);

  std::uint64_t body_limit(const http1::Request& head) override { return api_.body_limit(head); }
  bool is_anonymous(http1::Request& request) override { return api_.is_anonymous(request); }
  bool streams_body(const http1::Request& head) override { return api_.streams_body(head); }
  void handle(http1::Request& request, http1::Responder responder) override;

  void set_default_token(const std::string& token) { default_token_ = token; }
  /// Threads: any.
  void flush_metrics() { timings_.flush(); }

 private:
  std::string default_token_;
  metrics::Buffer timings_;
  LoopBackend backend_;
  server::CallerBackend limited_;
  http::Api api_;
  http1::Relay relay_;
};

}  // namespace discovery::node
