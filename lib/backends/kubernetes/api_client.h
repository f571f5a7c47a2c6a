#pragma once

#include <functional>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lib/backends/kubernetes/access.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/net/dial/web_request.h"

namespace discovery::backends::kubernetes {

struct ApiRequest {
  std::string method = "GET";
  std::string path{};
  std::string what{};  ///< for errors: "listing leases"
  std::string content_type{};
  std::string body{};
  Duration timeout = std::chrono::seconds(15);  ///< for all attempts
  bool urgent = false;                          ///< does not queue behind other requests
  /// Makes it a watch: receives the body in pieces, and returns whether it wants more.
  std::function<bool(std::string_view)> on_body{};
};

/// Sends requests to the API server over HTTP/1.1. Each watch has a connection; other requests share some.
///
/// A request is repeated after 401 with fresh credentials, after Retry-After, and if an idle connection turns
/// out to be closed. So every write must carry a precondition. A write without a response fails with
/// kUnknownOutcome.
class ApiClient {
 public:
  /// The references outlive it.
  ApiClient(const Host& host, AccessSource& access);
  ~ApiClient();
  ApiClient(const ApiClient&) = delete;
  ApiClient& operator=(const ApiClient&) = delete;

  /// `done` gets the body of a successful response, from the loop, and may destroy the handle. Destroying it
  /// earlier cancels the request.
  [[nodiscard]] FollowerPtr send(ApiRequest request, Callback<std::string> done);
  /// The same without a handle.
  void send_detached(ApiRequest request, Callback<std::string> done);
  /// Asks whether the server and its storage work.
  void check_readiness(Callback<Unit> done);

  WallTime last_contact() const noexcept { return heard_wall_; }
  env::Env& env() const noexcept { return host_.env; }

 private:
  class Exchange;

  void start_queued();
  void pulse();
  void note_contact();

  const Host& host_;
  AccessSource& access_;
  health::Dialer dialer_;
  std::vector<std::unique_ptr<http1::ClientConnection>> idle_;
  std::list<Exchange*> queued_;  // for one of the shared connections
  std::size_t running_ = 0;
  std::set<Exchange*> watches_;
  Duration heard_at_{};
  WallTime heard_wall_{};
  const std::unique_ptr<env::Timer> pulse_timer_;
  std::list<FollowerPtr> detached_;
};

}  // namespace discovery::backends::kubernetes
