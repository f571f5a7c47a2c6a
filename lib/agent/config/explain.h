#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace discovery::config {

/// A message in the words of Consul, followed by lines that say where the mistake is and what to do about it,
/// as far as that is known:
///
///     bind_addr must be an ip address
///         where: agent.hcl:7
///         to do: give an IP address such as 10.0.0.1, not a name
///
/// `cure` says what to do; empty: what is known of such messages. Pure.
std::string explained(std::string message, const std::vector<std::string>& places,
                      std::string_view cure = {});

/// The first ten errors, followed by "and N more" if there are others. Pure.
std::vector<std::string> first_errors(const std::vector<std::string>& errors);

/// first_errors() as one message in the layout of base::join_errors(), with the total count. Pure.
std::string summarize_errors(const std::vector<std::string>& errors);

/// The message of an explained one. Pure.
std::string_view without_explanation(std::string_view explained);

}  // namespace discovery::config
