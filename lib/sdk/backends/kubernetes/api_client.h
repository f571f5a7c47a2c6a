#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/base/lifetime.h"
#include "lib/net/dial/web_request.h"
#include "lib/sdk/backends/driver/address_rotation.h"
#include "lib/sdk/backends/kubernetes/access.h"

namespace discovery::backends::kubernetes {

struct ApiRequest {
  std::string method = "GET";
  std::string path{};
  std::string what{};  ///< "listing leases"; for errors, and equal ones share a Retry-After
  std::string content_type{};
  std::string body{};
  Duration timeout = std::chrono::seconds(15);  ///< for all attempts
  bool urgent = false;                          ///< does not queue behind other requests
  /// Makes it a watch: receives the body in pieces, and returns whether it wants more.
  std::function<bool(std::string_view)> on_body{};
  std::function<void()> on_accepted{};  ///< called soon after a watch's response has begun
  std::string address{};                ///< one of the server's; empty: any
  bool anonymous = false;               ///< without the Authorization header
  bool may_be_forbidden = false;        ///< a 403 is expected, and is returned at once
};

/// Sends requests to the API server over HTTP/1.1. Each watch has a connection; other requests share some.
///
/// A request is repeated after 401 or 403 with fresh credentials, after Retry-After, and if an idle
/// connection turns out to be closed. So every write must carry a precondition. A write without a response
/// fails with kUnknownOutcome. A refusal from a server that is not ready is kUnavailable. A throttled watch
/// fails with Reason::kNotBegun.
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

  /// How long the server still wants no request with this ApiRequest::what.
  Duration retry_after(const std::string& what) const;

  WallTime last_contact() const noexcept { return heard_wall_; }
  env::Env& env() const noexcept { return host_.env; }
  const std::shared_ptr<Observer>& observer() const noexcept { return host_.options.observer; }

 private:
  class Exchange;
  struct Idle {
    std::unique_ptr<http1::ClientConnection> connection;
    std::string address;
    std::uint64_t generation;  ///< of its certificates
  };
  struct Throttle {
    Duration until;
    Status cause;
  };

  void start_queued();
  void pulse();
  void probe(const std::string& address);
  void avoid(const std::string& address);
  Duration now() const { return host_.env.clock().monotonic(); }

  const Host& host_;
  AccessSource& access_;
  health::Dialer dialer_;
  AddressRotation addresses_;
  std::vector<Idle> idle_;
  std::map<std::string, Throttle> throttles_;
  std::list<Exchange*> queued_;  // for one of the shared connections
  std::size_t running_ = 0;
  std::set<Exchange*> watches_;
  WallTime heard_wall_{};
  const std::unique_ptr<env::Timer> pulse_timer_;
  std::list<FollowerPtr> detached_;
};

}  // namespace discovery::backends::kubernetes
