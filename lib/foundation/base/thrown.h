#pragma once

#include <exception>
#include <string>

#include <discovery/status.h>

namespace discovery::base {

/// The exception that is being handled, as kInternal. Call it in a catch block.
inline Status thrown(const std::string& prefix = {}) {
  try {
    throw;
  } catch (const std::exception& error) {
    return {Code::kInternal, prefix + "exception: " + error.what()};
  } catch (...) {
    return {Code::kInternal, prefix + "exception of an unknown type"};
  }
}

/// The same, with the name of the user's function.
inline Status thrown_by(const std::string& thrower) { return thrown(thrower + " threw an "); }

}  // namespace discovery::base
