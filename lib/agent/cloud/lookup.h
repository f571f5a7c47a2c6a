#pragma once

/// \file
/// A lookup finds the addresses of one provider entry. It is a state machine without sockets or timers: each
/// step names a request, and a driver (lookup_runner.h) sends it and feeds the response to the next step.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>

#include "lib/agent/cloud/entry.h"
#include "lib/agent/cloud/variables.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/env/env.h"
#include "lib/net/dial/web_request.h"

namespace discovery::cloud {

inline constexpr std::size_t kMaxPageBytes = std::size_t{16} << 20;
inline constexpr std::size_t kMaxFileBytes = std::size_t{4} << 20;
inline constexpr std::size_t kMaxCredentialBytes = std::size_t{1} << 20;  ///< a token, or a metadata response
inline constexpr std::size_t kMaxAddresses = 10'000;
inline constexpr int kDefaultAttempts = 3;
inline constexpr int kMaxRequests = 1000;
inline constexpr Duration kRequestTimeout = std::chrono::seconds(10);
inline constexpr base::Backoff kBackoff{std::chrono::seconds(1), std::chrono::seconds(20)};
inline constexpr std::uint64_t kMaxRetryAfterSeconds = 60;

using Addresses = std::vector<std::string>;
using Response = Result<http1::ClientResponse>;

/// An HTTP request and its retry policy. Redirects are not followed, since requests carry credentials.
struct Request {
  health::WebTarget target{};
  std::string body{};
  std::shared_ptr<const tls::Context> tls{};
  http1::ProxySettings proxies{};
  int max_attempts = kDefaultAttempts;
  int max_invited_attempts = 0;  ///< a higher limit for as long as the server sends Retry-After
  /// Recognizes further errors to retry, besides network errors and status 408, 429, 500, 502, 503 and 504.
  bool (*is_transient)(const http1::ClientResponse&) = nullptr;
};

/// What a lookup does next: send `request` and continue with `next`, run `program` and continue with
/// `after_program`, or end with `status`.
struct Step {
  using Next = std::function<Step(const Response&)>;
  using AfterProgram = std::function<Step(const Result<env::ProcessResult>&)>;

  Step(Status outcome) : status(std::move(outcome)) {}  // NOLINT: implicit, so that steps can return errors
  Step(Request to_send, Next then) : request(std::move(to_send)), next(std::move(then)) {}
  Step(env::ProcessOptions to_run, AfterProgram then)
      : program(std::move(to_run)), after_program(std::move(then)) {}

  bool is_last() const { return !next && !after_program; }

  Status status;
  Request request;
  Next next;
  env::ProcessOptions program;
  AfterProgram after_program;
  Duration delay{}, jitter{};  ///< before the request, wait for `delay` plus a random part of `jitter`
};

/// The inputs and results that the steps of one lookup share.
/// Threads: one at a time, and not the loop's, because steps read files and parse large responses.
class Lookup {
 public:
  /// All arguments must outlive it.
  Lookup(const Entry& given, const Variables& environment, env::Env& env)
      : entry(given), variables(environment), files(env.files()), clock(env.clock()) {}

  /// Sends `request`, with retries and exponential backoff, and passes the last response to `next`. A
  /// response that is too large arrives as kResourceExhausted.
  Step send(const Request& request, const Step::Next& next, int attempt = 1);
  /// Restarts the count towards kMaxRequests, for a transfer that has a bound of its own.
  void reset_request_count() { requests_ = 0; }

  /// Records an IP address; `port` 0 selects the entry's port, if it has one. False if `ip` is no address.
  bool add_address(const std::string& ip, std::uint16_t port = 0);
  /// Records a credential, so that errors cannot repeat it, and returns it.
  std::string secret(std::string value);
  /// Reads a file with one token, which is recorded as a secret. Errors name the file.
  Result<std::string> read_token(const std::string& path);

  /// The sorted addresses if `outcome`, the status of the last step, is ok. Otherwise that error as one short
  /// line without secrets. kNotFound if there are no addresses, kResourceExhausted if there are too many.
  Result<Addresses> result(const Status& outcome) const;

  const Entry& entry;
  const Variables& variables;
  env::Files& files;
  Clock& clock;
  std::set<std::string> addresses;
  std::vector<std::string> warnings;  ///< for the log; they quote no response and no credential
  std::size_t skipped = 0;            ///< matches that cannot be joined

 private:
  std::set<std::string> secrets_;
  int requests_ = 0;
};

/// The protocol of one provider. It must outlive its steps. Threads: as Lookup.
class Provider {
 public:
  virtual ~Provider() = default;
  /// The first step; called once.
  virtual Step start() = 0;
};

/// A request with the default timeout and retry policy. Pure.
Request make_request(const char* method, const health::Url& url, std::size_t max_response_bytes);

/// Replaces a paging token with the `next` one. kUnavailable if the server has repeated it. Pure.
Status advance_page(std::string& token, const std::string& next);

/// Whether the response has status 200.
inline bool succeeded(const Response& response) { return response.ok() && response->status == 200; }

/// "operation: cause" for a response that has not succeeded; `detail` is the API's own explanation. Pure.
Status request_error(std::string_view operation, const Response& response, const std::string& detail = {});

/// `error` with "context: " in front. Pure.
Status prefixed(std::string_view context, const Status& error);

/// `message` without control characters, cut to a length that suits a log line. Pure.
std::string one_line(std::string message);

}  // namespace discovery::cloud
