#include "lib/cluster/server/acl/logins.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/auth/providers.h"
#include "lib/cluster/state/acl.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/env/random.h"
#include "lib/model/acl/acl.h"
#include "lib/model/acl/subject.h"

namespace discovery::server {
namespace {

Status cancelled() { return {Code::kCancelled, "the agent is shutting down"}; }

std::string description_of(const model::AclChange& change) {
  std::string text = "token created via login";
  if (!change.meta.empty()) text += ": " + codec::to_json(change.meta);
  return text;
}

}  // namespace

Logins::Logins(env::Env& env, const state::Store& state, std::string datacenter, Propose propose,
               const http1::ProxySettings& proxies)
    : env_(env),
      state_(state),
      datacenter_(std::move(datacenter)),
      propose_(std::move(propose)),
      providers_(std::make_unique<auth::Providers>(env, proxies)),
      workers_(env.make_workers(kMostUnderWay)) {}

Logins::~Logins() {
  for (auto& [number, waiting] : std::exchange(under_way_, {})) waiting.cancel();
}

/// `begin(done)` returns an auth::Login, which lives until it is done.
template <class T, class Begin>
Async<T> Logins::run(Begin begin) {
  if (under_way_.size() >= kMostUnderWay)
    return Status(Code::kResourceExhausted,
                  "too many concurrent logins (limit " + std::to_string(kMostUnderWay) + ")");
  if (has_descriptor_ && !has_descriptor_())
    return Status(Code::kResourceExhausted, "too many concurrent logins for the server's open file limit");
  return Async<T>::pending([this, begin = std::move(begin)](typename Async<T>::Callback callback) {
    const std::uint64_t number = ++last_;
    const auto done = std::make_shared<typename Async<T>::Callback>(std::move(callback));
    under_way_[number] = {begin([this, number, done](Result<T> result) {
                            const auto ended = under_way_.extract(number);
                            (*done)(std::move(result));
                          }),
                          [done] { (*done)(cancelled()); }};
  });
}

Async<auth::Proven> Logins::prove(model::AuthMethodPtr method, std::string bearer, auth::OidcFlow flow) {
  return run<auth::Proven>(
      [this, method = std::move(method), bearer = std::move(bearer), flow = std::move(flow)](auto done) {
        return auth::Login::begin(env_, *workers_, *providers_, *method, bearer, std::move(done), flow);
      });
}

Async<model::Outcome> Logins::begin(const model::AclChange& change) {
  const std::string name = change.ids.empty() ? "" : change.ids.front();
  const model::AuthMethodPtr method = state::find_acl<model::AuthMethod>(state_.snapshot(), name);
  if (!method)
    return base::failure(Code::kUnauthenticated, base::Reason::kNoAuthMethod,
                         "ACL not found: auth method " + base::go_quote(name) + " not found");
  const bool begins = change.verb == model::AclVerb::kBeginLogin;
  if ((method->type == model::kOidc) != (begins || !change.state.empty()))
    return invalid_argument("auth method " + base::go_quote(name) + " is of the type " + method->type +
                            ": log in with -type=" + method->type);
  if (begins) return begin_flow(method, change);
  Flow flow{{}, {}, {}, description_of(change), {}};
  if (method->type == model::kOidc) {
    const auto found = std::find_if(flows_.begin(), flows_.end(),
                                    [&](const Flow& one) { return one.secrets.state == change.state; });
    if (found != flows_.end()) {  // it is good for one attempt
      flow = std::move(*found);
      flows_.erase(found);
    }
    if (flow.method != method->name || flow.client_nonce != change.client_nonce ||
        flow.until < env_.clock().monotonic())
      return Status(
          Code::kPermissionDenied,
          "Permission denied: this login has expired or was started on another server; start again");
  }
  return base::and_then<model::Outcome>(
      prove(method, change.bearer, std::move(flow.secrets)),
      [this, method, description = std::move(flow.description)](const auth::Proven& who) {
        return make_token(*method, description, who);
      });
}

Async<model::Outcome> Logins::begin_flow(const model::AuthMethodPtr& method, const model::AclChange& change) {
  constexpr std::size_t kMostBytes = 4096;  // strangers say it, and it is kept
  const auto chance = [this] { return env::random_uuid(env_.random()); };
  const Flow flow{{change.redirect_uri, chance(), chance(), chance() + chance()},
                  method->name,
                  change.client_nonce,
                  description_of(change),
                  env_.clock().monotonic() + kFlowLifetime};
  if (flow.client_nonce.size() + flow.description.size() > kMostBytes)
    return invalid_argument("ClientNonce and Meta are too long");
  auto url = run<std::string>([this, method, secrets = flow.secrets](auto done) {
    return auth::Login::direct(env_, *providers_, *method, secrets, std::move(done));
  });
  return base::and_then<model::Outcome>(std::move(url), [this, flow](const std::string& there) {
    if (flows_.size() >= kMostFlows) flows_.pop_front();
    flows_.push_back(flow);
    return model::Outcome{.id = there};
  });
}

Async<model::Outcome> Logins::make_token(const model::AuthMethod& method, std::string description,
                                         const auth::Proven& who) {
  const state::Snapshot state = state_.snapshot();
  std::vector<model::BindingRulePtr> rules;
  for (const model::AclRecord& rule :
       list_acl_records(state, {.kind = model::AclKind::kBindingRule, .auth_method = method.name}))
    rules.push_back(std::get<model::BindingRulePtr>(rule));
  auto token = std::make_shared<model::AclToken>();
  token->description = std::move(description);
  token->local = method.token_locality != "global";
  token->auth_method = method.name;
  model::set_login_subject(*token, who.subject);
  token->ttl = method.max_token_ttl;
  const auto find_role = [&](const std::string& role) {
    const auto found = state::find_acl_by_name<model::AclRole>(state, role);
    return found ? found->id : std::string();
  };
  if (Status status = auth::bind(rules, who, datacenter_, find_role, *token); !status.ok()) return status;
  std::erase_if(token->policies, [&](const model::AclLink& link) {
    return !state::find_acl_by_name<model::AclPolicy>(state, link.name);
  });
  if (token->service_identities.empty() && token->node_identities.empty() && token->roles.empty() &&
      token->policies.empty() && token->templated_policies.empty())
    return acl::permission_denied();
  auto change = std::make_shared<model::AclChange>();
  change->records = {model::AclTokenPtr(std::move(token))};
  change->allow_missing_links = true;
  change->prohibit_unprivileged = true;
  return propose_(model::AclCommand{std::move(change)});
}

}  // namespace discovery::server
