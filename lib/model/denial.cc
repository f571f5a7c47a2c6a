// Classifies ACL errors, also for callers that have no ACL rules themselves.

#include "lib/foundation/base/retry.h"
#include "lib/model/acl/identity.h"

namespace discovery::acl {

bool is_denial(const Status& failure) {
  const Code code = failure.code();
  return (code == Code::kUnauthenticated || code == Code::kPermissionDenied) && !base::is_outage(failure);
}

}  // namespace discovery::acl
