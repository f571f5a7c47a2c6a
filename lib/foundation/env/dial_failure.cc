#include "lib/foundation/env/dial_failure.h"

#include <string>
#include <string_view>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/env.h"

namespace discovery::env {

Status dial_failure(const Endpoint& to, const Status& status) {
  const std::string where =
      to.is_unix() ? "dial unix " + to.address + ": " : "dial tcp " + to.to_string() + ": ";
  if (status.code() == Code::kDeadlineExceeded) return {status.code(), where + "i/o timeout"};
  const std::string_view message = status.message();
  const std::size_t colon = message.rfind(": ");
  const std::string_view reason = colon == std::string_view::npos ? message : message.substr(colon + 2);
  return {status.code(), where + "connect: " + base::to_lower(reason)};
}

bool is_refusal(const Status& status) {
  return base::to_lower(status.message()).ends_with("connection refused");
}

}  // namespace discovery::env
