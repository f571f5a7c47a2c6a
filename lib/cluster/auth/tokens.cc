#include "lib/cluster/auth/tokens.h"

#include <algorithm>
#include <mutex>
#include <set>

#include "lib/model/acl/acl.h"

namespace discovery::auth {

/// Workers that filter long answers are witnesses too.
class Identities::Lesson final : public acl::Witness {
 public:
  void note(acl::Use use) override {
    const std::lock_guard lock(mutex_);
    if (uses_.size() <= kMostUses) uses_.insert(std::move(use));
  }

  Result<acl::Uses> take() {
    const std::lock_guard lock(mutex_);
    const std::set<acl::Use> all = std::exchange(uses_, {});
    if (all.size() <= kMostUses) return acl::Uses(all.begin(), all.end());
    return Status(Code::kResourceExhausted, "more than " + std::to_string(kMostUses) +
                                                " distinct rights were used: learn for a shorter time");
  }

 private:
  std::mutex mutex_;
  std::set<acl::Use> uses_;
};

acl::IdentityPtr Identities::make(std::string accessor, const acl::Rules& rules, bool default_allow) {
  using Default = acl::Authorizer::Default;
  auto authorizer =
      std::make_shared<const acl::Authorizer>(rules, default_allow ? Default::kAllow : Default::kDeny);
  if (rights_.size() > sweep_at_) {
    std::erase_if(rights_, [](const auto& known) { return known.second.authorizer.expired(); });
    sweep_at_ = 2 * rights_.size();
  }
  Rights& shared = rights_[authorizer->signature()];
  if (auto same = shared.authorizer.lock()) {
    authorizer = std::move(same);
  } else {
    shared = {++last_number_, authorizer};
  }
  return std::make_shared<const acl::Identity>(
      acl::Identity{std::move(accessor), std::move(authorizer), shared.number});
}

acl::IdentityPtr Identities::witnessed(const acl::Identity& who) {
  if (witnessed_.size() >= kMostUses) witnessed_.clear();
  acl::IdentityPtr& own = witnessed_[{who.accessor, who.visibility}];
  if (!own)
    own = std::make_shared<const acl::Identity>(
        acl::Identity{who.accessor, who.rights, ++last_number_, lesson_});
  return own;
}

Async<acl::Uses> Identities::learn(Duration duration) {
  if (duration <= Duration::zero() || duration > kLongestLesson)
    return invalid_argument("what tokens do is learnt for more than no time, and at most 24h");
  return Async<acl::Uses>::pending([this, duration](Async<acl::Uses>::Callback done) {
    if (lesson_) end_lesson({Code::kCancelled, "somebody else has begun to learn what tokens do"});
    lesson_ = std::make_shared<Lesson>();
    learning_ = true;
    learnt_ = std::move(done);
    timer_->start(duration, [this] { end_lesson({}); });
  });
}

void Identities::end_lesson(const Status& why) {
  Result<acl::Uses> uses = std::exchange(lesson_, nullptr)->take();
  learning_ = false;
  witnessed_.clear();
  std::exchange(learnt_, nullptr)(why.ok() ? std::move(uses) : why);
}

Async<acl::IdentityPtr> Tokens::identify(const std::string& secret) {
  if (!options_.enabled) return acl::IdentityPtr();
  if (!secret.empty() && secret == options_.agent_recovery)
    return identities_.make("agent-recovery:" + options_.node, model::recovery_rules(options_.node), false);
  Known* const known = find(secret);
  if (known != nullptr && env_.clock().monotonic() < known->until) return identities_.asking(known->identity);
  auto asking = Async<acl::IdentityPtr>::pending([this, secret](Async<acl::IdentityPtr>::Callback done) {
    const model::GetAclRecord query{.kind = model::AclKind::kToken,
                                    .secret = secret.empty() ? std::string(model::kAnonymousSecret) : secret,
                                    .expanded = true};
    model::Read read;
    read.call.token = secret;
    read.call.timeout = options_.patience;
    keepers_.query(query, read)
        .then([this, secret, done = std::move(done)](const Result<model::Answer>& records) mutable {
          done(take(secret, records));
        });
  });
  if (known == nullptr || options_.down_policy != "async-cache") return asking;
  acl::IdentityPtr identity = identities_.asking(known->identity);
  known->until = env_.clock().monotonic() + options_.ttl;
  asking.then([](const Result<acl::IdentityPtr>&) {});
  return identity;
}

Result<acl::IdentityPtr> Tokens::take(const std::string& secret, const Result<model::Answer>& records) {
  const Duration until = env_.clock().monotonic() + options_.ttl;
  const Code code = records.status().code();
  if (code == Code::kUnavailable || code == Code::kDeadlineExceeded) {
    const bool extends = options_.down_policy.ends_with("-cache");
    Known* const extended = extends ? find(secret) : nullptr;
    if (extended == nullptr)
      return identities_.make("primary-dc-down", {},
                              extends ? options_.default_allow : options_.down_policy == "allow");
    extended->until = until;
    return identities_.asking(extended->identity);
  }
  const auto before = known_.extract(secret);  // holds its rights, which may be the same again
  if (!records.ok()) return records.status();
  const auto& found = std::get<model::AclRecords>(records->value());
  const auto* const token = found.empty() ? nullptr : std::get_if<model::AclTokenPtr>(&found.front());
  if (token == nullptr || (*token)->expired(env_.clock().wall().time_since_epoch()))
    return Status(Code::kUnauthenticated, "ACL not found");
  const Result<acl::Rules> rules = model::rules_of(model::policies_in(found, options_.datacenter));
  if (!rules.ok()) return rules.status();
  if (known_.size() >= kMostKnown) known_.erase(known_.begin());
  const acl::IdentityPtr identity = identities_.make((*token)->accessor, *rules, options_.default_allow);
  known_.emplace(secret, Known{identity, *token, until});
  return identities_.asking(identity);
}

Tokens::Known* Tokens::find(const std::string& secret) {
  const auto found = known_.find(secret);
  const bool counts =
      found != known_.end() && !found->second.token->expired(env_.clock().wall().time_since_epoch());
  return counts ? &found->second : nullptr;
}

model::Answer as_answer(acl::IdentityPtr who) {
  model::Identities identities;
  if (who) identities.push_back(std::move(who));
  return {{}, std::make_shared<const model::SharedAnswer>(std::move(identities))};
}

}  // namespace discovery::auth
