#include "lib/foundation/base/ip_address.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

#include "lib/foundation/base/encoding.h"

namespace discovery::base {
namespace {

using Ipv6Bytes = std::array<std::uint8_t, 16>;

constexpr std::array<std::uint8_t, 12> kMappedPrefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF};

Ipv6Bytes to_ipv6(const IpAddress& address) {
  Ipv6Bytes bytes{};
  std::copy(kMappedPrefix.begin(), kMappedPrefix.end(), bytes.begin());
  std::copy_backward(address.bytes().begin(), address.bytes().end(), bytes.end());
  return bytes;
}

/// Whether all of `digits` is a number that fits `value`.
template <class Number>
bool read_whole_number(std::string_view digits, int radix, Number& value) {
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value, radix);
  return error == std::errc() && end == digits.data() + digits.size();
}

}  // namespace

std::optional<IpAddress> IpAddress::parse(std::string_view text) {
  const std::optional<IpAddress> address = parse_exact(text);
  return address ? std::optional(address->unmapped()) : std::nullopt;
}

std::optional<IpAddress> IpAddress::parse_exact(std::string_view text) {
  std::array<char, INET6_ADDRSTRLEN> terminated{};
  if (text.size() >= terminated.size() || text.find('\0') != std::string_view::npos) return std::nullopt;
  std::copy(text.begin(), text.end(), terminated.begin());
  IpAddress address;
  if (::inet_pton(AF_INET, terminated.data(), address.bytes_.data()) == 1) return address;
  if (::inet_pton(AF_INET6, terminated.data(), address.bytes_.data()) != 1) return std::nullopt;
  address.size_ = address.bytes_.size();
  return address;
}

std::optional<IpAddress> IpAddress::from_bytes(std::span<const std::uint8_t> bytes) {
  if (bytes.size() != 4 && bytes.size() != 16) return std::nullopt;
  IpAddress address;
  address.size_ = bytes.size();
  std::copy(bytes.begin(), bytes.end(), address.bytes_.begin());
  return address;
}

std::optional<IpAddress> IpAddress::from_hex(std::string_view digits) {
  if (digits.size() != 8 && digits.size() != 32) return std::nullopt;
  IpAddress address;
  address.size_ = digits.size() / 2;
  for (std::size_t i = 0; i < address.size_; ++i) {
    if (!read_whole_number(digits.substr(2 * i, 2), 16, address.bytes_[i])) return std::nullopt;
  }
  return address;
}

IpAddress IpAddress::unmapped() const {
  if (is_v4() || !std::equal(kMappedPrefix.begin(), kMappedPrefix.end(), bytes_.begin())) return *this;
  IpAddress address;
  std::copy(bytes_.begin() + kMappedPrefix.size(), bytes_.end(), address.bytes_.begin());
  return address;
}

std::string IpAddress::to_text() const {
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(is_v4() ? AF_INET : AF_INET6, bytes_.data(), text.data(), static_cast<socklen_t>(text.size()));
  return text.data();
}

std::string IpAddress::to_hex() const { return encode_hex(std::string(bytes().begin(), bytes().end())); }

std::optional<Cidr> Cidr::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  const std::optional<IpAddress> address = IpAddress::parse_exact(text.substr(0, slash));
  int bits = 0;
  if (!address || !read_whole_number(text.substr(slash + 1), 10, bits) || bits < 0) return std::nullopt;
  return make(*address, static_cast<unsigned>(bits));
}

std::optional<Cidr> Cidr::make(const IpAddress& address, unsigned prefix_bits) {
  const unsigned width = address.is_v4() ? 32 : 128;
  if (prefix_bits > width) return std::nullopt;
  Cidr block;
  block.bytes_ = to_ipv6(address);
  block.prefix_bits_ = 128 - width + prefix_bits;
  return block;
}

bool Cidr::contains(const IpAddress& address) const {
  const Ipv6Bytes bytes = to_ipv6(address);
  const unsigned whole = prefix_bits_ / 8, rest = prefix_bits_ % 8;
  return std::equal(bytes.begin(), bytes.begin() + whole, bytes_.begin()) &&
         (rest == 0 || (bytes[whole] ^ bytes_[whole]) >> (8 - rest) == 0);
}

bool Cidr::contains(std::string_view address) const {
  const std::optional<IpAddress> parsed = IpAddress::parse_exact(address);
  return parsed && contains(*parsed);
}

std::vector<Cidr> parse_cidrs(std::span<const std::string> texts) {
  std::vector<Cidr> blocks;
  for (const std::string& text : texts) {
    if (const std::optional<Cidr> block = Cidr::parse(text)) blocks.push_back(*block);
  }
  return blocks;
}

}  // namespace discovery::base
