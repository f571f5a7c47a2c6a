#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include <discovery/types.h>

#include "lib/model/acl/identity.h"

namespace discovery::rpc {

enum class TokenStanding : std::uint8_t { kMissing, kUnverified, kAccepted };

/// The tokens that servers have lately accepted, which ranks callers without a lookup. Threads: the loop's.
class AcceptedTokens {
 public:
  /// Nothing is reserved until a token has been accepted.
  TokenStanding standing(const std::string& token, Duration now) const {
    if (expiries_.empty()) return TokenStanding::kAccepted;
    if (acl::is_anonymous(token)) return TokenStanding::kMissing;
    const auto found = expiries_.find(token);
    return found != expiries_.end() && now < found->second ? TokenStanding::kAccepted
                                                           : TokenStanding::kUnverified;
  }
  void accept(const std::string& token, Duration now) {
    if (acl::is_anonymous(token) || token.size() > kMaxTokenBytes) return;
    if (expiries_.size() >= kMaxTokens && !expiries_.contains(token)) expiries_.clear();
    expiries_[token] = now + kLifetime;
  }
  void reject(const std::string& token) { expiries_.erase(token); }

 private:
  static constexpr std::size_t kMaxTokens = 4096, kMaxTokenBytes = 256;
  static constexpr Duration kLifetime = std::chrono::minutes(15);

  std::unordered_map<std::string, Duration> expiries_;
};

}  // namespace discovery::rpc
