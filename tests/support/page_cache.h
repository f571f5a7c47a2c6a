#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/env/posix.h"

namespace discovery::env {

/// How many mebibytes of a file are in the system's cache.
inline std::size_t cached_mebibytes(const std::filesystem::path& path) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const std::size_t size = std::filesystem::file_size(path);
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  std::vector<unsigned char> pages(size / page + 1);
  void* const mapped = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, file.get(), 0);
  REQUIRE(::mincore(mapped, size, pages.data()) == 0);
  ::munmap(mapped, size);
  return static_cast<std::size_t>(std::ranges::count(pages, 1)) * page >> 20;
}

/// Takes a synced file out of the cache. False where a file system keeps all in memory.
inline bool leaves_cache(const std::filesystem::path& path) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  REQUIRE(::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED) == 0);
  if (cached_mebibytes(path) == 0) return true;
  WARN("not tried: this file system keeps all in memory");
  return false;
}

}  // namespace discovery::env
