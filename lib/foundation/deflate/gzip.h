#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/foundation/base/blob.h"

namespace discovery::base {

enum class Packing : bool { kStored, kCompressed };

/// `bytes` as one member of gzip's format (RFC 1952), compressed at the fastest level. Members may follow
/// each other. Empty if there is no memory for the compressor. Pure and thread-safe.
std::string gzip(std::string_view bytes, Packing packing = Packing::kCompressed);

/// Gives what all members of `packed` hold to `take`, piece by piece, and before their sums are known to be
/// right. Errors: those of `take`; kDataLoss with Go's text; kResourceExhausted. Pure and thread-safe.
Status gunzip(std::string_view packed, const std::function<Status(std::string_view)>& take);
/// The same as a source, which reads `packed` on demand.
ChunkSource gunzip(ByteWindow packed);

}  // namespace discovery::base
