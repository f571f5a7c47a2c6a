#pragma once

#include <exception>
#include <string>

#include <discovery/status.h>

namespace discovery::base {

/// The exception that is being handled, as kInternal. Call it in a catch block.
inline Status thrown() {
  try {
    throw;
  } catch (const std::exception& error) {
    return {Code::kInternal, std::string("exception: ") + error.what()};
  } catch (...) {
    return {Code::kInternal, "exception: of an unknown type"};
  }
}

/// The same, with the name of the user's function.
inline Status thrown_by(const std::string& thrower) {
  return {Code::kInternal, thrower + " threw an " + std::string(thrown().message())};
}

}  // namespace discovery::base
