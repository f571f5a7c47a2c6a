// The part of a server that callers meet first: who they are, whether they may, and where their ACLs are
// kept.

#include <algorithm>
#include <functional>
#include <stop_token>
#include <utility>

#include "lib/cluster/auth/identity_watch.h"
#include "lib/cluster/query/evaluation.h"
#include "lib/cluster/query/permissions.h"
#include "lib/cluster/server/leader/decisions.h"
#include "lib/cluster/server/server.h"
#include "lib/cluster/state/acl.h"
#include "lib/cluster/state/intentions.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/reads.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/user_text.h"
#include "lib/foundation/base/uuid.h"
#include "lib/model/acl/acl.h"
#include "lib/model/acl/subject.h"
#include "lib/model/catalog/agentless.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/command_rules.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/envoy_checks.h"
#include "lib/model/kv/history.h"
#include "lib/model/mesh/intention.h"

namespace discovery::server {
namespace {

/// The shortest wait there is: none stands for the default.
constexpr Duration kNoWait{1};

Status acls_disabled() {
  return base::failure(Code::kUnauthenticated, base::Reason::kAclsDisabled, "ACL support disabled");
}

/// The kind of ACL records that is asked for, if any is.
std::optional<model::AclKind> acl_kind_of(const model::Query& query) {
  if (const auto* one = std::get_if<model::GetAclRecord>(&query)) return one->kind;
  if (const auto* all = std::get_if<model::ListAclRecords>(&query)) return all->kind;
  return std::nullopt;
}

bool names_secret(const model::Query& query) {
  const auto* record = std::get_if<model::GetAclRecord>(&query);
  return record != nullptr && !record->secret.empty();
}

bool may_read(const acl::Identity& who, const model::PreparedQuery& query) {
  return (!query.name.empty() || query.is_template()) &&
         who.rights->allows(acl::Resource::kQuery, acl::Access::kRead, query.name);
}

/// That a template cannot be asked for by its ID tells that it is there: an ID that nothing has takes its
/// place.
void conceal_template(const acl::Identity& who, const state::Store& store, model::Query& query) {
  std::string* id = nullptr;
  if (auto* execute = std::get_if<model::ExecutePreparedQuery>(&query)) id = &execute->id_or_name;
  if (auto* explain = std::get_if<model::ExplainPreparedQuery>(&query)) id = &explain->id_or_name;
  if (id == nullptr || !base::is_uuid(*id)) return;
  const auto found = state::find_prepared_query(store.snapshot(), *id);
  if (found.ok() && *found && (*found)->is_template() && !may_read(who, **found))
    *id = "00000000-0000-0000-0000-000000000000";
}

/// An execution that shows nothing but the name of a hidden service becomes that of no query. The answer is
/// looked at, not the question: the query may be made or changed while somebody waits.
Async<model::Answer> conceal_execution(Async<model::Answer> executed, acl::IdentityPtr viewer) {
  return base::and_then_at_once<model::Answer>(
      std::move(executed), [viewer = std::move(viewer)](model::Answer answer) {
        const auto& found = std::get<model::QueryExecutions>(answer.value());
        if (found.empty() || !found.front()->nodes.empty() ||
            viewer->rights->allows(acl::Resource::kService, acl::Access::kRead, found.front()->service))
          return answer;
        answer.shared = std::make_shared<const model::SharedAnswer>(model::QueryExecutions());
        answer.shared->supersede();  // nobody would tell who keeps it
        return answer;
      });
}

/// Who is identified; `otherwise` if that is nobody.
Async<acl::IdentityPtr> or_else(Async<acl::IdentityPtr> identified, acl::IdentityPtr otherwise) {
  return Async<acl::IdentityPtr>::pending(
      [first = std::make_unique<Async<acl::IdentityPtr>>(std::move(identified)),
       otherwise = std::move(otherwise)](auto done) mutable {
        first->then(
            [otherwise = std::move(otherwise), done = std::move(done)](Result<acl::IdentityPtr> who) mutable {
              if (who.status().code() == Code::kUnauthenticated) who = std::move(otherwise);
              done(std::move(who));
            });
      });
}

/// Only callers' writes are checked: replicated and stored entries are taken as they are.
Status check_proxy_settings(const model::Command& command, const model::OverrideCheck& overrides) {
  if (const auto* intention = std::get_if<model::IntentionCommand>(&command)) {
    const hcl::Value& source = intention->change->value;
    return model::check_for_envoy(model::Part(model::source_shape(), source.is_null() ? nullptr : &source));
  }
  const auto* config = std::get_if<model::ConfigEntryCommand>(&command);
  if (config == nullptr || config->verb == model::ConfigVerb::kDelete ||
      config->verb == model::ConfigVerb::kDeleteIfIndex)
    return {};
  Status status = model::check_for_envoy(*config->entry, overrides);
  if (status.ok()) return status;
  // Consul's own message comes first. Its checks also complete the entry.
  model::ConfigEntry completed = *config->entry;
  return completed.kind->check(completed).ok() ? model::check_for_envoy(completed, overrides) : Status();
}

/// The author that key history stores for a token with a verified subject; empty for any other.
std::string login_author(const state::Store& store, const std::string& secret) {
  const model::AclTokenPtr token = state::find_token_by_secret(store.snapshot(), secret);
  const std::string_view subject = token ? model::login_subject(*token) : "";
  return subject.empty() ? "" : model::VersionAuthor{token->accessor, subject}.stored();
}

/// Fails while a member's feature level is about to be known, because a refusal would look permanent to the
/// caller. `autopilot` is null unless this server leads others.
Status check_levels_known(const model::Command& command, Autopilot* autopilot) {
  if (autopilot == nullptr || model::feature_of(command).level == 0) return {};
  const model::ClusterServer* const server = autopilot->unpolled_server();
  return server == nullptr ? Status() : model::feature_level_missing(command, server->address);
}

}  // namespace

struct Server::BlockedQuery {
  BlockedQuery(model::Query asked, model::Read how)
      : query(std::move(asked)),
        read(std::move(how)),
        link(read.call.stop, [this] { stop.request_stop(); }) {}

