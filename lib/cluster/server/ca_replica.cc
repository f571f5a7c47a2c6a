// Replication of CA roots, and renewal of the intermediate certificate.

#include "lib/cluster/state/ca.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/ca/intermediate.h"
#include "lib/cluster/server/replicas.h"

namespace discovery::server {
namespace {

model::Command ca_command(model::AuthorityChange change) {
  return model::AuthorityCommand{std::make_shared<const model::AuthorityChange>(std::move(change))};
}

model::Command delete_key(const std::string& id) {
  model::CaKey key;
  key.id = id;
  return ca_command({.verb = model::AuthorityVerb::kDeleteKey, .key = std::move(key)});
}

bool has_root(const std::vector<model::CaRoot>& roots, const std::string& id) {
  return std::any_of(roots.begin(), roots.end(), [&](const model::CaRoot& root) { return root.id == id; });
}

class CaReplica final : public Replica {
 public:
  explicit CaReplica(codec::Opaque config)
      : first_config_(config.empty() ? model::first_ca_config({}) : std::move(config)) {}

  void compare(Replication& round) override {
    round.follow(model::GetAuthority{}, [this, &round](const model::Answer& answer) {
      const auto& found = std::get<model::Authorities>(answer.value());
      if (found.empty() || found.front()->active_root() == nullptr)
        return round.fail("the primary has no active root");
      primary_ = found.front();
      reconcile(round);
    });
  }

 private:
  model::Authority local(const state::Snapshot& snapshot) const {
    const model::AuthorityPtr stored = state::find_authority(snapshot);
    model::Authority authority = stored ? *stored : model::Authority();
    if (authority.config.index.modify == 0) authority.config.config = first_config_;
    authority.keys = state::ca_keys(snapshot);
    return authority;
  }

  void reconcile(Replication& round) {
    const model::Authority ours = local(round.snapshot());
    if (ours.config.provider != model::kBuiltInProvider)
      return round.fail("the CA provider " + ours.config.provider + " is not supported");
    const auto rules = model::check_ca_rules(ours.config.config);
    if (!rules.ok()) return round.fail(rules.status().message());
    const model::CaRoot* const root = ours.active_root();
    const model::CaKey* const key = root == nullptr ? nullptr : mesh::find_intermediate(*root, ours.keys);
    const bool current = key != nullptr && root->id == primary_->active_root()->id &&
                         ours.config.cluster_id == primary_->config.cluster_id &&
                         key->id == mesh::intermediate_key_id(*rules);
    if (!current) return renew(round, *rules);
    // With a very short lifetime or a skewed clock, even a new certificate is due.
    constexpr Duration kRenewalPause = std::chrono::seconds(10);
    Clock& clock = round.environment().clock();
    const bool fresh = renewed_at_ && clock.monotonic() < *renewed_at_ + kRenewalPause;
    !fresh&& mesh::needs_renewal(*key, clock.wall()) ? renew(round, *rules) : round.apply({});
  }

  void renew(Replication& round, const model::CaRules& rules) {
    const std::string id = mesh::intermediate_key_id(rules);
    const std::string domain = primary_->trust_domain();
    if (request_purpose_ == id + domain) return submit(round, id);
    auto made = std::make_shared<Result<tls::SigningRequest>>(tls::SigningRequest());
    round.run(
        [made, rules, domain] {
          *made = mesh::request_intermediate(rules, domain);
          return made->status();
        },
        [this, &round, made, id, domain] {
          request_ = **made;
          request_purpose_ = id + domain;
          submit(round, id);
        });
  }

  void submit(Replication& round, const std::string& id) {
    round.send(ca_command({.verb = model::AuthorityVerb::kSignIntermediate, .request = request_.request}),
               [this, &round, id](const model::Outcome& outcome) {
                 request_purpose_.clear();
                 install(round, {id,
                                 request_.private_key,
                                 primary_->active_root()->root_cert,
                                 std::get<model::Names>(outcome.details->value()).at(0),
                                 {}});
               });
  }

  /// The primary's roots with the new intermediate. Former roots stay trusted until they are pruned.
  std::vector<model::CaRoot> merge_roots(std::vector<model::CaRoot> roots, model::CaRoot active,
                                         mesh::Moment now) const {
    for (const model::CaRoot& root : primary_->roots) {
      if (!has_root(roots, root.id)) roots.push_back(root);
    }
    std::erase_if(roots, [&](const model::CaRoot& root) { return root.id == active.id; });
    for (model::CaRoot& root : roots) {
      if (std::exchange(root.active, false) || root.rotated_out_at.empty())
        root.rotated_out_at = mesh::format_time(std::chrono::floor<std::chrono::seconds>(now));
    }
    roots.push_back(std::move(active));
    return roots;
  }

  /// The key is staged under another ID until the roots refer to it. After any prefix of these commands, a
  /// new leader can sign without the primary.
  void install(Replication& round, const model::CaKey& key) {
    using Verb = model::AuthorityVerb;
    const auto facts = mesh::inspect_intermediate(key);
    if (!facts.ok()) return round.fail(facts.status().message());
    env::Env& env = round.environment();
    const state::Snapshot snapshot = round.snapshot();
    model::Authority ours = local(snapshot);
    if (ours.active_root() != nullptr && ours.trust_domain() != primary_->trust_domain())
      env.log().write(Level::kWarn, "leader",
                      "the trust domain changes from " + ours.trust_domain() + " to the primary's, " +
                          primary_->trust_domain());
    ours.config.cluster_id = primary_->config.cluster_id;
    model::CaRoot active = *primary_->active_root();
    active.intermediate_certs.push_back(key.intermediate_cert);
    active.signing_key_id = facts->key_id;
    model::CaKey staged = key;
    staged.id = "staged-" + facts->fingerprint;

    Replication::Plan plan;
    plan.commands.push_back(ca_command({.verb = Verb::kSetKey, .key = staged}));
    plan.commands.push_back(
        ca_command({.verb = Verb::kSetRootsAndConfig,
                    .index = snapshot.index(state::kAuthorityRow),
                    .roots = merge_roots(ours.roots, std::move(active), env.clock().wall()),
                    .config = ours.config}));
    plan.commands.push_back(ca_command({.verb = Verb::kSetKey, .key = key}));
    ours.keys.push_back(std::move(staged));
    for (const model::CaKey& old : ours.keys) {
      if (old.id != key.id && !old.intermediate_cert.empty()) plan.commands.push_back(delete_key(old.id));
    }
    env.log().write(Level::kInfo, "leader",
                    "received an intermediate certificate from " + round.source().primary + ", valid until " +
                        mesh::format_time(facts->not_after));
    renewed_at_ = env.clock().monotonic();
    round.apply(std::move(plan));
  }

  const codec::Opaque first_config_;
  model::AuthorityPtr primary_;  ///< as of this round
  tls::SigningRequest request_;  ///< reused until the primary signs it
  std::string request_purpose_;  ///< its key ID and trust domain; empty: there is none
  std::optional<Duration> renewed_at_;
};

}  // namespace

std::unique_ptr<Replica> make_ca_replica(codec::Opaque config) {
  return std::make_unique<CaReplica>(std::move(config));
}

}  // namespace discovery::server
