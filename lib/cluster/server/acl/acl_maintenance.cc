#include "lib/cluster/server/acl/acl_maintenance.h"

#include <memory>
#include <string>
#include <utility>

#include "lib/cluster/state/acl.h"
#include "lib/model/acl/acl.h"
#include "lib/model/acl/policy_templates.h"

namespace discovery::server {
namespace {

using model::AclChange;
using model::AclToken;

/// So many expired tokens go at a time.
constexpr std::size_t kMostExpired = 4096;

model::Command set(model::AclRecord record, model::AclVerb verb = model::AclVerb::kSet) {
  auto change = std::make_shared<AclChange>();
  change->verb = verb;
  change->kind = kind_of(record);
  change->records = {std::move(record)};
  change->settled = true;
  return model::AclCommand{std::move(change)};
}

AclToken make_token(std::string accessor, std::string secret, std::string description,
                    std::chrono::nanoseconds now) {
  AclToken token{.accessor = std::move(accessor),
                 .secret = std::move(secret),
                 .description = std::move(description),
                 .created_at = base::format_timestamp(now)};
  return token;
}

model::AclRecord finish(AclToken token) {
  set_hash(token);
  return std::make_shared<const AclToken>(std::move(token));
}

/// Uses a plain policy, since the servers have not yet reported the feature level that templates need.
void add_dns_token(const state::Snapshot& snapshot, const std::string& secret, std::chrono::nanoseconds now,
                   env::Random& random, std::vector<model::Command>& commands) {
  if (secret.empty() || state::find_token_by_secret(snapshot, secret)) return;
  const model::PolicyTemplate& dns = *model::find_policy_template("builtin/dns");
  const std::string id = env::random_uuid(random);
  // A restored state may have a policy of any fixed name, with other rules.
  model::AclPolicy policy{.id = id,
                          .name = "initial-dns-" + id.substr(0, id.find('-')),
                          .description = std::string(dns.description),
                          .rules = dns.rules};
  set_hash(policy);
  commands.push_back(set(std::make_shared<const model::AclPolicy>(std::move(policy))));
  AclToken token = make_token(env::random_uuid(random), secret, "Initial DNS Token", now);
  token.policies = {{id, ""}};
  commands.push_back(set(finish(std::move(token))));
}

/// Whether the initial management token is about to bootstrap the ACL system.
bool bootstraps(const state::Snapshot& snapshot, const AclOptions& options) {
  return options.primary.empty() && state::acl_bootstrap_index(snapshot) == 0 &&
         !options.initial_management.empty() &&
         !state::find_token_by_secret(snapshot, options.initial_management);
}

std::vector<model::Command> first_acls(const state::Snapshot& snapshot, const AclOptions& options,
                                       std::chrono::nanoseconds now, env::Random& random) {
  std::vector<model::Command> commands;
  for (model::AclPolicy policy : {model::global_management(), model::global_read_only()}) {
    const model::AclPolicyPtr there = state::find_acl<model::AclPolicy>(snapshot, policy.id);
    if (there && there->rules == policy.rules) continue;
    if (there) policy.name = there->name;
    commands.push_back(set(std::make_shared<const model::AclPolicy>(std::move(policy))));
  }
  if (!options.initial_management.empty() &&
      !state::find_token_by_secret(snapshot, options.initial_management)) {
    const bool is_first = bootstraps(snapshot, options);
    if (is_first) add_dns_token(snapshot, options.initial_dns, now, random, commands);
    AclToken token =
        make_token(env::random_uuid(random), options.initial_management, "Initial Management Token", now);
    token.policies = {{std::string(model::kGlobalManagement), ""}};
    commands.push_back(
        set(finish(std::move(token)), is_first ? model::AclVerb::kBootstrap : model::AclVerb::kSet));
  }
  if (!state::find_acl<AclToken>(snapshot, acl::kAnonymous)) {
    commands.push_back(set(finish(make_token(std::string(acl::kAnonymous),
                                             std::string(model::kAnonymousSecret), "Anonymous Token", now))));
  }
  return commands;
}

}  // namespace

std::vector<model::Command> due_acls(const state::Snapshot& snapshot, const AclOptions& options,
                                     std::chrono::nanoseconds now, env::Random& random) {
  std::vector<model::Command> commands;
  if (!options.enabled) return commands;
  if (options.primary.empty())
    commands = first_acls(snapshot, options, now, random);  // others get them from there
  if (snapshot.table<state::SystemMetadataTable>().find(kServerToken) == nullptr)
    commands.emplace_back(model::SystemMetadataCommand{std::string(kServerToken), env::random_uuid(random)});
  if (auto expired = state::expired_tokens(snapshot, now, kMostExpired); !expired.empty()) {
    auto change = std::make_shared<AclChange>();
    change->verb = model::AclVerb::kDelete;
    change->ids = std::move(expired);
    change->settled = true;
    commands.emplace_back(model::AclCommand{std::move(change)});
  }
  return commands;
}

void warn_of_ignored_tokens(const state::Snapshot& snapshot, const AclOptions& options, LogSink& log) {
  if (!options.enabled || bootstraps(snapshot, options)) return;
  if (options.initial_dns.empty() || state::find_token_by_secret(snapshot, options.initial_dns)) return;
  log.write(Level::kWarn, "agent.server",
            "acl.tokens.initial_dns is ignored: its token is created only when initial_management first "
            "bootstraps the ACL "
            "system; remove the key, or create the token with `discoveryd acl token create -secret`");
}

}  // namespace discovery::server
