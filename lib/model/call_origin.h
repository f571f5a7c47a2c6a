#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <stop_token>

#include <discovery/types.h>

namespace discovery::model {

/// Why an agent makes a call of its own.
enum class CallOrigin : std::uint8_t {
  kSync,
  kTokenLookup,
  kAdmission,  ///< verifies the token of a call that waits at the rate limit
  kRecheck,    ///< verifies a cached token; the cache would decide if the rate limit refused this
};

/// The value of Call::stop that marks such a call. It never requests a stop, and no caller can forge it.
inline const std::stop_token& origin_mark(CallOrigin origin) {
  // Never destroyed, since an embedded agent may outlive static objects.
  static const auto* const marks =
      new std::array{std::stop_source().get_token(), std::stop_source().get_token(),
                     std::stop_source().get_token(), std::stop_source().get_token()};
  return (*marks)[static_cast<std::size_t>(origin)];
}

inline bool has_origin(const Call& call, CallOrigin origin) { return call.stop == origin_mark(origin); }

}  // namespace discovery::model
