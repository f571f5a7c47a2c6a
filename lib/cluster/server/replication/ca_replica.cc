// Replication of CA roots, and renewal of the intermediate certificate.

#include "lib/cluster/state/ca.h"

#include <utility>

#include "lib/cluster/ca/intermediate.h"
#include "lib/cluster/ca/trial.h"
#include "lib/cluster/server/replication/replicas.h"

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

class CaReplica final : public Replica {
 public:
  explicit CaReplica(mesh::CertificateAuthority& authority) : authority_(authority) {}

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
    authority.config = authority_.config();
    authority.keys = state::ca_keys(snapshot);
    return authority;
  }

  void reconcile(Replication& round) {
    const model::Authority ours = local(round.snapshot());
    authority_.vault().follow(primary_);
    if (ours.config.provider == model::kVaultProvider) return reconcile_vault(round, ours);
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

  /// The provider renews its intermediate by itself, so only a new root concerns the replica.
  void reconcile_vault(Replication& round, const model::Authority& ours) {
    const model::CaRoot* const root = ours.active_root();
    if (root != nullptr && root->id == primary_->active_root()->id &&
        ours.config.cluster_id == primary_->config.cluster_id)
      return round.apply({});
    authority_.vault().sync().then([&round](const Result<Unit>& synced) {
      synced.ok() ? round.apply({}) : round.fail(synced.status().message());
    });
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
                 const model::CaKey key{id,
                                        request_.private_key,
                                        primary_->active_root()->root_cert,
                                        std::get<model::Names>(outcome.details->value()).at(0),
                                        {}};
                 const mesh::Trial trial{*primary_->active_root(), primary_->config.cluster_id,
                                         round.environment().clock().wall()};
                 round.run([trial, key] { return mesh::try_built_in_key(trial, key); },
                           [this, &round, key] { install(round, key); });
               });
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
    if (ours.config.provider != model::kBuiltInProvider) return round.apply({});  // changed during this round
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
    plan.commands.push_back(ca_command(
        {.verb = Verb::kSetRootsAndConfig,
         .index = snapshot.index(state::kAuthorityRow),
         .roots = mesh::merge_roots(ours.roots, primary_->roots, std::move(active), env.clock().wall()),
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

  mesh::CertificateAuthority& authority_;
  model::AuthorityPtr primary_;  ///< as of this round
  tls::SigningRequest request_;  ///< reused until the primary signs it
  std::string request_purpose_;  ///< its key ID and trust domain; empty: there is none
  std::optional<Duration> renewed_at_;
};

}  // namespace

std::unique_ptr<Replica> make_ca_replica(mesh::CertificateAuthority& authority) {
  return std::make_unique<CaReplica>(authority);
}

}  // namespace discovery::server
