#pragma once

#include <cstdint>
#include <cstdlib>
#include <string>

namespace discovery {

/// A number from an environment variable, such as DISCOVERY_SEEDS.
inline std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nothing sets it
  return text == nullptr ? otherwise : std::stoull(text);
}

}  // namespace discovery
