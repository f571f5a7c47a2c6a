#pragma once

/// \file
/// The shared `credentials` and `config` files of the AWS SDKs.

#include <map>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/agent/cloud/variables.h"
#include "lib/foundation/env/env.h"

namespace discovery::cloud {

/// The settings of one profile.
struct AwsProfile {
  std::string name = "default";
  bool defined = false;                           ///< whether a file has its section
  std::map<std::string, std::string> settings{};  ///< by lower-case key

  /// Empty if it is not set.
  std::string operator[](const std::string& key) const;
};

/// Reads the sections `[NAME]` and `[profile NAME]` of a text with LF line ends. Nested settings are skipped.
/// kInvalidArgument, "line N: cause", which never quotes the text. Pure.
Result<AwsProfile> parse_aws_profile(std::string_view text, const std::string& name);

/// Reads the profile AWS_PROFILE from both files; the credentials file takes precedence. Missing files are
/// skipped. Errors name the file. Blocks: reads them.
Result<AwsProfile> load_aws_profile(const Variables& variables, env::Files& files);

}  // namespace discovery::cloud
