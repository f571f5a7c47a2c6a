#include "lib/agent/cloud/sigv4.h"

#include <cstdint>
#include <map>

#include <absl/strings/escaping.h>
#include <nettle/hmac.h>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/nettle/finish.h"

namespace discovery::cloud {
namespace {

std::string hmac_sha256(std::string_view key, std::string_view message) {
  hmac_sha256_ctx context;
  hmac_sha256_set_key(&context, key.size(), reinterpret_cast<const std::uint8_t*>(key.data()));
  hmac_sha256_update(&context, message.size(), reinterpret_cast<const std::uint8_t*>(message.data()));
  return base::finish_nettle_digest(hmac_sha256_digest, &context, SHA256_DIGEST_SIZE);
}

}  // namespace

void sign_request(health::WebTarget& target, std::string_view body, const AwsCredentials& credentials,
                  const std::string& region, const std::string& service,
                  std::chrono::system_clock::time_point now) {
  std::string timestamp =
      base::format_timestamp(std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()));
  std::erase_if(timestamp, [](char c) { return c == '-' || c == ':'; });
  target.headers.emplace_back("X-Amz-Date", timestamp);
  if (!credentials.session_token.empty())
    target.headers.emplace_back("X-Amz-Security-Token", credentials.session_token);
  const std::string payload_hash = base::sha256_hex(body);
  if (service == "s3") target.headers.emplace_back("X-Amz-Content-Sha256", payload_hash);

  std::map<std::string, std::string> headers{{"host", target.url.authority}};
  for (const auto& [name, value] : target.headers) headers[base::to_lower(name)] = value;
  const std::size_t mark = target.url.target.find('?');
  const std::string path = target.url.target.substr(0, mark);
  const std::string query = mark == std::string::npos ? "" : target.url.target.substr(mark + 1);
  // All services but S3 encode the path a second time.
  std::string canonical =
      target.method + "\n" + (service == "s3" ? path : base::percent_encode(path, "/")) + "\n" + query + "\n";
  std::string names;
  for (const auto& [name, value] : headers) {
    canonical += name + ":" + value + "\n";
    names += (names.empty() ? "" : ";") + name;
  }
  canonical += "\n" + names + "\n" + payload_hash;

  const std::string scope = timestamp.substr(0, 8) + "/" + region + "/" + service + "/aws4_request";
  std::string key = "AWS4" + credentials.secret_access_key;
  for (const std::string_view part : base::split(scope, '/')) key = hmac_sha256(key, part);
  const std::string signature =
      hmac_sha256(key, "AWS4-HMAC-SHA256\n" + timestamp + "\n" + scope + "\n" + base::sha256_hex(canonical));
  target.headers.emplace_back("Authorization", "AWS4-HMAC-SHA256 Credential=" + credentials.access_key_id +
                                                   "/" + scope + ", SignedHeaders=" + names +
                                                   ", Signature=" + absl::BytesToHexString(signature));
}

}  // namespace discovery::cloud
