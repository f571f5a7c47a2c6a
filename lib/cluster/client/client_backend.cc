#include "lib/cluster/client/client_backend.h"

#include <utility>

#include "lib/cluster/rpc/sharing.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"

namespace discovery::client {
namespace {

std::size_t rows_of(const model::Answer& answer) { return 1 + model::value_rows(answer.value()); }

}  // namespace

/// A question with the servers, and who waits for it: nobody any more, once he has the last known answer.
struct ClientBackend::Asking {
  std::string key;
  Async<model::Answer>::Callback done;
  std::unique_ptr<env::Timer> patience{};
};

ClientBackend::ClientBackend(env::Env& env, std::string node, rpc::Client::Options servers,
                             auth::Tokens::Options tokens)
    : env_(env),
      node_(std::move(node)),
      tokens_(env, *this, identities_, std::move(tokens)),
      servers_(env, std::move(servers)) {}

ClientBackend::~ClientBackend() { lifetime_.end(); }

Async<model::Outcome> ClientBackend::apply(model::Command command, Call call) {
  return servers_.rpc().apply(std::move(command), std::move(call));
}

Async<model::SessionPtr> ClientBackend::renew_session(std::string id, Call call) {
  return servers_.rpc().renew_session(std::move(id), std::move(call));
}

std::unique_ptr<model::WatchHandle> ClientBackend::watch(model::Query query, model::Read read,
                                                         model::Sink& sink) {
  complete(query, read);
  return servers_.rpc().watch(std::move(query), std::move(read), sink);
}

/// A server would take itself for the agent that asks.
void ClientBackend::complete(model::Query& query, model::Read& read) const {
  if (read.near == "_agent") read.near = node_;
  auto* const prepared = std::get_if<model::ExecutePreparedQuery>(&query);
  if (prepared != nullptr && prepared->agent.empty()) prepared->agent = node_;
}

Async<model::Answer> ClientBackend::query(model::Query query, model::Read read) {
  complete(query, read);
  using Purpose = model::MatchIntentions::Purpose;
  if (auto* match = std::get_if<model::MatchIntentions>(&query);
      match != nullptr && match->purpose == Purpose::kConnect) {
    match->purpose = Purpose::kShow;  // RPC knows no other: what it takes beyond that is asked for here
    return base::and_then<model::Answer>(
        this->query(model::GetIdentity{}, read),
        [this, asked = *match, read](const model::Answer& answer) -> Async<model::Answer> {
          const auto& who = std::get<model::Identities>(answer.value());  // nobody, without ACLs
          for (const std::string& name : asked.names) {
            Status status = who.empty()
                                ? Status()
                                : who.front()->require(acl::Resource::kService, acl::Access::kWrite, name);
            if (!status.ok()) return status;
          }
          return this->query(asked, read);
        });
  }
  const bool identifies = std::holds_alternative<model::GetIdentity>(query);
  const bool may_recall =
      read.accept_last_known && read.min_index == 0 && read.consistency != Consistency::kConsistent;
  if (!identifies && !may_recall) return servers_.rpc().query(std::move(query), std::move(read));
  if (identifies && env_.on_loop())
    return base::and_then_at_once<model::Answer>(tokens_.identify(read.call.token), &auth::as_answer);
  return env::on_loop<model::Answer>(
      env_, lifetime_.token(), {Code::kCancelled, "the agent is stopping"},
      [this, identifies, query = std::move(query), read = std::move(read)](auto done) mutable {
        if (identifies)
          return base::and_then_at_once<model::Answer>(tokens_.identify(read.call.token), &auth::as_answer)
              .then(std::move(done));
        ask_or_recall(std::move(query), std::move(read), std::move(done));
      });
}

void ClientBackend::ask_or_recall(model::Query query, model::Read read, Async<model::Answer>::Callback done) {
  const auto asking = std::make_shared<Asking>(Asking{rpc::sharing_key(query, read), std::move(done)});
  if (const Known* const known = find(asking->key)) {
    if (known->overdue > 0 || servers_.alive() == 0) return asking->done(aged(*known));
    asking->patience = env_.make_timer();
    asking->patience->start(kPatience, [this, &waiting = *asking] {
      Known* const still = find(waiting.key);
      if (still == nullptr) return;
      ++still->overdue;
      std::exchange(waiting.done, nullptr)(aged(*still));
    });
  }
  servers_.rpc().query(std::move(query), std::move(read)).then([this, asking](Result<model::Answer> answer) {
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
  } else if (code != Code::kCancelled) {
    forget(asking.key);  // also what the caller may not see any more
  }
  if (code == Code::kOk && answer->reply_bytes <= kMaxKnownAnswerBytes) {
    known_.push_front({asking.key, *answer, env_.clock().monotonic(), env_.clock().wall()});
    by_key_.emplace(known_.front().key, known_.begin());
    known_rows_ += rows_of(*answer);
    known_bytes_ += asking.key.size() + answer->reply_bytes;
    while ((known_rows_ > kMostKnownRows || known_bytes_ > kMaxKnownBytes) && known_.size() > 1)
      forget(known_.back().key);
  }
  if (asking.done) asking.done(std::move(answer));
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
  answer.meta.as_of = known.as_of;
  answer.meta.last_contact += env_.clock().monotonic() - known.at;
  return answer;
}

void ClientBackend::forget(const std::string& key) {
  const auto found = by_key_.extract(key);
  if (found.empty()) return;
  known_rows_ -= rows_of(found.mapped()->answer);
  known_bytes_ -= key.size() + found.mapped()->answer.reply_bytes;
  known_.erase(found.mapped());
}

}  // namespace discovery::client
