// The client library has no RE2, so the checks that its etcd backend runs cannot match patterns.

#include "lib/foundation/filter/pattern.h"

namespace discovery::filter {

Result<Pattern> Pattern::compile(const std::string& /*text*/) {
  return Status(Code::kFailedPrecondition,
                "discovery::client has no regular expressions; link discovery::discovery");
}

/// Never called, because compile() makes no pattern.
bool Pattern::found_in(std::string_view /*text*/) const { return false; }

}  // namespace discovery::filter
