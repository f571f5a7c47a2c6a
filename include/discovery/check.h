#pragma once

/// \file
/// Checks: how it is found out whether something is healthy
/// (https://developer.hashicorp.com/consul/docs/services/usage/checks).

#include <cstddef>
#include <functional>
#include <map>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <discovery/instance.h>
#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::inline v0 {

/// Somebody reports; critical when nobody has for `ttl`. At least 1 ms.
struct TtlCheck {
  Duration ttl{};
};

/// Passing if a TCP connection to "host:port" is accepted.
struct TcpCheck {
  std::string address{};
  Duration interval = std::chrono::seconds(10);  ///< from one run's beginning to the next; at least 1 ms
  Duration timeout = std::chrono::seconds(10);
  bool tls = false;               ///< whether TLS must work as well
  std::string tls_server_name{};  ///< the name that the certificate must have; empty: the address's host
  bool tls_skip_verify = false;
};

/// Passing if "host:port" answers an empty datagram with any other within the timeout.
struct UdpCheck {
  std::string address{};
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(10);
};

/// Passing if a gRPC server says by the standard health protocol (grpc.health.v1) that it is serving.
struct GrpcCheck {
  std::string address{};  ///< "host:port"
  std::string service{};  ///< which of its services; empty: all of it
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(10);
  bool tls = false;               ///< whether the server speaks TLS
  std::string tls_server_name{};  ///< as in TcpCheck
  bool tls_skip_verify = false;
};

/// Passing if a server of HTTP/2 at "host:port" answers a ping.
struct Http2PingCheck {
  std::string address{};
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(10);
  bool tls = false;               ///< whether the server speaks TLS
  std::string tls_server_name{};  ///< as in TcpCheck
  bool tls_skip_verify = false;
};

/// Passing if the answer's status is 2xx, warning for 429, else critical.
struct HttpCheck {
  std::string url{};  ///< http:// or https://
  std::string method = "GET";
  std::map<std::string, std::vector<std::string>> headers{};
  std::string body{};
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(10);
  std::string tls_server_name{};  ///< the name that the certificate must have; empty: the URL's host
  bool tls_skip_verify = false;
  std::vector<int>
      expected_status{};        ///< the statuses that pass instead of 2xx; a listed redirect is not followed
  std::string expected_body{};  ///< an RE2 pattern; critical unless it is found in the body's last 64 KiB
};

/// What a CallCheck calls: any function that takes a std::stop_token or nothing, and returns a Status or
/// whether all is well.
class Probe {
 public:
  Probe() = default;
  Probe(std::nullptr_t) noexcept {}                                                      // NOLINT: implicit
  Probe(std::function<Status(std::stop_token)> function) : run_(std::move(function)) {}  // NOLINT: implicit
  template <class Function, class = std::enable_if_t<!std::is_same_v<std::decay_t<Function>, Probe> &&
                                                     (std::is_invocable_v<Function&, std::stop_token> ||
                                                      std::is_invocable_v<Function&>)>>
  Probe(Function function)  // NOLINT: implicit
      : run_([function = std::move(function)](std::stop_token stop) mutable {
          if constexpr (std::is_invocable_v<Function&, std::stop_token>) {
            return to_status(function(std::move(stop)));
          } else {
            return to_status(function());
          }
        }) {}

  explicit operator bool() const noexcept { return run_ != nullptr; }
  bool operator==(std::nullptr_t) const noexcept { return run_ == nullptr; }
  Status operator()(std::stop_token stop) const { return run_(std::move(stop)); }

 private:
  static Status to_status(Status status) { return status; }
  static Status to_status(bool well) {
    return well ? Status() : Status(Code::kUnavailable, "the function says that it is not well");
  }
  std::function<Status(std::stop_token)> run_;
};

/// A function of this program: passing if it returns ok or true, warning for kResourceExhausted, else
/// critical; the status' message is the check's output. It runs on a thread of the library's workers and may
/// block; it should end soon once `stop` is requested: at the timeout, or when the check goes. While it does
/// not, the check is critical and is not run again, and whoever runs it cannot stop. Exceptions count as
/// critical.
struct CallCheck {
  Probe probe{};
  Duration interval = std::chrono::seconds(10);
  Duration timeout = std::chrono::seconds(10);
};

/// A check. Only `probe` must be set.
struct CheckSpec {
  std::string id{};    ///< empty: made from the service's id, or from the name
  std::string name{};  ///< empty: a name that says what is checked
  std::string notes{};
  std::variant<TtlCheck, TcpCheck, HttpCheck, CallCheck, UdpCheck, GrpcCheck, Http2PingCheck> probe{};
  Health initial = Health::kCritical;  ///< until the first result
  int passes_to_recover = 1;           ///< so many good results in a row until it is passing; at least 1
  int failures_to_trip = 1;            ///< so many bad results in a row until it is critical; at least 1
  Duration deregister_after{};  ///< its service goes when it was critical for so long; 0: never. Consul looks
                                ///< every 30 s, and no service goes before a minute.
};

}  // namespace discovery::inline v0
