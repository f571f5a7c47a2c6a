#include "lib/model/catalog/protection.h"

#include "lib/model/catalog/validation.h"
#include "lib/model/command.h"

namespace discovery::model {

ProtectionStatus to_row(const ProtectionForm& form) {
  ProtectionStatus status = form.status;
  if (const auto until = base::parse_timestamp(form.until))
    status.until.emplace(std::chrono::floor<std::chrono::seconds>(*until));
  return status;
}

Status validate(const ProtectionCommand& command) {
  const ProtectionPolicy& policy = command.policy;
  if (policy.service.empty()) return invalid_argument("Missing service name");
  if (Status status = refuse_zero_bytes({policy.service}); !status.ok() || command.deletes) return status;
  if (policy.service == "*") return invalid_argument("Service must name one service; * is not supported");
  if (!(policy.threshold > 0 && policy.threshold <= 1))
    return invalid_argument("Threshold must be above 0 and at most 1, such as 0.5 for half of the instances");
  if (policy.max_duration < std::chrono::seconds(1) || policy.max_duration > kMaxProtectionDuration)
    return invalid_argument("MaxDuration must be between 1s and 24h");
  return {};
}

}  // namespace discovery::model
