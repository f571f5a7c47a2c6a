#pragma once

/// \file
/// How the program uses the system's allocator. A host of the library has its own say in that.

namespace discovery {

/// To be called before there is a second thread.
void tune_heap();

}  // namespace discovery
