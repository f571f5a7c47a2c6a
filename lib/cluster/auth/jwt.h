#pragma once

/// \file
/// JSON web tokens (RFC 7519): what they say, and whether they may say it. Pure.

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/hcl/hcl.h"

namespace discovery::auth {

/// The longest token that is looked at.
inline constexpr std::size_t kMaxToken = 64U << 10;

/// A token that was taken apart; nobody has looked at its signature yet.
struct Jwt {
  std::string algorithm{};
  std::string key_id{};
  std::string text{};  ///< what is signed
  std::string signature{};
  hcl::Value claims{};
};

/// kInvalidArgument in the words of Consul's parser.
Result<Jwt> parse_jwt(std::string_view text);

/// What is asked of a token's claims
/// (https://developer.hashicorp.com/consul/docs/security/acl/auth-methods/jwt).
struct ClaimRules {
  std::string issuer{};  ///< empty: any
  std::vector<std::string> audiences{};
  /// \name Where a token does not say when it begins or ends, and for clocks that differ
  /// 0: the default; below: none.
  /// @{
  Duration expiration_leeway{};
  Duration not_before_leeway{};
  Duration clock_skew_leeway{};
  /// @}
};

/// kInvalidArgument with Consul's text: it is not for us, or not now.
Status check_claims(const hcl::Value& claims, const ClaimRules& rules, std::chrono::seconds now);

/// A claim, by its name or a JSON pointer (RFC 6901) such as "/nested/group"; null if there is none.
const hcl::Value* find_claim(const hcl::Value& claims, std::string_view name);

/// A text, number or truth as text; false for anything else.
bool to_text(const hcl::Value& value, std::string& text);

}  // namespace discovery::auth
