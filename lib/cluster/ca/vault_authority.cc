#include "lib/cluster/ca/vault_authority.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "lib/cluster/ca/intermediate.h"
#include "lib/cluster/ca/trial.h"
#include "lib/cluster/ca/vault_checks.h"
#include "lib/cluster/state/ca.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/backoff.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/env/computed_by.h"
#include "lib/foundation/env/random.h"

namespace discovery::mesh {
namespace {

using base::and_then;
using tls::CertificateFacts;

constexpr std::size_t kMaxVaultChecks = 1024;
/// The least time between two syncs, and between two renewals of a usable intermediate.
constexpr Duration kSyncPace = std::chrono::milliseconds(250);
constexpr Duration kRenewalPace = std::chrono::seconds(10);
constexpr base::Backoff kSyncBackoff{std::chrono::seconds(1), std::chrono::seconds(16)};
/// From a failure to sign until the sync that may repair its cause.
constexpr Duration kRepairDelay = std::chrono::seconds(3);
/// The longest time between two syncs.
constexpr Duration kSyncInterval = std::chrono::hours(1);
/// How often the token is looked up between syncs.
constexpr Duration kProbeInterval = std::chrono::seconds(30);
/// After a new intermediate has failed its trial. Vault stores each one that the root signs.
constexpr Duration kRejectionPause = std::chrono::minutes(5);

/// Vault silently limits a root that it generates, named `common_name`, to the path's maximum TTL.
void warn_of_short_root(env::Env& env, const model::CaRoot& root, const std::string& common_name,
                        Duration ttl) {
  const Result<CertificateFacts> facts = tls::inspect_certificate(root.root_cert);
  if (!facts.ok() || facts->hosts.empty() || facts->hosts[0] != common_name ||
      facts->not_after - facts->not_before >= std::chrono::floor<std::chrono::seconds>(ttl))
    return;
  env.log().write(Level::kWarn, "connect.ca",
                  "the root generated in Vault expires at " + root.not_after +
                      ", sooner than RootCertTTL specifies, because of the max_lease_ttl of RootPKIPath");
}

/// Whether both configurations name the same root path of the same Vault.
bool has_same_root_path(const model::CaConfig& previous, const model::VaultConfig& next) {
  if (previous.provider != model::kVaultProvider) return false;
  const Result<model::VaultConfig> parsed = model::read_vault_config(previous.config);
  return parsed.ok() && parsed->address == next.address && parsed->root == next.root;
}

bool asks_for_key(const model::CaRules& rules, const std::string& type, std::int64_t bits) {
  return rules.private_key_type == type && rules.private_key_bits == bits;
}

}  // namespace

struct VaultAuthority::Client {
  Client(codec::Opaque stored, env::Env& env, model::VaultConfig parsed, http1::ProxySettings proxies)
      : config(std::move(stored)), pki(env, std::move(parsed), std::move(proxies)) {}

  codec::Opaque config;  ///< empty: the client gets no new callers
  VaultPki pki;
  bool signing_fails = false;
  std::string expiry_error;  ///< the latest that was logged
};

/// What a sync or a new configuration has found so far.
struct VaultAuthority::Plan {
  VaultPki& pki;
  model::CaConfig config;
  bool requested = false;  ///< by an operator
  model::Authority before{};
  Index roots_index = 0;
  model::AuthorityPtr primary{};
  model::CaRoot root{};
  std::string intermediate{};
  CertificateFacts signer{};    ///< of `intermediate`
  bool root_path_kept = false;  ///< a new root was then put there in Vault, and the former one cannot sign it
  std::string cross_signer{};
  Status root_loss{};  ///< the root path is lost, so only the present intermediate can sign

