#pragma once

/// \file
/// Splits URLs and network addresses. The parts refer to the input and are not decoded. Pure.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/status.h>

namespace discovery::base {

/// [SCHEME://][USER_INFO@]ADDRESS[TARGET], as in RFC 3986.
struct UrlParts {
  std::optional<std::string_view> scheme{};
  std::string_view after_scheme{};  ///< the whole text if there is no scheme
  std::optional<std::string_view> user_info{};
  std::string_view address{};
  std::string_view target{};  ///< from the first '/', '?' or '#' after the scheme
};

/// Validates nothing: each protocol has its own rules and messages.
UrlParts split_url(std::string_view text) noexcept;

/// HOST[:PORT], where the host may be in brackets.
struct AddressParts {
  std::string_view host{};  ///< without the brackets
  std::optional<std::string_view> port{};
  bool bracketed = false;

  /// True for an IPv6 address without brackets, whose last group cannot be told from a port.
  bool has_extra_colons() const noexcept { return !bracketed && host.find(':') != std::string_view::npos; }
  /// True if the opening bracket is not closed at the end of the host.
  bool has_stray_bracket() const noexcept { return !bracketed && host.starts_with('['); }
};

/// Splits at the last colon outside brackets, and validates nothing.
AddressParts split_address(std::string_view text) noexcept;

/// Parses a decimal number from 0 to 65535.
std::optional<std::uint16_t> parse_port(std::string_view text) noexcept;

/// Splits an address to connect to, which needs a port above 0. An empty host becomes "127.0.0.1". Fails with
/// kInvalidArgument and the messages of Go's net package.
Result<std::pair<std::string, std::uint16_t>> split_host_port(std::string_view text);

}  // namespace discovery::base
