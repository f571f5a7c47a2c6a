#pragma once

/// \file
/// What the shared tests use of POSIX and glibc.

#include <io.h>
#include <unistd.h>

#include <cstdlib>

#define program_invocation_short_name "windows"

inline char* mkdtemp(char* pattern) {
  return ::_mktemp(pattern) != nullptr && ::mkdir(pattern) == 0 ? pattern : nullptr;
}

inline void pause() {
  while (true) ::sleep(1);
}