  bool keeps_root() const { return before.active_root() != nullptr && before.active_root()->id == root.id; }
  /// A root that has vanished from its path cannot cross-sign its successor.
  bool may_generate_root() const {
    return before.active_root() == nullptr ||
           (requested && (!root_path_kept || config.force_without_cross_signing));
  }
  std::string uri() const { return trust_domain_uri(config.cluster_id); }
  Duration leaf_ttl() const { return pki.config().rules.leaf_ttl; }
};

VaultAuthority::VaultAuthority(Parts parts)
    : parts_(std::move(parts)),
      sync_timer_(parts_.env.make_timer()),
      sweep_timer_(parts_.env.make_timer()),
      probe_timer_(parts_.env.make_timer()),
      workers_(parts_.env.make_workers(kMaxVaultChecks)) {
  if (in_use()) sync_in({});
}

VaultAuthority::~VaultAuthority() = default;

Status VaultAuthority::health() const {
  if (!in_use()) return {};
  if (!failure_.ok()) return failure_;
  const model::CaConfig config = parts_.config();
  for (const Client& client : clients_) {
    const Status& renewal = client.pki.client().renewal_failure();
    if (client.config == config.config && !renewal.ok())
      return {renewal.code(), "cannot renew the token: " + renewal.message()};
  }
  return {};
}

Result<VaultPki*> VaultAuthority::pki_for(const model::CaConfig& config) {
  for (Client& client : clients_) {
    if (client.config == config.config) return &client.pki;
  }
  Result<model::VaultConfig> parsed = model::read_vault_config(config.config);
  if (!parsed.ok()) return vault_failure("invalid CA configuration: " + parsed.status().message());
  drop_unused_clients();
  return &clients_.emplace_back(config.config, parts_.env, *std::move(parsed), parts_.proxies).pki;
}

void VaultAuthority::drop_unused_clients() {
  sweep_timer_->start(std::chrono::seconds(1), [this] {
    if (syncing_ || parts_.reconfiguring()) return drop_unused_clients();
    const model::CaConfig config = parts_.config();
    const auto unused = [&](const Client& client) {
      return config.provider != model::kVaultProvider || client.config != config.config;
    };
    clients_.remove_if([&](const Client& client) { return unused(client) && client.pki.client().idle(); });
    if (std::any_of(clients_.begin(), clients_.end(), unused)) drop_unused_clients();
  });
}

VaultPki::Subject VaultAuthority::subject(const std::string& cluster_id, bool primary) const {
  constexpr std::size_t kIdPart = 8;
  const std::string domain = base::to_lower(cluster_id);
  return {(primary ? "pri-" : "sec-") + env::random_uuid(parts_.env.random()).substr(0, kIdPart) +
              ".vault.ca." + domain.substr(0, kIdPart) + ".consul",
          "spiffe://" + domain + ".consul"};
}

// --- scheduling -------------------------------------------------------------------------------------------

Async<Unit> VaultAuthority::sync() {
  return Async<Unit>::pending([this](Async<Unit>::Callback done) {
    await_next_.push_back(std::move(done));
    sync_in({});
  });
}

void VaultAuthority::when_idle(UniqueFunction<void()> next) {
  if (!syncing_) return next();
  when_idle_ = std::move(next);
}

void VaultAuthority::sync_in(Duration delay) {
  const Duration now = parts_.env.clock().monotonic();
  const Duration at = std::max(now + delay, synced_at_ ? *synced_at_ + kSyncPace : now);
  if (sync_at_ && *sync_at_ <= at) return;
  sync_at_ = at;
  sync_timer_->start(at - now, [this] { start_sync(); });
}

void VaultAuthority::start_sync() {
  sync_at_.reset();
  if (syncing_ || parts_.reconfiguring()) return sync_in(kSyncPace);
  syncing_ = true;
  await_running_ = std::exchange(await_next_, {});
  const model::AuthorityPtr stored = state::find_authority(parts_.state.snapshot());
  const bool awaits_primary = parts_.sign_in_primary && !primary_ && !(stored && stored->active_root());
  if (!in_use() || awaits_primary) return end_sync({});
  establish(parts_.config(), false).then([this](const Result<Unit>& result) { end_sync(result.status()); });
}

/// A failure only starts a sync, which decides whether the CA works. The next success resumes the probes.
void VaultAuthority::probe_later() {
  probe_timer_->start(kProbeInterval, [this] {
    if (!in_use()) return;
    const Result<VaultPki*> pki = pki_for(parts_.config());
    if (!pki.ok()) return;
    (*pki)->client().probe().then(
        [this](const Result<VaultReply>& reply) { reply.ok() ? probe_later() : sync_in({}); });
  });
}

void VaultAuthority::end_sync(const Status& status) {
  syncing_ = false;
  synced_at_ = parts_.env.clock().monotonic();
  if (status.message() != failure_.message()) {
    parts_.env.log().write(status.ok() ? Level::kInfo : Level::kError, "connect.ca",
                           status.ok() ? "the CA works again" : "the Vault CA failed: " + status.message());
  }
  failure_ = status;
  if (status.ok()) failed_syncs_ = 0;
  std::vector<Async<Unit>::Callback> waiters = std::exchange(await_running_, {});
  if (!status.ok()) {
    sync_in(kSyncBackoff.delay(failed_syncs_++));
    std::move(await_next_.begin(), await_next_.end(), std::back_inserter(waiters));
    await_next_.clear();
  }
  for (auto& done : waiters) status.ok() ? done(Unit()) : done(status);
  if (when_idle_) std::exchange(when_idle_, nullptr)();
}

// --- roots and intermediates ------------------------------------------------------------------------------

/// The root is cross-signed before the intermediate changes, so that a refusal leaves the signer as it was.
Async<Unit> VaultAuthority::establish(model::CaConfig config, bool requested) {
  const Result<VaultPki*> pki = pki_for(config);
  if (!pki.ok()) return pki.status();
  const state::Snapshot snapshot = parts_.state.snapshot();
  const auto plan = std::make_shared<Plan>(Plan{**pki, std::move(config), requested});
  if (const model::AuthorityPtr stored = state::find_authority(snapshot)) plan->before = *stored;
  plan->roots_index = snapshot.index(state::kAuthorityRow);
  plan->primary = primary_;
  plan->root_path_kept = has_same_root_path(parts_.config(), plan->pki.config());
  if (first_cluster_id_.empty()) first_cluster_id_ = env::random_uuid(parts_.env.random());
  if (plan->config.cluster_id.empty()) plan->config.cluster_id = first_cluster_id_;
  Async<Unit> chosen =
      and_then<Unit>(choose_root(plan), [this, plan](Unit) { return choose_intermediate(plan); });
  return and_then<Unit>(std::move(chosen), [this, plan](Unit) { return commit(plan); });
}

Async<Unit> VaultAuthority::choose_root(const PlanPtr& plan) {
  if (parts_.sign_in_primary) {
    if (plan->primary) plan->config.cluster_id = plan->primary->config.cluster_id;
    plan->root = *(plan->primary ? *plan->primary : plan->before).active_root();
    if (plan->keeps_root()) plan->root = *plan->before.active_root();
    return Unit();
  }
  const VaultPki::Subject names = subject(plan->config.cluster_id, true);
  Async<std::string> found =
      and_then<std::string>(plan->pki.root_chain(), [plan, names](std::string chain) -> Async<std::string> {
        if (chain.empty() && plan->may_generate_root()) return plan->pki.generate_root(names);
        return chain;
      });
  return and_then<Unit>(std::move(found), [this, plan, names](const std::string& chain) -> Async<Unit> {
    if (!chain.empty() || plan->may_generate_root()) return take_root(plan, chain, names.common_name);
    plan->root_loss = vault_failure(
        "RootPKIPath " + base::go_quote(plan->pki.config().root.path) +
        " no longer holds the root, so the intermediate cannot be renewed; restore it, or run `connect ca "
        "set-config` with its new path, or with -force-without-cross-signing to generate another root");
    // Other settings, such as the token, can still change.
    if (!plan->requested || plan->config.config == plan->before.config.config) return plan->root_loss;
    plan->root = *plan->before.active_root();
    return Unit();
  });
}

Async<Unit> VaultAuthority::take_root(const PlanPtr& plan, const std::string& chain,
                                      const std::string& common_name) {
  Async<model::CaRoot> described =
      env::computed_by<model::CaRoot>(*workers_, [chain, id = plan->config.cluster_id] {
        Result<model::CaRoot> root = describe_root(chain, id);
        return root.ok() ? root : vault_failure("RootPKIPath has no usable root: " + root.status().message());
      });
  return and_then<Unit>(std::move(described), [this, plan, common_name](model::CaRoot root) -> Async<Unit> {
    plan->root = std::move(root);
    plan->root.name = "Vault CA Primary Cert";
    const model::CaRoot* const active = plan->before.active_root();
    if (active != nullptr && !plan->keeps_root() && !plan->requested) return check_root_was_requested(plan);
    if (plan->keeps_root()) plan->root.intermediate_certs = active->intermediate_certs;
    warn_of_short_root(parts_.env, plan->root, common_name, plan->pki.config().rules.root_ttl);
    if (!plan->requested) return Unit();
    if (const Status status = check_outlives_leaf("the root", plan->root.not_after, parts_.env.clock().wall(),
                                                  plan->leaf_ttl());
        !status.ok())
      return vault_failure(status.message());
    if (!asks_for_key(plan->pki.config().rules, plan->root.private_key_type, plan->root.private_key_bits))
      parts_.env.log().write(Level::kWarn, "connect.ca",
                             "PrivateKeyType and PrivateKeyBits apply only to the intermediate; the root at "
                             "RootPKIPath keeps its key");
    if (active == nullptr || plan->keeps_root() || plan->root_path_kept ||
        plan->config.force_without_cross_signing)
      return Unit();
    plan->cross_signer = active->root_cert;
    return and_then<Unit>(parts_.cross_sign(plan->root.root_cert), [plan](std::string certificate) {
      plan->root.intermediate_certs = {std::move(certificate)};
      return Unit();
    });
  });
}

/// Only a request moves this cluster's intermediate under another root. If Vault shows that and the state
/// does not, a restore has undone the request or its leader was lost, and the recorded root has no signer
/// left.
Async<Unit> VaultAuthority::check_root_was_requested(const PlanPtr& plan) {
  return and_then<Unit>(plan->pki.prepare_intermediate(), [this, plan](const std::string& pem) {
    const auto check = [pem, found = plan->root.root_cert, recorded = plan->before.active_root()->root_cert,
                        uri = plan->uri(), path = plan->pki.config().root.path]() -> Result<Unit> {
      const Result<CertificateFacts> root = tls::inspect_certificate(found);
      const bool is_issuer = root.ok() && !root->key_id.empty() && check_signer(pem, found, uri).ok();
      if (is_issuer && !check_signer(pem, recorded, uri).ok()) return Unit();
      return vault_failure(
          "RootPKIPath " + base::go_quote(path) +
          " holds another root, so the intermediate cannot be renewed; restore the active root, or run "
          "`connect ca set-config` to activate the new one");
    };
    return env::computed_by<Unit>(*workers_, check);
  });
}

/// An intermediate that Vault already has is kept if it passes the trial, even if another server or Consul
/// generated it.
Async<Unit> VaultAuthority::choose_intermediate(const PlanPtr& plan) {
  struct Found {
    Result<CertificateFacts> signer;
    Result<CertificateFacts> facts;  ///< under any root
  };
  Async<Found> inspected =
      and_then<Found>(plan->pki.prepare_intermediate(), [this, plan](const std::string& pem) {
        plan->intermediate = pem;
        return env::computed_by<Found>(*workers_, [pem, root = plan->root.root_cert, uri = plan->uri()] {
          return Found{check_signer(pem, root, uri), tls::inspect_certificate(pem)};
        });
      });
  return and_then<Unit>(std::move(inspected), [this, plan](const Found& found) -> Async<Unit> {
    if (!found.facts.ok()) return renew_intermediate(plan);
    if (Status status =
            check_owner(*found.facts, plan->pki.config().intermediate.path, plan->before,
                        plan->config.cluster_id, static_cast<bool>(parts_.sign_in_primary), plan->primary);
        !status.ok())
      return status;
    if (!found.signer.ok()) return renew_intermediate(plan);
    plan->signer = *found.signer;
    return and_then<Unit>(try_intermediate(plan), [this, plan](const Verdict& verdict) -> Async<Unit> {
      if (!verdict.fault.ok() || wants_renewal(*plan)) return renew_intermediate(plan);
      return Unit();
    });
  });
}

bool VaultAuthority::wants_renewal(const Plan& plan) const {
  Clock& clock = parts_.env.clock();
  if (plan.requested && !asks_for_key(plan.pki.config().rules, plan.signer.key_type, plan.signer.key_bits))
    return true;
  if (!plan.root_loss.ok()) return false;
  if (plan.requested && !check_lifetime(plan.root, plan.signer, clock.wall(), plan.leaf_ttl()).ok())
    return true;
  const bool fresh = renewed_at_ && clock.monotonic() < *renewed_at_ + kRenewalPace;
  return !fresh && clock.wall() >= renewal_time(plan.root, plan.signer, plan.leaf_ttl());
}

/// Fails if the trial says nothing about the intermediate, as when Vault is down or denies the request.
Async<VaultAuthority::Verdict> VaultAuthority::try_intermediate(const PlanPtr& plan) {
  const Trial trial{
      .root = plan->root, .cluster_id = plan->config.cluster_id, .cross_signer = plan->cross_signer};
  const auto verify = [this, plan, trial](const std::string& key,
                                          const VaultPki::Signature& leaf) -> Async<Verdict> {
    if (!leaf.refusal.ok()) return Verdict{leaf.refusal};
    return env::computed_by<Verdict>(
        *workers_,
        [tried = trial, key, leaf, pem = plan->intermediate,
         now = parts_.env.clock().wall()]() mutable -> Result<Verdict> {
          if (const auto facts = check_issued_leaf(leaf.certificate, tried.leaf_uri()); !facts.ok())
            return facts.status();
          const Result<model::CaRoot> root = with_signer(tried.root, pem, now);
          if (!root.ok()) return root.status();
          tried.now = now;
          const Status status = verify_trial_leaf(tried, key + with_chain(leaf.certificate, *root, pem));
          return Verdict{status.ok() ? status : vault_failure(status.message())};
        });
  };
  return and_then<Verdict>(
      env::computed_by<tls::SigningRequest>(
          *workers_, [uri = trial.leaf_uri()] { return tls::make_signing_request(uri); }),
      [plan, verify](const tls::SigningRequest& made) {
        return and_then<Verdict>(plan->pki.sign_leaf(made.request),
                                 std::bind_front(verify, made.private_key));
      });
}

Async<Unit> VaultAuthority::renew_intermediate(const PlanPtr& plan) {
  if (!plan->root_loss.ok()) return plan->root_loss;
  if (!plan->requested && !rejection_.ok() && parts_.env.clock().monotonic() < rejected_at_ + kRejectionPause)
    return rejection_;
  const VaultPki::Subject names = subject(plan->config.cluster_id, !parts_.sign_in_primary);
  const auto accept = [this, plan](const std::string& pem) {
    const auto check = [pem, root = plan->root.root_cert, uri = plan->uri()] {
      return check_signer(pem, root, uri);
    };
    return and_then<std::string>(
        env::computed_by<CertificateFacts>(*workers_, check),
        [this, plan, pem](CertificateFacts facts) -> Result<std::string> {
          if (Status status = check_lifetime(plan->root, facts, parts_.env.clock().wall(), plan->leaf_ttl());
              plan->requested && !status.ok())
            return status;
          plan->signer = std::move(facts);
          return plan->intermediate = pem;
        });
  };
  const auto signer = [this, plan, names, accept](std::string request) {
    return and_then<std::string>(parts_.sign_in_primary
                                     ? parts_.sign_in_primary(std::move(request))
                                     : plan->pki.sign_intermediate(std::move(request), names),
                                 accept);
  };
  const auto judge = [this, plan](const Verdict& verdict) -> Result<Unit> {
    if (verdict.fault.ok()) return Unit();
    if (!plan->requested) {
      rejection_ = verdict.fault;
      rejected_at_ = parts_.env.clock().monotonic();
    }
    return verdict.fault;
  };
  const auto approve = [this, plan, accept, judge](const std::string& pem) {
    return and_then<Unit>(accept(pem), [this, plan, judge](const std::string&) {
      return and_then<Unit>(try_intermediate(plan), judge);
    });
  };
  return and_then<Unit>(plan->pki.replace_intermediate(names, signer, approve), [this, plan](Unit) {
    renewed_at_ = parts_.env.clock().monotonic();
    parts_.env.log().write(
        Level::kInfo, "connect.ca",
        "generated an intermediate certificate in Vault, valid until " + format_time(plan->signer.not_after));
    return Unit();
  });
}

Async<Unit> VaultAuthority::commit(const PlanPtr& plan) {
  const Moment now = parts_.env.clock().wall();
  const auto complete = [root = plan->root, pem = plan->intermediate, now] {
    return with_signer(root, pem, now);
  };
  Async<model::Outcome> committed = and_then<model::Outcome>(
      env::computed_by<model::CaRoot>(*workers_, complete),
      [this, plan, now](model::CaRoot root) -> Async<model::Outcome> {
        const model::CaRoot* const active = plan->before.active_root();
        const bool same = plan->keeps_root() && active->signing_key_id == root.signing_key_id &&
                          base::trim(active->root_cert) == base::trim(root.root_cert) &&
                          !active->intermediate_certs.empty() &&
                          active->intermediate_certs.back().starts_with(base::trim(plan->intermediate)) &&
                          plan->config.cluster_id == plan->before.config.cluster_id;
        if (same && !plan->requested) return model::Outcome();
        if (active != nullptr && !plan->keeps_root() && plan->root_path_kept && !parts_.sign_in_primary)
          parts_.env.log().write(Level::kWarn, "connect.ca",
                                 "the root in Vault has changed; it becomes active without cross-signing");
        model::AuthorityChange change{.verb = model::AuthorityVerb::kSetConfig, .config = plan->config};
        change.config->index = plan->before.config.index;
        if (same) return parts_.propose(std::move(change));
        change.verb = model::AuthorityVerb::kSetRootsAndConfig;
        change.index = plan->roots_index;
        const bool inherits = plan->primary && !plan->keeps_root();
        change.roots = merge_roots(plan->before.roots, (inherits ? *plan->primary : plan->before).roots,
                                   std::move(root), now);
        return parts_.propose(std::move(change));
      });
  return and_then<Unit>(
      std::move(committed), [this, plan, now](const model::Outcome& outcome) -> Result<Unit> {
        if (!outcome.result) return Status(Code::kInternal, "could not atomically update roots and config");
        const std::string expiry = check_lifetime(plan->root, plan->signer, now, plan->leaf_ttl()).message();
        for (Client& client : clients_) {
          if (&client.pki == &plan->pki && std::exchange(client.expiry_error, expiry) != expiry &&
              !expiry.empty())
            parts_.env.log().write(Level::kError, "connect.ca",
                                   expiry + "; leaf certificates cannot outlive it");
        }
        rejection_ = {};
        probe_later();
        sync_in(std::clamp<Duration>(renewal_time(plan->root, plan->signer, plan->leaf_ttl()) - now,
                                     kRenewalPace, kSyncInterval));
        return Unit();
      });
}

// --- changes of the configuration -------------------------------------------------------------------------

Async<Unit> VaultAuthority::configure(model::CaConfig wanted) {
  const model::CaConfig previous = parts_.config();
  const model::AuthorityPtr stored = state::find_authority(parts_.state.snapshot());
  const bool had_root = stored && stored->active_root() != nullptr;
  if (in_use()) sync_in(kRepairDelay);  // a failure may leave the intermediate path half changed
  // A new client logs in at once, even if the former one pauses after a refusal.
  for (Client& client : clients_) {
    if (!failure_.ok() || client.signing_fails || client.config != previous.config) client.config = {};
  }
  drop_unused_clients();
  return and_then<Unit>(establish(std::move(wanted), true), [this, previous, had_root](Unit) -> Async<Unit> {
    if (!had_root) return Unit();
    return previous.provider == model::kVaultProvider ? release(previous) : delete_built_in_keys();
  });
}

Async<Unit> VaultAuthority::delete_built_in_keys() {
  const std::vector<model::CaKey> keys = state::ca_keys(parts_.state.snapshot());
  if (keys.empty()) return Unit();
  model::CaKey key;
  key.id = keys.front().id;
  return and_then<Unit>(parts_.propose({.verb = model::AuthorityVerb::kDeleteKey, .key = std::move(key)}),
                        [this](const model::Outcome&) { return delete_built_in_keys(); });
}

Async<Unit> VaultAuthority::release(const model::CaConfig& previous) {
  drop_unused_clients();
  if (previous.provider != model::kVaultProvider) return Unit();
  const Result<VaultPki*> old = pki_for(previous);
  if (!old.ok()) return Unit();
  const std::string& path = (*old)->config().intermediate.path;
  // Different addresses or namespaces may be names of the same place, so only the paths are compared.
  if (const auto next = model::read_vault_config(parts_.config().config);
      in_use() && next.ok() && (next->intermediate.path == path || next->root.path == path))
    return Unit();
  const auto unmount = [this, pki = *old, path,
                        id = previous.cluster_id](const std::string& pem) -> Async<VaultReply> {
    if (const Result<CertificateFacts> facts = tls::inspect_certificate(pem); facts.ok()) {
      const Status status = check_owner(*facts, path, *state::find_authority(parts_.state.snapshot()), id,
                                        static_cast<bool>(parts_.sign_in_primary), primary_);
      if (!status.ok()) return status;
    }
    return pki->unmount_intermediate();
  };
  return Async<Unit>::pending([this, pki = *old, unmount](Async<Unit>::Callback done) {
    and_then<VaultReply>(pki->prepare_intermediate(), unmount)
        .then([this, done = std::move(done)](const Result<VaultReply>& reply) mutable {
          if (!reply.ok())
            parts_.env.log().write(
                Level::kWarn, "connect.ca",
                "the former intermediate path is still mounted: " + reply.status().message());
          done(Unit());
        });
  });
}

// --- signing ----------------------------------------------------------------------------------------------

Async<std::string> VaultAuthority::sign_leaf(const LeafOrder& order) {
  return and_then<std::string>(
      env::computed_by<std::string>(*workers_, [order] { return check_leaf_request(order); }),
      [this, request = order.request](const std::string& uri) {
        return Async<std::string>::pending([this, request, uri](Async<std::string>::Callback done) {
          issue(request, uri, true, std::move(done));
        });
      });
}

/// A leaf is returned only with the chain of its own issuer. If Vault and the state disagree on that, or the
/// configuration has changed meanwhile, it is requested once more.
void VaultAuthority::issue(std::string request, std::string uri, bool may_retry,
                           Async<std::string>::Callback done) {
  const model::CaConfig config = parts_.config();
  const Result<VaultPki*> pki = in_use() ? pki_for(config) : vault_failure("it is no longer the CA provider");
  if (!pki.ok()) return done(pki.status());
  const auto leaf = std::make_shared<std::string>();
  Async<CertificateFacts> issued = and_then<CertificateFacts>(
      (*pki)->sign_leaf(request),
      [this, leaf, uri](const VaultPki::Signature& signature) -> Async<CertificateFacts> {
        if (!signature.refusal.ok()) return signature.refusal;
        *leaf = signature.certificate;
        return env::computed_by<CertificateFacts>(*workers_,
                                                  [pem = *leaf, uri] { return check_issued_leaf(pem, uri); });
      });
  issued.then([this, request = std::move(request), uri = std::move(uri), may_retry, leaf,
               used = config.config, done = std::move(done)](const Result<CertificateFacts>& facts) mutable {
    const model::AuthorityPtr authority = state::find_authority(parts_.state.snapshot());
    const model::CaRoot& root = *authority->active_root();
    for (Client& client : clients_) {
      if (client.config == used && !std::exchange(client.signing_fails, !facts.ok()) && !facts.ok())
        parts_.env.log().write(Level::kError, "connect.ca",
                               "failed to sign a leaf certificate: " + facts.status().message());
    }
    if (facts.ok() && facts->issuer_key_id == root.signing_key_id && !root.intermediate_certs.empty())
      return done(with_chain(*leaf, root, root.intermediate_certs.back()));
    if (!may_retry || (!facts.ok() && authority->config.config == used)) {
      sync_in(kRepairDelay);
      return done(facts.ok() ? vault_failure("the leaf was not signed by this cluster's intermediate")
                             : facts.status());
    }
    sync().then([this, request = std::move(request), uri = std::move(uri),
                 done = std::move(done)](const Result<Unit>& synced) mutable {
      synced.ok() ? issue(std::move(request), std::move(uri), false, std::move(done)) : done(synced.status());
    });
  });
}

Async<std::string> VaultAuthority::sign_intermediate(std::string request) {
  const VaultPki::Subject names = subject(parts_.config().cluster_id, false);
  const auto check = [request, uri = names.uri]() -> Result<Unit> {
    const Result<tls::RequestedNames> requested = tls::read_signing_request(request);
    if (!requested.ok()) return requested.status();
    for (const std::string& other : requested->uris) {
      if (!base::equal_ignoring_case(other, uri))
        return invalid_argument("the CSR names " + base::go_quote(other) + " instead of the trust domain " +
                                uri);
    }
    return Unit();
  };
  return and_then<std::string>(env::computed_by<Unit>(*workers_, check),
                               [this, request = std::move(request), names](Unit) -> Async<std::string> {
                                 const Result<VaultPki*> pki = pki_for(parts_.config());
                                 if (!pki.ok()) return pki.status();
                                 return (*pki)->sign_intermediate(request, names);
                               });
}

Async<std::string> VaultAuthority::cross_sign(std::string root) {
  const Result<VaultPki*> pki = pki_for(parts_.config());
  if (!pki.ok()) return pki.status();
  return Async<std::string>::pending([pki = *pki, root = std::move(root)](Async<std::string>::Callback done) {
    pki->cross_sign(root).then([done = std::move(done)](Result<std::string> certificate) mutable {
      if (certificate.ok()) return done(std::move(certificate));
      done(Status(Code::kInternal,
                  "cannot cross-sign the new root (ForceWithoutCrossSigning skips this, but may "
                  "disrupt connections): " +
                      certificate.status().message()));
    });
  });
}

}  // namespace discovery::mesh
