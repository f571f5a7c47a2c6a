#include "lib/cluster/client/client_backend.h"

#include <utility>

#include "lib/cluster/auth/identity_watch.h"
#include "lib/cluster/rpc/sharing.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/model/staleness.h"

namespace discovery::client {
namespace {

auth::Tokens::Options denying(auth::Tokens::Options options) {
  options.default_allow = false;
  return options;
}

/// Whether the caller combines the answer with the default intention policy.
bool needs_defaults(const model::Query& query) {
  const auto* match = std::get_if<model::MatchIntentions>(&query);
  return match != nullptr && match->purpose != model::MatchIntentions::Purpose::kShow;
}

std::size_t rows_of(const model::Answer& answer) { return 1 + model::value_rows(answer.value()); }

}  // namespace

/// A question with the servers, and who waits for it: nobody any more, once he has the last known answer.
struct ClientBackend::Asking {
  std::string key, token;
  Async<model::Answer>::Callback done;
  std::unique_ptr<env::Timer> patience{};
};

ClientBackend::ClientBackend(env::Env& env, std::string node, rpc::Client::Options servers,
                             auth::Tokens::Options tokens, ClusterDefaults::Options defaults)
    : env_(env),
      node_(std::move(node)),
      acls_enabled_here_(tokens.enabled),
      tokens_(env, *this, identities_, denying(std::move(tokens))),
      servers_(std::in_place, env, with_permissions(std::move(servers))),
      defaults_(env, servers_->rpc(), with_tokens(std::move(defaults))) {}

ClientBackend::~ClientBackend() {
  lifetime_.end();
  servers_.reset();
}

rpc::Client::Options ClientBackend::with_permissions(rpc::Client::Options options) {
  options.watch_permissions = std::bind_front(&ClientBackend::watch_permissions, this);
  return options;
}

ClusterDefaults::Options ClientBackend::with_tokens(ClusterDefaults::Options options) {
  options.on_change = [this, next = std::move(options.on_change)](const acl::DefaultPolicies& policies) {
    tokens_.set_defaults(policies.acls_enabled, policies.acl_allow);
    if (next) next(policies);
  };
  return options;
}

Async<acl::IdentityPtr> ClientBackend::identify(const std::string& secret) {
  if (defaults_.current() || (acls_enabled_here_ && tokens_.is_recovery_token(secret)))
    return tokens_.identify(secret);
  return Async<acl::IdentityPtr>::pending([this, secret](Async<acl::IdentityPtr>::Callback done) {
    defaults_.await().then([this, secret, done = std::move(done)](const Result<Unit>& known) mutable {
      if (known.ok()) return tokens_.identify(secret).then(std::move(done));
      if (!acls_enabled_here_ || known.status().code() == Code::kCancelled) return done(known.status());
      done(tokens_.while_down(known.status()));
    });
  });
}

std::unique_ptr<model::WatchHandle> ClientBackend::watch_permissions(const std::string& token,
                                                                     std::function<void()> changed) {
  return std::make_unique<auth::IdentityWatch>(
      env_, [this, token] { return identify(token); },
      [changed = std::move(changed), seen = std::make_shared<bool>()](const Result<acl::IdentityPtr>&) {
        if (std::exchange(*seen, true)) changed();
      });
}

Async<model::Outcome> ClientBackend::apply(model::Command command, Call call) {
  return servers_->rpc().apply(std::move(command), std::move(call));
}

Async<model::SessionPtr> ClientBackend::renew_session(std::string id, Call call) {
  return servers_->rpc().renew_session(std::move(id), std::move(call));
}

std::unique_ptr<model::WatchHandle> ClientBackend::watch(model::Query query, model::Read read,
                                                         model::Sink& sink) {
  if (std::holds_alternative<model::GetIdentity>(query)) {
    return auth::IdentityWatch::for_sink(
        env_, [this, token = std::move(read.call.token)] { return identify(token); }, sink);
  }
  complete(query, read);
  return servers_->rpc().watch(std::move(query), std::move(read), sink);
}

/// A server would take itself for the agent that asks.
void ClientBackend::complete(model::Query& query, model::Read& read) const {
  if (read.near == "_agent") read.near = node_;
  auto* const prepared = std::get_if<model::ExecutePreparedQuery>(&query);
  if (prepared != nullptr && prepared->agent.empty()) prepared->agent = node_;
}

Async<model::Answer> ClientBackend::query(model::Query query, model::Read read) {
  complete(query, read);
  const bool identifies = std::holds_alternative<model::GetIdentity>(query);
  const bool may_recall =
      read.accept_last_known && read.min_index == 0 && read.consistency != Consistency::kConsistent;
  if (!identifies && !may_recall && !needs_defaults(query))
    return servers_->rpc().query(std::move(query), std::move(read));
  if (identifies && env_.on_loop()) {
    const bool verifies = read.consistency == Consistency::kConsistent && defaults_.current();
    return base::and_then_at_once<model::Answer>(
        verifies ? tokens_.verify(read.call.token) : identify(read.call.token), &auth::as_answer);
  }
  return env::on_loop<model::Answer>(
      env_, lifetime_.token(), {Code::kCancelled, "the agent is stopping"},
      [this, query = std::move(query), read = std::move(read)](auto done) mutable {
        query_on_loop(std::move(query), std::move(read), std::move(done));
      });
}

void ClientBackend::query_on_loop(model::Query query, model::Read read, Async<model::Answer>::Callback done) {
  if (std::holds_alternative<model::GetIdentity>(query))
    return this->query(std::move(query), std::move(read)).then(std::move(done));
  if (!needs_defaults(query)) return ask_or_recall(std::move(query), std::move(read), std::move(done));
  using Purpose = model::MatchIntentions::Purpose;
  auto match = std::get<model::MatchIntentions>(std::move(query));
  // RPC has no other purpose, so the further permission is checked here.
  const bool connects = std::exchange(match.purpose, Purpose::kShow) == Purpose::kConnect;
  Async<acl::IdentityPtr> caller = base::and_then_at_once<acl::IdentityPtr>(
      defaults_.await(), [this, connects, token = read.call.token](Unit) {
        return connects ? identify(token) : Async<acl::IdentityPtr>(acl::IdentityPtr());
      });
  base::and_then_at_once<model::Answer>(
      std::move(caller),
      [this, match = std::move(match),
       read = std::move(read)](const acl::IdentityPtr& who) -> Async<model::Answer> {
        for (const std::string& name : match.names) {
          Status status = who ? who->require(acl::Resource::kService, acl::Access::kWrite, name) : Status();
          if (!status.ok()) return status;
        }
        return this->query(match, read);
      })
      .then(std::move(done));
}

void ClientBackend::ask_or_recall(model::Query query, model::Read read, Async<model::Answer>::Callback done) {
  const auto asking =
      std::make_shared<Asking>(Asking{rpc::sharing_key(query, read), read.call.token, std::move(done)});
  if (const Known* const known = find(asking->key)) {
    if (known->overdue > 0 || servers_->alive() == 0) return asking->done(aged(*known));
    asking->patience = env_.make_timer();
    asking->patience->start(kPatience, [this, &waiting = *asking] {
      Known* const still = find(waiting.key);
      if (still == nullptr) return;
      ++still->overdue;
      std::exchange(waiting.done, nullptr)(aged(*still));
    });
  }
  servers_->rpc().query(std::move(query), std::move(read)).then([this, asking](Result<model::Answer> answer) {
    take(*asking, std::move(answer));
  });
}

void ClientBackend::take(Asking& asking, Result<model::Answer> answer) {
  asking.patience.reset();
  const Code code = answer.status().code();
  Known* const known = find(asking.key);
  if (known != nullptr && !asking.done && known->overdue > 0) --known->overdue;
  if (code == Code::kUnavailable || code == Code::kDeadlineExceeded) {
    if (known != nullptr) answer = aged(*known);
  } else if (code == Code::kOk && answer->reply_bytes <= kMaxKnownAnswerBytes) {
    remember(asking, *answer);
  } else if (code != Code::kCancelled) {
    forget(asking.key);  // also what the caller may not see any more
  }
  if (asking.done) asking.done(std::move(answer));
}

void ClientBackend::remember(const Asking& asking, const model::Answer& answer) {
  if (holders_.size() >= kMaxKnownTokens && !holders_.contains(asking.token)) return;
  Holder& holder = holders_[asking.token];
  if (holder.answers++ == 0) {
    holder.permissions = watch_permissions(asking.token, [this, token = asking.token] {
      for (auto next = known_.begin(); next != known_.end();) {
        if (const Known& known = *next++; known.token == token) forget(known.key);
      }
    });
  }
  forget(asking.key);
  known_.push_front({asking.key, asking.token, answer, env_.clock().monotonic(), env_.clock().wall()});
  by_key_.emplace(known_.front().key, known_.begin());
  known_rows_ += rows_of(answer);
  known_bytes_ += asking.key.size() + answer.reply_bytes;
  while ((known_rows_ > kMostKnownRows || known_bytes_ > kMaxKnownBytes) && known_.size() > 1)
    forget(known_.back().key);
}

ClientBackend::Known* ClientBackend::find(const std::string& key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  known_.splice(known_.begin(), known_, found->second);
  return &known_.front();
}

model::Answer ClientBackend::aged(const Known& known) const {
  model::Answer answer = known.answer;
  answer.meta.live = answer.meta.known_leader = false;
  answer.meta.as_of = model::confirmed_at(answer.meta, known.as_of);
  answer.meta.last_contact += env_.clock().monotonic() - known.at;
  return answer;
}

void ClientBackend::forget(const std::string& key) {
  const auto found = by_key_.extract(key);
  if (found.empty()) return;
  known_rows_ -= rows_of(found.mapped()->answer);
  known_bytes_ -= key.size() + found.mapped()->answer.reply_bytes;
  if (const auto holder = holders_.find(found.mapped()->token); --holder->second.answers == 0)
    holders_.erase(holder);
  known_.erase(found.mapped());
}

}  // namespace discovery::client
