#pragma once

#include <string>
#include <string_view>

namespace discovery::config {

/// The warning for a key from waiting_for_restart(). Pure.
inline std::string describe_pending_change(std::string_view key) {
  return std::string(key) + (key.starts_with("connect.ca_")
                                 ? " applies only to a new cluster; use `connect ca set-config`"
                                 : " takes effect after a restart");
}

}  // namespace discovery::config
