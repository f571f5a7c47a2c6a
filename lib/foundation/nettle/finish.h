#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>

namespace discovery::base {

/// Returns the output of one of Nettle's `*_digest` functions. `size` must be the algorithm's full digest
/// size, because Nettle 4 takes no length and always writes that much.
template <class Function, class State>
std::string finish_nettle_digest(Function finish, State* state, std::size_t size) {
  std::string digest(size, '\0');
  auto* const out = reinterpret_cast<std::uint8_t*>(digest.data());
  if constexpr (std::is_invocable_v<Function, State*, std::uint8_t*>) {
    finish(state, out);
  } else {
    finish(state, size, out);
  }
  return digest;
}

}  // namespace discovery::base
