#include "lib/frontend/http/redaction.h"

#include <algorithm>
#include <array>

#include "lib/audit/token_parameter.h"
#include "lib/foundation/base/uuid.h"
#include "lib/frontend/http/path.h"
#include "lib/model/activity.h"

namespace discovery::http {
namespace {

constexpr std::array<std::string_view, 9> kSensitivePatterns{
    "/v1/acl/token/",       "/v1/agent/token/",     "/v1/internal/ui/live/",
    "/v1/query/",           "/v1/session/destroy/", "/v1/session/info/",
    "/v1/session/monitor/", "/v1/session/renew/",   "/v1/watch/"};
constexpr std::size_t kMaxLoggedBytes = 1024, kUuidBytes = 36;

std::string unescaped_path(std::string_view path) {
  std::string decoded;
  return append_unescaped(decoded, path, false) ? decoded : std::string(path);
}

/// Whether a session ID follows `text`, in a URL or in an error that may be inside JSON.
bool precedes_session(std::string_view text) {
  constexpr std::array<std::string_view, 4> kEndings{"acquire=", "release=", "session \"", "session \\\""};
  return std::ranges::any_of(kEndings, [text](std::string_view ending) { return text.ends_with(ending); });
}

}  // namespace

bool has_sensitive_tail(std::string_view pattern) {
  return std::find(kSensitivePatterns.begin(), kSensitivePatterns.end(), pattern) != kSensitivePatterns.end();
}

std::string redacted(std::string_view text, std::string_view target) {
  const std::string_view raw_path = split_target(target).path;
  const std::string path = unescaped_path(raw_path);
  std::string_view tail;
  for (const std::string_view pattern : kSensitivePatterns) {
    if (path.starts_with(pattern)) tail = std::string_view(path).substr(pattern.size());
  }
  if (tail.ends_with("/clone")) tail = tail.substr(0, tail.rfind('/'));
  if (tail == "self") tail = {};
  const bool hides_uuids =
      !tail.empty() || path.starts_with("/v1/session/") || path.find("/acl/") != std::string::npos;
  std::string shown;
  if (!tail.empty() && text.starts_with(raw_path)) {
    append_path_escaped(shown, std::string(path.data(), tail.data()) + model::abbreviated(tail));
    text.remove_prefix(raw_path.size());
  }
  constexpr std::size_t kShortestSecret = 4;  // a shorter tail would match within ordinary words
  while (!text.empty() && shown.size() < kMaxLoggedBytes) {
    const bool may_be_secret =
        hides_uuids || audit::ends_with_token_parameter(shown) || precedes_session(shown);
    std::size_t hidden = may_be_secret && base::is_uuid(text.substr(0, kUuidBytes)) ? kUuidBytes : 0;
    if (hidden == 0 && tail.size() >= kShortestSecret && text.starts_with(tail)) hidden = tail.size();
    shown += hidden > 0 ? model::abbreviated(text.substr(0, hidden)) : std::string(1, text.front());
    text.remove_prefix(std::max<std::size_t>(hidden, 1));
  }
  return text.empty() ? shown : shown + "...";
}

}  // namespace discovery::http
