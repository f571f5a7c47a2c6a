#pragma once

/// \file
/// Envoy's format strings, as in header values and access logs
/// (https://www.envoyproxy.io/docs/envoy/latest/configuration/advanced/substitution_formatter). Pure.

#include <string>
#include <string_view>
#include <vector>

namespace discovery::model {

struct EnvoyFormat {
  std::string text{};                  ///< with each "%" escaped that is not part of a variable
  std::vector<std::string> unknown{};  ///< what looks like a variable but is none, and so is sent as text
};

/// Makes a user's text a valid format string. Variables of Envoy 1.40 and "%%" keep their meaning.
EnvoyFormat to_envoy_format(std::string_view text);

}  // namespace discovery::model
