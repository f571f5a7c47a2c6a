// Classifies ACL errors, also for callers that have no ACL rules themselves.

#include <string>
#include <string_view>

#include "lib/model/acl/identity.h"

namespace discovery::acl {

bool is_denial(const Status& failure) {
  const auto says = [&](std::string_view text) { return failure.message().find(text) != std::string::npos; };
  if (failure.code() == Code::kUnauthenticated) return !says("must be bootstrapped");
  return failure.code() == Code::kPermissionDenied &&
         !says("AccessorID '" + std::string(kDownPolicyAccessor));
}

}  // namespace discovery::acl
