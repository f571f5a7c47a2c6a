#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

namespace discovery::gossip {

/// The keys of a pool: the first one encrypts, all of them decrypt, so that a pool can go from one to the
/// next. Empty: the pool is not encrypted. Threads: not shared.
class Keyring {
 public:
  Keyring() = default;
  /// kInvalidArgument with memberlist's text.
  static Result<Keyring> create(const std::vector<std::string>& keys);
  /// From a keyring's file: a JSON array of keys in base64.
  static Result<Keyring> parse(std::string_view json);
  std::string to_json() const;

  /// \name Changes
  /// With memberlist's texts: kInvalidArgument, kFailedPrecondition.
  /// @{
  Status install(std::string_view key);
  Status use(std::string_view key);
  Status remove(std::string_view key);
  /// @}

  bool empty() const noexcept { return keys_.empty(); }
  const std::vector<std::string>& keys() const noexcept { return keys_; }
  /// Another one after each change.
  std::uint64_t version() const noexcept { return version_; }

  static constexpr std::size_t kMaxKeys = 64;

 private:
  std::vector<std::string> keys_;
  std::uint64_t version_ = 0;
};

}  // namespace discovery::gossip
