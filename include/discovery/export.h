#pragma once

/// \file
/// DISCOVERY_EXPORT marks the public symbols; all others are hidden. The build defines DISCOVERY_STATIC for
/// the static library and for targets that link it.

#if __cplusplus <= 201703L
// Unlike #error, a missing include stops the compiler before it reports every use of C++20.
#include "this header of libdiscovery needs C++20; from C or C++17, include <discovery/c.h>"
#endif

#if defined(DISCOVERY_STATIC)
#define DISCOVERY_EXPORT
#else
#define DISCOVERY_EXPORT [[gnu::visibility("default")]]
#endif
