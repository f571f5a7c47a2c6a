#include "lib/model/errors.h"

#include <string>
#include <tuple>

#include <catch2/catch.hpp>

#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/retry.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/acl/identity.h"

namespace discovery::model {
namespace {

TEST_CASE("Another agent's message is classified by its first known clause", "[errors]") {
  using base::Reason;
  const auto [text, code, reason] = GENERATE(table<std::string, Code, Reason>({
      {"rpc error making call: rpc error making call: No cluster leader", Code::kUnavailable,
       Reason::kNoLeader},
      {"rpc error: code = Unknown desc = ACL not found", Code::kUnauthenticated, Reason::kAclNotFound},
      {"rpc error making call: read tcp 10.0.0.1:1->10.0.0.2:8300: i/o timeout", Code::kUnknownOutcome,
       Reason::kNone},
      {"raft apply failed: leadership lost while committing log", Code::kUnknownOutcome, Reason::kNone},
      {"apply failed: Missing node registration", Code::kInternal, Reason::kNodeNotRegistered},
      {"Request decode failed: EOF", Code::kInternal, Reason::kNone},
      {"unterminated \"\\", Code::kInternal, Reason::kNone},
  }));
  const Status status = parse_failure(text, true);
  CHECK(status == Status(code, text));
  CHECK(base::reason_of(status) == reason);
  CHECK(base::reason_of(base::reworded(status, "other words")) == reason);
}

TEST_CASE("A caller's text does not change the class of an error", "[errors]") {
  const std::string phrase = GENERATE("ACL support disabled", "AccessorID 'primary-dc-down'", "ACL not found",
                                      "No cluster leader", "leadership lost");
  const std::string key = GENERATE("", "a: ", "a\": ", "a': ") + phrase;
  const Status denied = parse_failure(
      "Permission denied: anonymous token lacks permission 'key:write' on " + base::go_quote(key), true);
  CHECK(denied.code() == Code::kPermissionDenied);
  CHECK(acl::is_denial(denied));
  for (const std::string& text :
       {denied.message(), "failed to set key " + base::go_quote(key), "Invalid name '" + key + "'"}) {
    CHECK(base::reason_of(parse_failure(text, true)) == base::Reason::kNone);
    CHECK_FALSE(base::is_outage(parse_failure(text, true)));
  }
}

}  // namespace
}  // namespace discovery::model
