#pragma once

#include <set>
#include <string>
#include <utility>

#include <discovery/status.h>

namespace discovery::envoy {

/// Collects the problems of one snapshot. Generation goes on after a failure; see Context::attempt().
struct Diagnostics {
  Status failure{};  ///< the first one
  std::set<std::string> warnings{};

  void fail(std::string message) {
    if (failure.ok()) failure = invalid_argument(std::move(message));
  }
  void warn(std::string message) { warnings.insert(std::move(message)); }
};

}  // namespace discovery::envoy
