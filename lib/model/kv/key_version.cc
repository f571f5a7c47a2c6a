#include "lib/model/kv/key_version.h"

#include "lib/foundation/base/go_time.h"

namespace discovery::model {

std::string format_log_time(LogTime time) {
  return time == LogTime::zero() ? "" : base::format_timestamp(time);
}

LogTime parse_log_time(std::string_view text) {
  return std::chrono::floor<LogTime>(base::parse_timestamp(text).value_or(Duration::zero()));
}

}  // namespace discovery::model
