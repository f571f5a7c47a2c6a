#pragma once

/// \file
/// IP addresses with a prefix length, as go-sockaddr models them. Everything is pure and thread-safe.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/numeric/int128.h>

#include <discovery/status.h>

namespace discovery::config::tmpl {

struct Network {
  absl::uint128 address = 0;
  int width = 32;  ///< in bits: 32 or 128
  int prefix = 32;

  /// "ADDRESS/PREFIX", or an address alone for a single host.
  static std::optional<Network> parse(std::string_view text);

  absl::uint128 host_mask() const;
  absl::uint128 first() const { return address & ~host_mask(); }
  absl::uint128 last() const { return address | host_mask(); }
  Network host() const { return {address, width, width}; }
  /// Whether all of `other`'s network lies in this one.
  bool contains(const Network& other) const;
  /// The inverse of parse().
  std::string to_string() const;
  /// An attribute such as "address" or "netmask". kInvalidArgument for an unknown one.
  Result<std::string> attribute(std::string_view name) const;
  /// The result of `math "address"`, `"network"` or `"mask"`. kInvalidArgument.
  Result<Network> calculate(std::string_view operation, std::string_view operand) const;
};

class NetworkSet {
 public:
  /// REQUIRES: `networks` are valid and separated by spaces.
  explicit NetworkSet(std::string_view networks);
  /// The blocks that go-sockaddr assigns to an RFC, which are not always the RFC's own. kInvalidArgument.
  static Result<NetworkSet> of_rfc(std::string_view number);
  /// The blocks that routers do not forward.
  static NetworkSet unforwardable();

  bool contains(const Network& network) const;

 private:
  std::vector<Network> networks_;
};

}  // namespace discovery::config::tmpl
