#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "lib/agent/remote/link.h"

namespace discovery::remote {

/// Asks the agent whether it allows a connection that no intention matches. Needs only service:write on
/// `service`. The result is empty while a wildcard intention hides the default. The
/// X-Consul-Default-ACL-Policy header would not do: it disregards default_intention_policy, and whether ACLs
/// are enabled. Threads: the loop's.
[[nodiscard]] std::unique_ptr<Link::Ticket> ask_default_intention(
    Link& link, std::string_view service, const std::string& token,
    UniqueFunction<void(const Result<std::optional<bool>>&)> done);

}  // namespace discovery::remote
