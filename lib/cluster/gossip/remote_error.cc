#include "lib/cluster/gossip/remote_error.h"

#include <string>

#include "lib/cluster/gossip/cluster_choice.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"

namespace discovery::gossip {

Status parse_remote_error(std::string_view text) {
  base::Reason reason = base::Reason::kNone;
  if (text.ends_with(kRunsAloneText)) reason = base::Reason::kRunsAlone;
  if (text.ends_with(ClusterChoice::kRemedy)) reason = base::Reason::kOtherCluster;
  const std::string lower = base::to_lower(text);  // Consul capitalizes these
  for (const char* start : {"encryption is configured", "remote state is encrypted", "no installed keys"}) {
    if (lower.starts_with(start)) reason = base::Reason::kGossipKey;
  }
  return base::failure(Code::kUnavailable, reason, "remote error: " + std::string(text));
}

}  // namespace discovery::gossip
