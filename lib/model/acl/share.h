#pragma once

/// \file
/// The admission rule of shared limits (docs/reference/limits.md): anybody may take from the first half of a
/// limit, and only a caller whose token is valid now from the second. Pure.

#include <cstddef>
#include <cstdint>

#include "lib/model/acl/identity.h"

namespace discovery::acl {

enum class Share : std::uint8_t { kOpenHalf, kWhole };

/// For a caller whose token has just been resolved. Null means that ACLs are disabled.
inline Share share_for(const IdentityPtr& caller) {
  const bool unverified =
      caller && (caller->accessor == kAnonymous || caller->accessor == kDownPolicyAccessor);
  return unverified ? Share::kOpenHalf : Share::kWhole;
}

/// How much of `limit` all callers together may hold once one with this share is admitted.
constexpr std::size_t limit_for(Share share, std::size_t limit) {
  return share == Share::kWhole ? limit : limit / 2;
}

}  // namespace discovery::acl
