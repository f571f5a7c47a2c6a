#include "lib/foundation/env/env.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/random.h>

#include <bit>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"

namespace discovery::env {
namespace {

bool is_ip_address(const std::string& text) {
  in6_addr address{};
  return ::inet_pton(AF_INET, text.c_str(), &address) == 1 ||
         ::inet_pton(AF_INET6, text.c_str(), &address) == 1;
}

}  // namespace

std::string Endpoint::to_string() const {
  if (is_unix()) return "unix://" + address;
  const std::string number = std::to_string(port);
  if (address.find(':') != std::string::npos) return "[" + address + "]:" + number;
  return address + ":" + number;
}

std::optional<Endpoint> Endpoint::parse(std::string_view text, std::uint16_t default_port) {
  Endpoint endpoint{std::string(text), default_port};
  const std::size_t colon = text.rfind(':');
  const bool bracketed = text.starts_with('[');
  // Without brackets the port of an IPv6 address could not be told from its last part.
  const bool has_port =
      colon != std::string_view::npos && (bracketed ? text[colon - 1] == ']' : text.find(':') == colon);
  if (has_port) {
    const std::string_view port = text.substr(colon + 1);
    const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), endpoint.port);
    if (error != std::errc() || end != port.data() + port.size()) return std::nullopt;
    endpoint.address = text.substr(0, colon);
  }
  if (bracketed && endpoint.address.ends_with(']')) {
    endpoint.address = endpoint.address.substr(1, endpoint.address.size() - 2);
  }
  if (!is_ip_address(endpoint.address)) return std::nullopt;
  return endpoint;
}

// --- dial failure ------------------------------------------------------------------------------------------

Status dial_failure(const Endpoint& to, const Status& status) {
  const std::string where =
      to.is_unix() ? "dial unix " + to.address + ": " : "dial tcp " + to.to_string() + ": ";
  if (status.code() == Code::kDeadlineExceeded) return {status.code(), where + "i/o timeout"};
  const std::string_view message = status.message();
  const std::size_t colon = message.rfind(": ");
  const std::string_view reason = colon == std::string_view::npos ? message : message.substr(colon + 2);
  return {status.code(), where + "connect: " + base::to_lower(reason)};
}

bool is_refusal(const Status& status) {
  return base::to_lower(status.message()).ends_with("connection refused");
}

// --- random ------------------------------------------------------------------------------------------------

SeededRandom::SeededRandom(std::uint64_t seed) noexcept : state_{} {
  for (auto& word : state_) {
    seed += 0x9e3779b97f4a7c15U;
    std::uint64_t mixed = seed;
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9U;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebU;
    word = mixed ^ (mixed >> 31);
  }
}

std::uint64_t SeededRandom::next() {
  const std::uint64_t result = std::rotl(state_[1] * 5, 7) * 9;
  const std::uint64_t shifted = state_[1] << 17;
  state_[2] ^= state_[0];
  state_[3] ^= state_[1];
  state_[1] ^= state_[2];
  state_[0] ^= state_[3];
  state_[2] ^= shifted;
  state_[3] = std::rotl(state_[3], 45);
  return result;
}

std::uint64_t SystemRandom::next() {
  if (left_ == 0) {
    auto* at = reinterpret_cast<unsigned char*>(batch_.data());
    std::size_t missing = sizeof batch_;
    while (missing > 0) {
      // Flags 0 and sizes over 256 bytes: may be short or interrupted, fails otherwise on no supported
      // kernel.
      const ssize_t got = ::getrandom(at, missing, 0);
      if (got < 0 && errno != EINTR) break;
      if (got > 0) {
        at += got;
        missing -= static_cast<std::size_t>(got);
      }
    }
    left_ = batch_.size();
  }
  return std::exchange(batch_[--left_], 0);
}

std::string random_uuid(Random& random) {
  std::array<std::uint8_t, 16> bytes{};
  const std::array<std::uint64_t, 2> drawn = {random.next(), random.next()};
  std::memcpy(bytes.data(), drawn.data(), bytes.size());
  return base::format_uuid(bytes);
}

}  // namespace discovery::env
