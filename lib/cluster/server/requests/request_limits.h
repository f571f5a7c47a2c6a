#pragma once

/// \file
/// How many reads and writes a server takes in a second
/// (https://developer.hashicorp.com/consul/docs/agent/config/config-files#request_limits).

#include <functional>
#include <string_view>

#include <discovery/env.h>
#include <discovery/status.h>

#include "lib/foundation/base/rate_limiter.h"
#include "lib/model/acl/share.h"
#include "lib/model/backend.h"

namespace discovery::server {

/// Consul's text for a read that is refused for now.
inline constexpr std::string_view kReadRefused =
    "rate limit exceeded, try again later or against a different server";

struct RequestLimits {
  bool enforce = true;    ///< false: what is too much is counted, and taken all the same
  double read_rate = -1;  ///< a second, below 0: any number; ten times as many may come at once
  double write_rate = -1;
};

/// Counts the requests of a server's callers. Threads: safe.
class RequestLimiter {
 public:
  /// `on_exceeded("global/read")` is called on any thread for each excess request, enforced or not.
  using OnExceeded = std::function<void(std::string_view limit)>;

  RequestLimiter(Clock& clock, const RequestLimits& limits, OnExceeded on_exceeded);

  /// \name Counts a request if the open half of the burst has room, which needs no lookup of its token
  /// @{
  bool try_read() { return reads_.open_half.allow(clock_.monotonic()); }
  bool try_write() { return writes_.open_half.allow(clock_.monotonic()); }
  /// @}
  /// kResourceExhausted with Consul's text.
  Status admit_read(acl::Share share = acl::Share::kWhole);
  Status admit_write(acl::Share share = acl::Share::kWhole);

 private:
  /// The reserved half of the burst is a debt of the bucket, so it is refilled first.
  struct Bucket {
    explicit Bucket(double rate);
    base::RateLimiter open_half;
    Duration max_debt;
  };

  Status admit(Bucket& bucket, acl::Share share, std::string_view limit, std::string_view refusal);

  Clock& clock_;
  const bool enforces_;
  const OnExceeded on_exceeded_;
  Bucket reads_, writes_;
};

}  // namespace discovery::server
