#pragma once

/// \file
/// AWS Signature Version 4.

#include <chrono>
#include <string>
#include <string_view>

#include "lib/net/dial/web_request.h"

namespace discovery::cloud {

/// An access key; temporary ones have a session token.
struct AwsCredentials {
  std::string access_key_id{}, secret_access_key{}, session_token{};
};

/// Signs the host and all headers of `target`, and adds X-Amz-Date, X-Amz-Security-Token and Authorization.
/// REQUIRES: the URL has a normalized path; its query, if any, is canonical: percent-encoded name=value
/// pairs, sorted by name; header names are distinct, and their values have no redundant spaces. For "s3" it
/// also adds X-Amz-Content-Sha256. Pure.
void sign_request(health::WebTarget& target, std::string_view body, const AwsCredentials& credentials,
                  const std::string& region, const std::string& service,
                  std::chrono::system_clock::time_point now);

}  // namespace discovery::cloud
