#pragma once

#include <string>

namespace discovery::cloud {

/// Where a bucket is and how to reach it. Empty values fall back to the settings of the AWS SDKs.
struct S3Settings {
  std::string bucket{}, region{}, endpoint{};
  bool force_path_style = false;
  std::string access_key_id{}, secret_access_key{};
  std::string ca_file{};
  std::string encryption{};  ///< of new objects: empty, "AES256" or "aws:kms"
  std::string kms_key{};
};

}  // namespace discovery::cloud
