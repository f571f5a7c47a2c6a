#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/cluster/ca/certificates.h"
#include "lib/cluster/ca/vault_pki.h"
#include "lib/cluster/state/store.h"
#include "lib/model/backend.h"

namespace discovery::mesh {

/// The leader's duties while Vault holds the CA's keys. A *sync* checks that Vault has the active root,
/// replaces the intermediate if it is due or cannot sign a trial leaf, and records it in the state. The
/// primary activates only a root that configure() was asked for. Every step can be repeated, so the next
/// leader completes what this one began. A sync runs at the start, every hour, when renewal is due, and when
/// signing or the periodic probe of the token fails.
///
/// Errors are kInternal and name Vault, except those about a request and those of the log. Destroying it
/// drops pending callbacks. Threads: the loop's.
class VaultAuthority {
 public:
  /// No callback of these functions may come after the VaultAuthority is destroyed.
  struct Parts {
    env::Env& env;
    const state::Store& state;
    http1::ProxySettings proxies;
    std::function<model::CaConfig()> config;  ///< the stored one, or the initial one
    std::function<Async<model::Outcome>(model::AuthorityChange)> propose;
    std::function<bool()> reconfiguring;  ///< no sync starts meanwhile
    VaultPki::Signer cross_sign;          ///< by the active root, whatever its provider
    VaultPki::Signer sign_in_primary;     ///< empty: this is the primary datacenter
  };

  explicit VaultAuthority(Parts parts);
  ~VaultAuthority();
  VaultAuthority(const VaultAuthority&) = delete;
  VaultAuthority& operator=(const VaultAuthority&) = delete;

  bool in_use() const { return parts_.config().provider == model::kVaultProvider; }
  /// Why the latest sync failed, or else why the token cannot be renewed.
  Status health() const;

  /// Completes with the result of the next sync.
  Async<Unit> sync();
  /// In a secondary datacenter, notes the roots under which later syncs keep an intermediate.
  void follow(model::AuthorityPtr primary) { primary_ = std::move(primary); }
  /// Calls `next`, possibly inside this call, once no sync is running. One caller may wait at a time.
  void when_idle(UniqueFunction<void()> next);

  /// \name Changes of the configuration
  /// REQUIRES: no sync is running, and Parts::reconfiguring is true until they complete.
  /// @{
  /// Prepares Vault for `wanted`, and commits that together with its root and intermediate.
  Async<Unit> configure(model::CaConfig wanted);
  /// Cleans up after `previous` was replaced: unmounts its intermediate path unless that is still in use.
  /// Failures are only logged.
  Async<Unit> release(const model::CaConfig& previous);
  /// @}

  /// \name Signing
  /// REQUIRES: in_use(), and there is an active root.
  /// @{
  /// As mesh::sign_leaf(). Of `order`, only the request, caller, datacenter and trust domain are used.
  Async<std::string> sign_leaf(const LeafOrder& order);
  Async<std::string> sign_intermediate(std::string request);
  Async<std::string> cross_sign(std::string root);
  /// @}

 private:
  struct Client;
  struct Plan;
  using PlanPtr = std::shared_ptr<Plan>;
  struct Verdict {
    Status fault;  ///< why the intermediate failed its trial
  };

  Result<VaultPki*> pki_for(const model::CaConfig& config);
  void drop_unused_clients();
  VaultPki::Subject subject(const std::string& cluster_id, bool primary) const;

  void sync_in(Duration delay);
  void start_sync();
  void probe_later();
  void end_sync(const Status& status);

  Async<Unit> establish(model::CaConfig config, bool requested);
  Async<Unit> choose_root(const PlanPtr& plan);
  Async<Unit> take_root(const PlanPtr& plan, const std::string& chain, const std::string& common_name);
  Async<Unit> check_root_was_requested(const PlanPtr& plan);
  Async<Unit> choose_intermediate(const PlanPtr& plan);
  bool wants_renewal(const Plan& plan) const;
  Async<Verdict> try_intermediate(const PlanPtr& plan);
  Async<Unit> renew_intermediate(const PlanPtr& plan);
  Async<Unit> commit(const PlanPtr& plan);
  Async<Unit> delete_built_in_keys();

  void issue(std::string request, std::string uri, bool may_retry, Async<std::string>::Callback done);

  const Parts parts_;
  std::list<Client> clients_;  ///< that of the configuration, and those that still have callers
  model::AuthorityPtr primary_;
  std::string first_cluster_id_;  ///< for a configuration without one; the same in each attempt
  bool syncing_ = false;
  Status failure_;
  std::uint64_t failed_syncs_ = 0;                            ///< in a row
  std::optional<Duration> sync_at_, synced_at_, renewed_at_;  ///< monotonic
  Status rejection_;        ///< of the latest intermediate that a sync generated
  Duration rejected_at_{};  ///< monotonic
  std::vector<Async<Unit>::Callback> await_next_, await_running_;
  UniqueFunction<void()> when_idle_;
  const std::unique_ptr<env::Timer> sync_timer_, sweep_timer_, probe_timer_;
  const std::unique_ptr<env::Workers> workers_;
};

}  // namespace discovery::mesh
