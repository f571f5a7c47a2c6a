#pragma once

/// \file
/// Takes a reserved place back when its token is deleted or expires. Threads: the loop's.

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "lib/foundation/env/env.h"
#include "lib/model/permission_watch.h"
#include "lib/net/http1/handler.h"

namespace discovery::http {

struct Context;

/// Calls `lost` once the token is no longer valid. An outage does not count. `lost` may destroy this.
class Reservation {
 public:
  /// Passes before the token is watched, which spares short requests, and again before `lost`, so that a
  /// stream can deliver its errors.
  static constexpr Duration kGrace = std::chrono::seconds(1);

  Reservation(Context& context, std::string token, UniqueFunction<void()> lost);
  Reservation(const Reservation&) = delete;
  Reservation& operator=(const Reservation&) = delete;

  const std::string& token() const { return token_; }

 private:
  const std::string token_;
  UniqueFunction<void()> lost_;
  const std::unique_ptr<env::Timer> timer_;
  std::optional<model::PermissionWatch> watch_;
};

/// The same request under a Reservation. When that is lost, the endpoint is told that its client has gone; a
/// stream is broken off, and any other request gets 403.
http1::Responder while_token_valid(Context& context, std::string token, http1::Responder responder);

}  // namespace discovery::http
