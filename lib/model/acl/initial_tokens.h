#pragma once

/// \file
/// `discoveryd secure` writes a DNS token into the agents' files before a cluster exists. It marks the
/// initial management token, and the leader that installs that token derives the same DNS token from it.
/// Pure.

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/uuid.h"

namespace discovery::model {

inline constexpr std::string_view kDnsTokenMark = "-d053-8d05-";
inline constexpr std::size_t kDnsTokenMarkOffset = 8;

/// Replaces the second and third group of a random UUID, which leaves 96 random bits.
inline std::string mark_for_dns_token(std::string uuid) {
  uuid.replace(kDnsTokenMarkOffset, kDnsTokenMark.size(), kDnsTokenMark);
  return uuid;
}

/// The secret of the DNS token, from which `management` cannot be recovered. Empty if that has no mark.
inline std::string initial_dns_token(const std::string& management) {
  if (!base::is_uuid(management) || management.find(kDnsTokenMark) != kDnsTokenMarkOffset) return {};
  const std::string digest = base::sha256("initial DNS token " + management);
  std::array<std::uint8_t, 16> bytes{};
  for (std::size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<std::uint8_t>(digest[i]);
  return base::format_uuid(bytes);
}

}  // namespace discovery::model
