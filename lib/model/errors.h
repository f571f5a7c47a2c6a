#pragma once

#include <string>
#include <string_view>

#include <discovery/status.h>

namespace discovery::model {

/// kUnavailable with Consul's message for a cluster without a leader, which clients match on.
Status no_leader();
/// kUnavailable with Consul's message for an unknown datacenter.
Status no_path();
/// kNotFound with Consul's message.
Status session_not_found(std::string_view id);
/// kInvalidArgument with Consul's message for a change to a prepared query that does not exist.
Status no_such_query(std::string_view id);

/// What each agent and server puts before the text of a failure that another one has told it.
inline constexpr std::string_view kRelayedFailure = "rpc error making call: ";

/// Classifies an error message of another agent, which is all that Consul's protocols carry. Quoted text in
/// it is ignored. `writes`: the request may have changed something. kInternal if the message is unknown.
/// Pure.
Status parse_failure(std::string text, bool writes);
/// The same where the protocol has given the code.
Status parse_failure(std::string text, Code code);

}  // namespace discovery::model
