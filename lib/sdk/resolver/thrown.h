#pragma once

#include <exception>
#include <string>

#include <discovery/status.h>

namespace discovery::resolver {

/// The exception that is being handled, as kInternal. REQUIRES: called in a catch block.
inline Status thrown() {
  try {
    throw;
  } catch (const std::exception& error) {
    return {Code::kInternal, std::string("exception: ") + error.what()};
  } catch (...) {
    return {Code::kInternal, "exception: of an unknown type"};
  }
}

}  // namespace discovery::resolver
