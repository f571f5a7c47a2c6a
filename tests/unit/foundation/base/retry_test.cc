#include "lib/foundation/base/retry.h"

#include <catch2/catch.hpp>

#include "lib/foundation/base/reason.h"

namespace discovery::base {
namespace {

TEST_CASE("A rejection is a mistake only before the first success", "[retry]") {
  RetryState retry;
  const Status denied(Code::kPermissionDenied, "denied");
  CHECK(retry.is_mistake(denied));
  CHECK_FALSE(retry.is_mistake({Code::kResourceExhausted, "overloaded"}));
  CHECK_FALSE(retry.is_mistake(failure(Code::kUnauthenticated, Reason::kAclsNotReady, "starting")));
  retry.note_success();
  CHECK_FALSE(retry.is_mistake(denied));
}

TEST_CASE("Each cause is new once between successes", "[retry]") {
  RetryState retry;
  CHECK(retry.note_failure({Code::kUnavailable, "port 40001: connection refused"}));
  CHECK(retry.note_failure({Code::kUnavailable, "port 40002: unknown authority"}));
  CHECK_FALSE(retry.note_failure({Code::kUnavailable, "port 40003: connection refused"}));
  CHECK(retry.note_success());
  CHECK(retry.note_failure({Code::kUnavailable, "port 40003: connection refused"}));
}

}  // namespace
}  // namespace discovery::base