  model::Query query;
  model::Read read;
  std::stop_source stop;  ///< ends the wait, for the caller or for `permissions`
  std::stop_callback<std::function<void()>> link;
  std::optional<Async<model::Answer>> answer;
  std::optional<auth::IdentityWatch> permissions;
  bool interrupted = false;
};

/// The destructor ends pending lookups, which the down policy may turn into an identity. No request may
/// continue with it, because the log and the route to the leader are gone by then.
Async<acl::IdentityPtr> Server::identify(const std::string& secret) {
  if (stopping_) return stopped();
  Async<acl::IdentityPtr> resolved =
      metrics_.time_token([&] { return access_.resolve(secret, !may_answer(Consistency::kDefault)); });
  if (resolved.ready()) return resolved;
  return base::and_then<acl::IdentityPtr>(std::move(resolved),
                                          [this](acl::IdentityPtr who) -> Result<acl::IdentityPtr> {
                                            if (stopping_) return stopped();
                                            return who;
                                          });
}

/// Asks first whether the caller may.
Async<model::Outcome> Server::apply_for_caller(model::Command&& command, const Call& call, bool confirmed) {
  if (stopping_) return stopped();
  if (Status status = check_proxy_settings(command, options_.check_override); !status.ok()) return status;
  if (is_secondary() && is_local(call.datacenter)) {
    const Result<bool> forwarded = model::is_written_in_primary(command);
    if (!forwarded.ok()) return forwarded.status();
    if (*forwarded) {
      Call there = call;
      there.datacenter = options_.primary;
      return options_.wan().apply(std::move(command), std::move(there));
    }
  }
  const auto deferral = [this](const model::Command& wanted) {
    const Status status = defers_writes();
    return status.ok() ? check_levels_known(wanted, leader_ ? autopilot_.get() : nullptr) : status;
  };
  if (!deferral(command).ok()) {
    return route_.ask<model::Outcome>(
        [deferral, command = std::move(command), call](model::Backend& leader) -> Async<model::Outcome> {
          const Status deferred = deferral(command);
          return deferred.ok() ? leader.apply(command, call) : Status(Code::kNotLeader, deferred.message());
        },
        call.stop);
  }
  if (leader_ && !confirmed && model::may_skip_log(command) && !may_answer(Consistency::kDefault)) {
    return after_barrier<model::Outcome>([this, command = std::move(command), call]() mutable {
      return apply_for_caller(std::move(command), call, true);
    });
  }
  if (auto* intention = std::get_if<model::IntentionCommand>(&command); intention != nullptr && leader_)
    state::use_stored_spelling(machine_.store().snapshot(), *intention);
  if (!access_.options().enabled) {
    if (std::holds_alternative<model::AclCommand>(command)) return acls_disabled();
    return apply_here(std::move(command), call);
  }
  if (!leader_) return apply_here(std::move(command), call);  // who leads asks who may
  if (const auto* peering = std::get_if<model::PeeringCommand>(&command);
      peering != nullptr && peering->change->verb == model::PeeringVerb::kExchangeSecret)
    return apply_here(std::move(command), call);  // a dialer has a secret instead of a token
  if (const auto* agentless = std::get_if<model::AgentlessCommand>(&command);
      agentless != nullptr && agentless->change->needs_no_token())
    return apply_here(std::move(command), call);
  if (auto* acls = std::get_if<model::AclCommand>(&command)) return change_acls(std::move(*acls), call);
  return base::and_then_at_once<model::Outcome>(
      identify(call.token), [this, command = std::move(command), call](const acl::IdentityPtr& who) mutable {
        return apply_as(who, std::move(command), call);
      });
}

Async<model::Outcome> Server::change_acls(model::AclCommand command, const Call& call) {
  using model::AclVerb;
  const Result<bool> elsewhere = access_.is_for_primary(*command.change, call.token);
  if (!elsewhere.ok()) return elsewhere.status();
  if (*elsewhere) {
    Call there = call;
    there.datacenter = options_.acl.primary;
    return options_.wan().apply(std::move(command), std::move(there));
  }
  const AclVerb verb = command.change->verb;
  if (Status status = take_up(command, call); !status.ok()) return status;
  if (verb == AclVerb::kLogin || verb == AclVerb::kBeginLogin) return logins_.begin(*command.change);
  if (verb == AclVerb::kBootstrap) return apply_here(std::move(command), call);
  const Result<acl::IdentityPtr> who = access_.identify(call.token);
  if (!who.ok()) return who.status();
  if (verb == AclVerb::kLogout) return apply_here(std::move(command), call);  // takes no right
  return apply_as(*who, std::move(command), call);
}

Async<model::Outcome> Server::apply_as(const acl::IdentityPtr& who, model::Command command,
                                       const Call& call) {
  if (Status status = access_.permit(*who, command); !status.ok()) return status;
  const bool keeps_history = leader_ && leader_->clock().has_policies();
  const std::string person = keeps_history ? login_author(machine_.store(), call.token) : std::string();
  const std::string_view author = person.empty() ? who->accessor : person;
  if (auto* txn = std::get_if<model::TxnCommand>(&command)) {
    Decision refused = refuse_operations(*who, *txn);
    if (*refused) return **std::move(refused);
    HiddenGets hidden(*who, txn->operations);
    return base::and_then<model::Outcome>(
        apply_here(std::move(command), call, author),
        [who, hidden = std::move(hidden)](model::Outcome outcome) -> Result<model::Outcome> {
          if (!outcome.details) return outcome;
          model::Value results = outcome.details->value();  // it may have read too
          hidden.renumber(std::get<model::TxnResults>(results).errors);
          if (query::hide(model::ReadTxn{}, results, *who) || !hidden.empty())
            outcome.details = std::make_shared<const model::SharedAnswer>(std::move(results));
          return outcome;
        });
  }
  if (auto* authority = std::get_if<model::AuthorityCommand>(&command)) {
    auto change = std::make_shared<model::AuthorityChange>(*authority->change);
    change->caller = who;
    authority->change = std::move(change);
  }
  return apply_here(std::move(command), call, author);
}

/// What is wrong with the operations of a transaction, if somebody may not have one of them.
Decision Server::refuse_operations(const acl::Identity& who, model::TxnCommand& txn) {
  std::vector<model::TxnError> denied = access_.refuse(who, txn.operations);
  if (denied.empty()) return std::optional<model::Outcome>();
  model::TxnResults results;
  results.errors = model::complete(txn.operations);
  for (model::TxnError& error : denied) {
    const auto is_same = [&](const model::TxnError& other) { return other.operation == error.operation; };
    if (std::none_of(results.errors.begin(), results.errors.end(), is_same))
      results.errors.push_back(std::move(error));
  }
  std::sort(results.errors.begin(), results.errors.end(),
            [](const auto& a, const auto& b) { return a.operation < b.operation; });
  return std::optional(model::Outcome{
      .result = false, .details = std::make_shared<const model::SharedAnswer>(std::move(results))});
}

/// Makes of what a caller asks for what can be decided without him.
Status Server::take_up(model::AclCommand& command, const Call& call) {
  auto change = std::make_shared<model::AclChange>(*command.change);
  change->settled = change->from_replication = change->allow_missing_links = change->prohibit_unprivileged =
      false;
  if (change->verb == model::AclVerb::kLogout) {
    const auto token = state::find_token_by_secret(machine_.store().snapshot(), call.token);
    if (call.token.empty() || !token)
      return base::failure(Code::kUnauthenticated, base::Reason::kAclNotFound, "ACL not found");
    if (token->auth_method.empty())
      return {Code::kPermissionDenied, "Permission denied: token wasn't created via login"};
    change->verb = model::AclVerb::kDelete;
    change->kind = model::AclKind::kToken;
    change->ids = {token->accessor};
    change->settled = true;
  } else if (change->verb == model::AclVerb::kDelete && change->kind == model::AclKind::kToken) {
    const auto own = state::find_token_by_secret(machine_.store().snapshot(), call.token);
    const Result<acl::IdentityPtr> who = access_.identify(call.token);
    if (own && who.ok() && std::count(change->ids.begin(), change->ids.end(), own->accessor) > 0 &&
        (*who)->allows(acl::Resource::kAcl, acl::Access::kWrite, {}))
      return invalid_argument("Deletion of the request's authorization token is not permitted");
  } else if (change->verb == model::AclVerb::kBootstrap) {
    constexpr std::size_t kMostDigits = 64;
    const std::string& file = options_.acl.reset_file;
    const auto said = file.empty() ? Result<std::string>(std::string())
                                   : base::decode_token_file(file, env_.files().read(file, kMostDigits));
    const Result<std::uint64_t> index = said.ok() ? base::parse_go_uint(base::trim(*said)) : said.status();
    change->reset_index = index.ok() ? *index : 0;
    if (said.ok() && !file.empty()) (void)env_.files().remove(file);  // it is good for one attempt
  }
  command.change = std::move(change);
  return {};
}

/// Asks first whether the caller may, and then for what he may see.
Async<model::Answer> Server::query_for_caller(model::Query&& query, model::Read&& read) {
  if (stopping_) return stopped();
  if (!access_.options().enabled) {
    if (std::holds_alternative<model::GetIdentity>(query)) return auth::as_answer(nullptr);
    return acl_kind_of(query) ? acls_disabled() : query_here(std::move(query), std::move(read));
  }
  if (acl_kind_of(query) == model::AclKind::kToken && !access_.has_tokens())
    return ask_primary(std::move(query), std::move(read));
  // Who names a secret is told what it is good for, and servers find each other before they know any token.
  if (names_secret(query) || model::serving_of(query).is_public) {
    if (read.consistency == Consistency::kStale && names_secret(query) && access_.is_too_old())
      read.consistency = Consistency::kDefault;
    if (read.min_index != 0) {
      const Result<acl::IdentityPtr> caller = access_.identify(read.call.token);
      const acl::Share share = caller.ok() ? acl::share_for(*caller) : acl::Share::kOpenHalf;
      if (Status status = engine_.admit_waiter(share); !status.ok()) return status;
    }
    return query_here(std::move(query), std::move(read));
  }
  const std::string& secret = read.call.token;
  const bool verifies =
      std::holds_alternative<model::GetIdentity>(query) && read.consistency == Consistency::kConsistent;
  auto known = metrics_.time_token([&] { return access_.identify(secret); });
  if (known.ok() && (!verifies || leader_ || contact_ == Contact::kCutOff))
    return query_if_permitted(*std::move(known), std::move(query), std::move(read));
  Async<acl::IdentityPtr> caller = known.ok()                          ? access_.confirm(secret)
                                   : verifies && !access_.has_tokens() ? access_.verify_at_primary(secret)
                                                                       : identify(secret);
  return base::and_then_at_once<model::Answer>(
      std::move(caller),
      [this, query = std::move(query),
       read = std::move(read)](acl::IdentityPtr who) mutable -> Async<model::Answer> {
        if (stopping_) return stopped();
        return query_if_permitted(std::move(who), std::move(query), std::move(read));
      });
}

/// About tokens. Those that are local there are nobody here.
Async<model::Answer> Server::ask_primary(model::Query query, model::Read read) {
  read.call.datacenter = options_.acl.primary;
  if (auto* all = std::get_if<model::ListAclRecords>(&query)) all->global_only = true;
  const bool identifies = names_secret(query);
  return base::and_then<model::Answer>(
      options_.wan().query(std::move(query), std::move(read)),
      [identifies, primary = options_.acl.primary](model::Answer answer) -> Result<model::Answer> {
        const auto& found = std::get<model::AclRecords>(answer.value());
        const auto* token = found.empty() ? nullptr : std::get_if<model::AclTokenPtr>(&found.front());
        if (!identifies || token == nullptr || !(*token)->local) return answer;
        return Status(Code::kPermissionDenied,
                      "Permission denied: This is a local token in datacenter " + base::go_quote(primary));
      });
}

Async<model::Answer> Server::query_if_permitted(acl::IdentityPtr who, model::Query&& query,
                                                model::Read&& read) {
  if (std::holds_alternative<model::GetIdentity>(query)) return auth::as_answer(std::move(who));
  if (const auto* instances = std::get_if<model::ListServiceInstances>(&query);
      instances != nullptr && instances->role == model::ServiceRole::kConnect &&
      !who->allows(acl::Resource::kService, acl::Access::kRead, instances->service))
    return model::Answer{{}, std::make_shared<const model::SharedAnswer>(model::ServiceNodes())};
  if (options_.acl.conceal) conceal_template(*who, machine_.store(), query);
  if (Status status = access_.permit(*who, query); !status.ok()) {
    // The state of a server that has not caught up may lack a permission, and callers act on a denial.
    const bool is_behind = !may_answer(Consistency::kStale) || contact_ == Contact::kLagging;
    if (leader_ || !is_behind || !is_local(read.call.datacenter)) return status;
    return forward(std::move(query), std::move(read), stale_hold());
  }
  if (auto* txn = std::get_if<model::ReadTxn>(&query))
    return read_txn_as(std::move(who), std::move(*txn), std::move(read));
  if (const auto* prepared = std::get_if<model::ExecutePreparedQuery>(&query)) {
    // What it finds is what its own token may see, if it has one.
    const Result<model::PreparedQueryPtr> found =
        prepared->given ? prepared->given
                        : state::resolve_prepared_query(machine_.store().snapshot(), prepared->id_or_name);
    const model::PreparedQueryPtr there = found.ok() ? *found : nullptr;
    const bool has_token = there && !there->token.empty();
    const bool conceals = options_.acl.conceal && !prepared->given && !(there && may_read(*who, *there));
    if (has_token || conceals) {
      Async<acl::IdentityPtr> viewer = has_token ? identify(there->token) : Async<acl::IdentityPtr>(who);
      return base::and_then_at_once<model::Answer>(
          // That its token is gone would tell that it is there.
          has_token && conceals ? or_else(std::move(viewer), who) : std::move(viewer),
          [this, conceals, query = std::move(query),
           read = std::move(read)](const acl::IdentityPtr& its) mutable {
            Async<model::Answer> executed = query_as(its, std::move(query), std::move(read));
            return conceals ? conceal_execution(std::move(executed), its) : std::move(executed);
          });
    }
  }
  return query_as(std::move(who), std::move(query), std::move(read));
}

Async<model::Answer> Server::read_txn_as(acl::IdentityPtr who, model::ReadTxn txn, model::Read read) {
  model::TxnResults refused;
  refused.errors = access_.refuse(*who, txn.operations);
  if (!refused.errors.empty())
    return model::Answer{{}, std::make_shared<const model::SharedAnswer>(std::move(refused))};
  HiddenGets hidden(*who, txn.operations);
  Async<model::Answer> answered = query_as(std::move(who), std::move(txn), std::move(read));
  if (hidden.empty()) return answered;
  return base::and_then<model::Answer>(
      std::move(answered), [hidden = std::move(hidden)](model::Answer answer) {
        auto results = std::get<model::TxnResults>(answer.value());
        hidden.renumber(results.errors);
        const bool filtered = results.errors.empty();
        answer.shared = std::make_shared<const model::SharedAnswer>(std::move(results), nullptr, filtered);
        return answer;
      });
}

Async<model::Answer> Server::query_as(acl::IdentityPtr who, model::Query&& query, model::Read&& read) {
  std::stop_token revoked = who->revoked;
  read.viewer = std::move(who);
  const bool waits = read.min_index != 0 && read.wait != kNoWait;
  auto blocked = waits ? std::make_unique<BlockedQuery>(query, read) : nullptr;
  if (blocked) read.call.stop = blocked->stop.get_token();
  if (options_.acl.conceal) {
    // What is not looked at shows neither in the time, nor in the index, nor in when he is woken.
    if (std::string* name = query::concealed_name(query, *read.viewer, machine_.store()))
      *name = access_.absent_name();
  }
  Async<model::Answer> answer =
      base::and_then_at_once<model::Answer>(query_here(std::move(query), std::move(read)),
                                            [revoked = std::move(revoked)](model::Answer given) mutable {
                                              given.revoked = std::move(revoked);
                                              return given;
                                            });
  if (!blocked || answer.ready()) return answer;
  blocked->answer.emplace(std::move(answer));
  return Async<model::Answer>::pending([this, blocked = std::move(blocked)](auto done) mutable {
    await_while_permitted(std::move(blocked), std::move(done));
  });
}

/// A blocking query ends early if the caller's permissions change, with what the caller may see now.
void Server::await_while_permitted(std::unique_ptr<BlockedQuery> blocked,
                                   Async<model::Answer>::Callback done) {
  BlockedQuery& held = *blocked;
  held.permissions.emplace(
      env_, [this, &held] { return identify(held.read.call.token); },
      [&held](const Result<acl::IdentityPtr>&) {
        held.interrupted = true;
        held.stop.request_stop();
      },
      held.read.viewer);
  Async<model::Answer> answer = *std::move(held.answer);
  answer.then(
      [this, blocked = std::move(blocked), done = std::move(done)](Result<model::Answer> result) mutable {
        blocked->permissions.reset();
        // The viewer of a prepared query may be its own token instead of the caller's.
        const bool current = !blocked->read.viewer->revoked.stop_requested() &&
                             !std::holds_alternative<model::ExecutePreparedQuery>(blocked->query);
        const bool repeats = result.ok() ? !current : blocked->interrupted && !stopping_;
        if (!repeats) return done(std::move(result));
        blocked->read.wait = kNoWait;
        query_for_caller(std::move(blocked->query), std::move(blocked->read)).then(std::move(done));
      });
}

}  // namespace discovery::server
