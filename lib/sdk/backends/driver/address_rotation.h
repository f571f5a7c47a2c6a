#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

namespace discovery::backends {

/// Chooses among the addresses of a server's name. A server that accepts connections may still be paused or
/// cut off, so any failure moves its address to the end of the order. Pure.
class AddressRotation {
 public:
  /// The first address that has not failed, or else the one that failed longest ago. REQUIRES: there is one.
  std::string choose(const std::vector<std::string>& addresses) const {
    return *std::ranges::max_element(addresses, {}, [this](const std::string& address) {
      return std::ranges::find(failed_, address) - failed_.begin();
    });
  }

  void note_failure(const std::string& address) {
    std::erase(failed_, address);
    failed_.insert(failed_.begin(), address);
    if (failed_.size() > kMaxFailed) failed_.pop_back();
  }

 private:
  static constexpr std::size_t kMaxFailed = 64;

  std::vector<std::string> failed_;  // the latest first
};

}  // namespace discovery::backends
