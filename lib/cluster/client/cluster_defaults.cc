#include "lib/cluster/client/cluster_defaults.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/env/random.h"

namespace discovery::client {

CombinedDefaults combine_defaults(const RevealedDefaults& servers, const LocalDefaults& local) {
  CombinedDefaults result;
  acl::DefaultPolicies& policies = result.policies;
  const auto warn_if_different = [&](const char* key, bool here, bool there) {
    if (here == there) return;
    result.warnings.push_back(std::string(key) + " is " + (here ? "allow" : "deny") + " on this agent and " +
                              (there ? "allow" : "deny") + " on the servers, so deny applies here");
  };

  const bool servers_allow = servers.acl_allow.value_or(false);
  policies.acls_enabled = servers.acls_enabled || local.acls_enabled;
  policies.acl_allow = servers_allow && local.acl_allow;
  if (servers.acls_enabled && !local.acls_enabled) {
    result.warnings.emplace_back(
        "ACLs are enabled on the servers but not on this agent: it enforces them, but its ACL endpoints, "
        "default token and recovery token do not work until you set acl.enabled");
  } else if (!servers.acls_enabled && local.acls_enabled) {
    result.warnings.emplace_back("acl.enabled is set on this agent but not on the servers");
  }
  if (servers.acl_allow) {
    warn_if_different("acl.default_policy", local.acl_allow, servers_allow);
  } else {
    result.warnings.emplace_back(
        "the servers do not reveal acl.default_policy, so deny applies here: remove the anonymous token's "
        "event_prefix \"\" rule");
  }

  const bool set_here = !local.intention_policy.empty(), allowed_here = local.intention_policy == "allow";
  if (!servers.intention_allow) {
    // Consul's default for intentions is that of its ACLs.
    policies.intention_allow = allowed_here && servers_allow;
    if (!set_here || allowed_here) {
      result.warnings.push_back(std::string("the servers do not reveal their default intention policy, so ") +
                                (policies.intention_allow ? "allow" : "deny") +
                                " applies here: give the agent token service:read on all services" +
                                (servers_allow && !set_here
                                     ? ", or set default_intention_policy on this agent as on the servers"
                                     : ""));
    }
  } else if (set_here) {
    policies.intention_allow = *servers.intention_allow && allowed_here;
    warn_if_different("default_intention_policy", allowed_here, *servers.intention_allow);
  } else {
    policies.intention_allow = *servers.intention_allow && policies.acl_allow == servers_allow;
  }
  return result;
}

ClusterDefaults::ClusterDefaults(env::Env& env, rpc::Client& servers, Options options)
    : env_(env), servers_(servers), options_(std::move(options)), timer_(env.make_timer()) {}

Async<Unit> ClusterDefaults::await() {
  if (current_) return Unit{};
  return Async<Unit>::pending([this](Async<Unit>::Callback done) {
    if (current_) return done(Unit{});
    waiters_.push_back(std::move(done));
    refresh();
  });
}

void ClusterDefaults::refresh() {
  if (std::exchange(probing_, true)) return;
  timer_->cancel();
  probe_defaults(servers_, "probe-" + env::random_uuid(env_.random()), options_.agent_token())
      .then(lifetime_.guard([this](const Result<RevealedDefaults>& result) { on_probed(result); }));
}

void ClusterDefaults::on_probed(const Result<RevealedDefaults>& result) {
  probing_ = false;
  if (result.status().code() != Code::kResourceExhausted) task_.report(result.status());
  const Duration interval = result.ok() ? kRefreshInterval : kRetryInterval;
  timer_->start(interval / 2 + env_.random().below(interval / 2), [this] { refresh(); });
  if (result.ok()) {
    const CombinedDefaults combined = combine_defaults(*result, options_.local);
    for (const std::string& warning : combined.warnings) {
      if (std::find(logged_.begin(), logged_.end(), warning) == logged_.end())
        env_.log().write(Level::kWarn, "agent.client", warning);
    }
    logged_ = combined.warnings;
    if (std::exchange(current_, combined.policies) != combined.policies && options_.on_change)
      options_.on_change(combined.policies);
  } else if (!current_ && result.status().code() != Code::kUnavailable &&
             result.status().code() != Code::kCancelled &&
             std::exchange(logged_, {result.status().message()}) != std::vector{result.status().message()}) {
    env_.log().write(Level::kWarn, "agent.client",
                     "failed to read the servers' default policies: " + logged_.front());
  }
  for (auto& waiter : std::exchange(waiters_, {}))
    waiter(result.ok() ? Result<Unit>(Unit{}) : result.status());
}

}  // namespace discovery::client
