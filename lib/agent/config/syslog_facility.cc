#include "lib/agent/config/syslog_facility.h"

#include <syslog.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::config {
namespace {

constexpr std::array<std::pair<std::string_view, int>, 20> kFacilities = {{
    {"kern", LOG_KERN},     {"user", LOG_USER},     {"mail", LOG_MAIL},         {"daemon", LOG_DAEMON},
    {"auth", LOG_AUTH},     {"syslog", LOG_SYSLOG}, {"lpr", LOG_LPR},           {"news", LOG_NEWS},
    {"uucp", LOG_UUCP},     {"cron", LOG_CRON},     {"authpriv", LOG_AUTHPRIV}, {"ftp", LOG_FTP},
    {"local0", LOG_LOCAL0}, {"local1", LOG_LOCAL1}, {"local2", LOG_LOCAL2},     {"local3", LOG_LOCAL3},
    {"local4", LOG_LOCAL4}, {"local5", LOG_LOCAL5}, {"local6", LOG_LOCAL6},     {"local7", LOG_LOCAL7},
}};

}  // namespace

Result<int> syslog_facility(std::string_view name) {
  const std::string wanted = base::to_lower(name);
  const auto* const at = std::find_if(kFacilities.begin(), kFacilities.end(),
                                      [&](const auto& facility) { return facility.first == wanted; });
  if (at == kFacilities.end()) return invalid_argument("invalid syslog facility: " + std::string(name));
  return at->second;
}

}  // namespace discovery::config
