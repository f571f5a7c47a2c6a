#include "lib/foundation/base/reason.h"

#include <cassert>
#include <memory>
#include <utility>

namespace discovery {

struct detail::StatusAccess {
  static Status make(Code code, std::uint8_t reason, std::string message) {
    Status status;
    status.failure_ =
        std::make_shared<const Status::Failure>(Status::Failure{code, std::move(message), reason});
    return status;
  }
  static std::uint8_t reason(const Status& status) noexcept {
    return status.ok() ? 0 : status.failure_->reason;
  }
};

Status base::failure(Code code, Reason reason, std::string message) {
  assert(code != Code::kOk);
  return v0::detail::StatusAccess::make(code, static_cast<std::uint8_t>(reason), std::move(message));
}

base::Reason base::reason_of(const Status& status) noexcept {
  return static_cast<Reason>(v0::detail::StatusAccess::reason(status));
}

Status base::reworded(const Status& status, std::string message) {
  return failure(status.code(), reason_of(status), std::move(message));
}

}  // namespace discovery
