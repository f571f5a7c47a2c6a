#pragma once

#include <exception>
#include <string>

#include <discovery/status.h>

namespace discovery::recipes {

/// Describes the exception that is being handled. `thrower` names the user's function.
inline Status thrown_by(const std::string& thrower) {
  try {
    throw;
  } catch (const std::exception& thrown) {
    return {Code::kInternal, thrower + " threw an exception: " + thrown.what()};
  } catch (...) {
    return {Code::kInternal, thrower + " threw an exception of an unknown type"};
  }
}

}  // namespace discovery::recipes
