#include "lib/cluster/auth/identity_watch.h"

#include <utility>

#include "lib/cluster/auth/tokens.h"

namespace discovery::auth {
namespace {

/// Equal rules share one Authorizer for as long as it is held.
bool same_outcome(const Result<acl::IdentityPtr>& a, const Result<acl::IdentityPtr>& b) {
  if (!a.ok() || !b.ok()) return a.status().code() == b.status().code();
  if (!*a || !*b) return *a == *b;
  return (*a)->rights == (*b)->rights && (*a)->accessor == (*b)->accessor && (*a)->version == (*b)->version;
}

}  // namespace

IdentityWatch::IdentityWatch(env::Env& env, Identify identify, Changed changed)
    : env_(env), identify_(std::move(identify)), changed_(std::move(changed)) {
  env_.post(lifetime_.guard([this] { resolve(); }));
}

IdentityWatch::IdentityWatch(env::Env& env, Identify identify, Changed changed, acl::IdentityPtr known)
    : env_(env), identify_(std::move(identify)), changed_(std::move(changed)) {
  follow(std::move(known));
}

std::unique_ptr<model::WatchHandle> IdentityWatch::for_sink(env::Env& env, Identify identify,
                                                            model::Sink& sink) {
  return std::make_unique<IdentityWatch>(
      env, std::move(identify), [&sink](const Result<acl::IdentityPtr>& who) {
        who.ok() ? sink.on_answer(as_answer(*who)) : sink.on_error(who.status());
      });
}

void IdentityWatch::resolve() {
  identify_().then(lifetime_.guard([this](const Result<acl::IdentityPtr>& who) {
    const bool same = last_ && same_outcome(*last_, who);
    follow(who);
    if (same) return;
    const Changed changed = changed_;
    changed(who);
  }));
}

void IdentityWatch::follow(const Result<acl::IdentityPtr>& who) {
  last_ = who;
  on_revoked_.reset();
  if (!who.ok()) {
    if (!retry_) retry_ = env_.make_timer();
    retry_->start(kRetryInterval, [this] { resolve(); });
  } else if (*who) {
    // Posted, because identities are revoked in the middle of a commit.
    on_revoked_.emplace((*who)->revoked, [this] { env_.post(lifetime_.guard([this] { resolve(); })); });
  }
}

}  // namespace discovery::auth
