#include "lib/client/tokens.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "lib/model/acl.h"

namespace discovery::client {

Async<model::Answer> Tokens::identify(const std::string& secret) {
  if (!options_.enabled)
    return model::Answer{{}, std::make_shared<const model::SharedAnswer>(model::Identities())};
  if (!secret.empty() && secret == options_.agent_recovery)
    return make("agent-recovery:" + options_.node, model::recovery_rules(options_.node),
                options_.default_allow);
  const Known* const known = find(secret);
  if (known != nullptr && env_.clock().monotonic() < known->until) return known->identity;
  auto asking = Async<model::Answer>::pending([this, secret](Async<model::Answer>::Callback done) {
    const model::GetAclRecord query{.kind = model::AclKind::kToken,
                                    .secret = secret.empty() ? std::string(model::kAnonymousSecret) : secret,
                                    .expanded = true};
    model::Read read;
    read.call.token = secret;
    servers_.query(query, read)
        .then([this, secret, done = std::move(done)](const Result<model::Answer>& records) mutable {
          done(take(secret, records));
        });
  });
  if (known == nullptr || options_.down_policy != "async-cache") return asking;
  model::Answer identity = known->identity;
  known_.at(secret).until = env_.clock().monotonic() + options_.ttl;
  asking.then([](const Result<model::Answer>&) {});
  return identity;
}

Result<model::Answer> Tokens::take(const std::string& secret, const Result<model::Answer>& records) {
  const Duration until = env_.clock().monotonic() + options_.ttl;
  const Code code = records.status().code();
  if (code == Code::kUnavailable || code == Code::kDeadlineExceeded) {
    if (find(secret) == nullptr || !options_.down_policy.ends_with("-cache"))
      return make("primary-dc-down", {}, options_.down_policy == "allow");
    Known& extended = known_.at(secret);
    extended.until = until;
    return extended.identity;
  }
  known_.erase(secret);
  if (!records.ok()) return records.status();
  model::AclTokenPtr token;
  std::vector<model::AclPolicyPtr> policies;
  for (const model::AclRecord& record : std::get<model::AclRecords>(records->value())) {
    if (const auto* own = std::get_if<model::AclTokenPtr>(&record)) token = *own;
    const auto* policy = std::get_if<model::AclPolicyPtr>(&record);
    if (policy == nullptr) continue;
    const std::vector<std::string>& where = (*policy)->datacenters;
    if (where.empty() || std::find(where.begin(), where.end(), options_.datacenter) != where.end())
      policies.push_back(*policy);
  }
  if (!token || token->expired(env_.clock().wall().time_since_epoch()))
    return Status(Code::kUnauthenticated, "ACL not found");
  const Result<acl::Rules> rules = model::rules_of(policies);
  if (!rules.ok()) return rules.status();
  if (known_.size() >= kMostKnown) known_.erase(known_.begin());
  model::Answer identity = make(token->accessor, *rules, options_.default_allow);
  known_.emplace(secret, Known{identity, std::move(token), until});
  return identity;
}

model::Answer Tokens::make(std::string accessor, const acl::Rules& rules, bool default_allow) {
  using Default = acl::Authorizer::Default;
  auto rights =
      std::make_shared<const acl::Authorizer>(rules, default_allow ? Default::kAllow : Default::kDeny);
  auto identity = std::make_shared<const acl::Identity>(
      acl::Identity{std::move(accessor), std::move(rights), ++last_number_});
  return {{}, std::make_shared<const model::SharedAnswer>(model::Identities{std::move(identity)})};
}

const Tokens::Known* Tokens::find(const std::string& secret) const {
  const auto found = known_.find(secret);
  const bool counts =
      found != known_.end() && !found->second.token->expired(env_.clock().wall().time_since_epoch());
  return counts ? &found->second : nullptr;
}

}  // namespace discovery::client
