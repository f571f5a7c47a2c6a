#pragma once

#include <discovery/status.h>

namespace discovery::filter {

/// Whether RE2 is safe to call. Its versions export the same names with different layouts, so a program that
/// links another one than the library was compiled for mixes the two. kFailedPrecondition, with the remedy.
/// The first call decides. Threads: safe.
Status check_linked_re2();

}  // namespace discovery::filter
