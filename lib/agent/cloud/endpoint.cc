#include "lib/agent/cloud/endpoint.h"

#include "lib/foundation/base/url_parts.h"
#include "lib/foundation/env/env.h"

namespace discovery::cloud {

Result<health::Url> parse_endpoint(std::string_view setting, const std::string& text) {
  Result<health::Url> url = health::parse_url(base::split_url(text).scheme ? text : "https://" + text);
  if (url.ok() && text.find_first_of("@?#") == std::string::npos) return url;
  return invalid_argument(std::string(setting) + " must be an http or https URL without a user or query");
}

health::Url with_path(health::Url base, std::string_view path) {
  if (base.target.ends_with('/')) base.target.pop_back();
  base.target += path;
  return base;
}

bool is_confidential(const health::Url& url) {
  return url.tls || url.host == "localhost" || url.host == "::1" ||
         (url.host.starts_with("127.") && env::Endpoint::parse(url.host, 0));
}

}  // namespace discovery::cloud
