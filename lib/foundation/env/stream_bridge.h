#pragma once

#include <memory>

#include "lib/foundation/env/loops.h"

namespace discovery::env {

/// Gives the main loop a stream whose system calls and encryption stay on `loop`. Threads: that loop's;
/// `take` runs on the main loop.
void bridge_to_main(Loop& loop, std::unique_ptr<Stream> stream,
                    UniqueFunction<void(std::unique_ptr<Stream>)> take);

}  // namespace discovery::env
