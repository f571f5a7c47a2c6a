#include "lib/agent/config/validate_backups.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "lib/agent/cloud/endpoint.h"
#include "lib/agent/cloud/entry.h"
#include "lib/agent/config/explain.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"

namespace discovery::config {
namespace {

using agent::SnapshotS3Config;

bool has_any_s3_key(const SnapshotS3Config& s3) {
  for (const std::string* text : {&s3.bucket, &s3.region, &s3.endpoint, &s3.key_prefix, &s3.access_key_id,
                                  &s3.secret_access_key, &s3.ca_file, &s3.kms_key}) {
    if (!text->empty()) return true;
  }
  return s3.force_path_style || s3.server_side_encryption;
}

/// Storage other than Amazon's, and old buckets there, allow more than DNS names.
bool is_bucket_name(std::string_view name) {
  constexpr std::size_t kMaxBytes = 255;
  const auto is_letter_or_digit = [](char c) {
    return base::is_digit(c) || (base::to_lower(c) >= 'a' && base::to_lower(c) <= 'z');
  };
  return !name.empty() && name.size() <= kMaxBytes && is_letter_or_digit(name.front()) &&
         std::all_of(name.begin(), name.end(),
                     [&](char c) { return is_letter_or_digit(c) || c == '-' || c == '.' || c == '_'; });
}

/// Proxies and servers normalize paths, and XML carries neither control characters nor other text than UTF-8.
bool is_key_prefix(std::string_view prefix) {
  constexpr std::size_t kMaxBytes = 512;
  if (prefix.empty()) return true;
  if (prefix.size() > kMaxBytes || prefix.starts_with(' ')) return false;
  for (std::string_view rest = prefix; !rest.empty();) {
    const base::Rune rune = base::decode_rune(rest);
    if (!rune.valid || rune.value < ' ' || rune.value == 0x7F) return false;
    rest.remove_prefix(rune.length);
  }
  if (prefix.ends_with('/')) prefix.remove_suffix(1);
  const std::vector<std::string_view> segments = base::split(prefix, '/');
  return std::none_of(segments.begin(), segments.end(),
                      [](std::string_view part) { return part.empty() || part == "." || part == ".."; });
}

Status check_s3_location(const SnapshotS3Config& s3, std::vector<std::string>& warnings) {
  if (s3.bucket.empty())
    return invalid_config("snapshot_s3.bucket is missing", "name the bucket, or remove snapshot_s3");
  if (!is_bucket_name(s3.bucket))
    return invalid_config("snapshot_s3.bucket is not the name of a bucket",
                          "use only the name, such as example-backups; a folder goes into key_prefix");
  if (!s3.region.empty() && !cloud::is_dns_label(s3.region))
    return invalid_config("snapshot_s3.region is not the name of a region", "use a name such as eu-west-1");
  if (!is_key_prefix(s3.key_prefix))
    return invalid_config(
        "snapshot_s3.key_prefix is invalid",
        "use a relative path of up to 512 bytes without empty, . or .. segments, such as backups/production");
  if (s3.endpoint.empty()) return {};
  const Result<health::Url> url = cloud::parse_endpoint("snapshot_s3.endpoint", s3.endpoint);
  if (!url.ok())
    return invalid_config(url.status().message(), "use a URL such as https://s3.example.com:9000");
  if (!url->tls && !s3.ca_file.empty())
    return invalid_config("snapshot_s3.ca_file needs an https endpoint", "use https, or remove ca_file");
  if (!cloud::is_confidential(*url))
    warnings.emplace_back(
        "snapshot_s3.endpoint uses http: backups, which hold all tokens, cross the network unencrypted");
  return {};
}

Status check_s3_keys(const SnapshotS3Config& s3) {
  if (s3.access_key_id.empty() != s3.secret_access_key.empty())
    return invalid_config(
        "snapshot_s3.access_key_id and snapshot_s3.secret_access_key must be given together",
        "set both, or neither to use the AWS credential chain");
  for (const auto& [key, value] : {std::pair("access_key_id", &s3.access_key_id),
                                   {"secret_access_key", &s3.secret_access_key},
                                   {"kms_key", &s3.kms_key}}) {
    if (std::any_of(value->begin(), value->end(), [](unsigned char c) { return c <= ' ' || c == 0x7F; }))
      return invalid_config(
          std::string("snapshot_s3.") + key + " contains white space or a control character", "remove it");
  }
  return {};
}

}  // namespace

Status check_backups(const agent::Config& config, std::vector<std::string>& warnings) {
  if (config.snapshot_interval < std::chrono::seconds(1) ||
      config.snapshot_interval > std::chrono::hours(24 * 365))
    return invalid_config("snapshot_interval cannot be " + base::format_go_duration(config.snapshot_interval),
                          "use a duration from 1s to 8760h");
  if (config.snapshot_retain < 0)
    return invalid_config("snapshot_retain cannot be " + std::to_string(config.snapshot_retain),
                          "use the number of backups to keep, or 0 to keep all");
  if (!config.server && config.acl.enabled && !config.snapshot_dir.empty())
    warnings.emplace_back(
        "snapshot_dir on a client agent needs acl:write for its token; set it only on servers");
  const SnapshotS3Config& s3 = config.snapshot_s3;
  if (!has_any_s3_key(s3)) {
    const agent::Config defaults;
    if (config.snapshot_dir.empty() && (config.snapshot_interval != defaults.snapshot_interval ||
                                        config.snapshot_retain != defaults.snapshot_retain))
      warnings.emplace_back(
          "snapshot_interval and snapshot_retain have no effect without snapshot_dir or snapshot_s3");
    return {};
  }
  if (!config.snapshot_dir.empty())
    return invalid_config("snapshot_dir and snapshot_s3 cannot both be set",
                          "choose one for this server; other servers may use the other");
  if (!config.server) return invalid_config("snapshot_s3 requires server = true", "set it only on servers");
  if (Status status = check_s3_location(s3, warnings); !status.ok()) return status;
  return check_s3_keys(s3);
}

}  // namespace discovery::config
