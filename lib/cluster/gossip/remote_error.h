#pragma once

#include <string_view>

#include <discovery/status.h>

namespace discovery::gossip {

/// Ends the message with which a development agent refuses a member.
inline constexpr std::string_view kRunsAloneText =
    "a development agent (-dev) runs alone; start the servers of a cluster with -server and -data-dir";

/// The failure that the other side of a stream reports in `text`, with its base::Reason.
Status parse_remote_error(std::string_view text);

}  // namespace discovery::gossip
