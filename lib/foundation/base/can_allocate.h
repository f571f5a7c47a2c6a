#pragma once

#include <cstddef>
#include <new>

namespace discovery::base {

/// Whether an allocation of this size succeeds now. It touches no page, so it detects limits on the address
/// space, but not those of a cgroup. Threads: any.
inline bool can_allocate(std::size_t bytes) noexcept {
  // Volatile, or the compiler removes the allocation and assumes that it succeeded.
  void* const volatile block = ::operator new(bytes, std::nothrow);
  const bool allocated = block != nullptr;
  ::operator delete(block);
  return allocated;
}

}  // namespace discovery::base
