#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "lib/net/http1/proxy.h"

namespace discovery::cloud {

/// A copy of the environment variables that providers use. Threads: immutable, so any.
class Variables {
 public:
  /// `lookup` behaves like getenv().
  explicit Variables(const std::function<const char*(const char*)>& lookup);
  /// Copies them from the process. No other thread may change the environment meanwhile.
  static Variables of_process();

  /// The value without surrounding white space; empty if it is not set.
  std::string operator[](std::string_view name) const;
  /// `path` with a leading "~/" replaced by HOME, if that is set.
  std::string expand_home(const std::string& path) const;
  const http1::ProxySettings& proxies() const { return proxies_; }

 private:
  std::map<std::string_view, std::string> values_;
  http1::ProxySettings proxies_;
};

}  // namespace discovery::cloud
