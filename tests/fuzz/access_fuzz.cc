// What decides who may do what, from outside: the rules of a policy, and JSON web tokens.

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/cluster/auth/jwt.h"
#include "lib/model/acl/authorizer.h"
#include "lib/model/acl/explain.h"
#include "tests/fuzz/readers.h"

namespace {

using discovery::Result;
using discovery::acl::Access;
using discovery::acl::Authorizer;
using discovery::acl::Resource;

void must(bool holds) {
  if (!holds) std::abort();
}

void read_rules(std::string_view text) {
  if (const auto lacking = discovery::acl::read_refusal(text)) must(lacking->name.size() < text.size());
  const Result<discovery::acl::Rules> rules = discovery::acl::parse_rules(text);
  if (!rules.ok()) return must(!rules.status().message().empty());
  const Authorizer closed(*rules, Authorizer::Default::kDeny);
  const Authorizer open(*rules, Authorizer::Default::kAllow);
  for (const auto& rule : *rules) {
    // Who may write may read, and whom nothing is allowed by default has nothing more than others.
    for (const Authorizer* one : {&closed, &open})
      must(!one->allows(rule.resource, Access::kWrite, rule.name) ||
           one->allows(rule.resource, Access::kRead, rule.name));
    must(!closed.allows(rule.resource, Access::kRead, rule.name) ||
         open.allows(rule.resource, Access::kRead, rule.name));
  }
}

void read_token(std::string_view text) {
  const Result<discovery::auth::Jwt> token = discovery::auth::parse_jwt(text);
  if (!token.ok()) return must(!token.status().message().empty());
  (void)discovery::auth::check_claims(token->claims, {}, std::chrono::seconds(1'700'000'000));
  std::string value;
  if (const auto* claim = discovery::auth::find_claim(token->claims, "/sub/name"))
    (void)discovery::auth::to_text(*claim, value);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static constexpr std::array<discovery::fuzz::Reader, 2> kReaders{read_rules, read_token};
  return discovery::fuzz::read_by_first_byte(kReaders, data, size);
}
