#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/ca/certificates.h"
#include "lib/cluster/ca/refusals.h"
#include "lib/cluster/ca/vault_authority.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/base/rate_limiter.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/mesh/authority.h"
#include "lib/net/tls/certificate.h"

namespace discovery::mesh {

/// The leader's duties for the mesh's authority: the first root, which is made when somebody first wants to
/// see it, so that an agent whose mesh nobody looks at spends neither the megabytes of OpenSSL nor the time
/// of a key; roots that follow it; and signing. Keys are made and used off the loop. While the
/// provider is Vault, it hands these duties to a VaultAuthority.
///
/// Threads: the loop's. Blocks: the destructor, while a key is being made.
class CertificateAuthority {
 public:
  using Change = model::AuthorityChange;
  /// Puts a change into the log. Its result must not come once this has gone.
  using Propose = std::function<Async<model::Outcome>(Change)>;
  using Done = UniqueFunction<void(Status)>;

  struct Options {
    std::string datacenter;
    std::string cluster_id;  ///< a UUID; empty: by chance
    codec::Opaque config;    ///< of the first authority; empty: that of a fresh cluster of Consul's
    Index as_of = 1;         ///< at which index the first one counts as made
    std::string primary{};   ///< the datacenter whose roots are replicated here; empty: this one creates them
    std::string provider{};  ///< of `config`; empty: the built-in one
    bool enabled = true;     ///< false: there is no mesh, so Vault is not contacted
    http1::ProxySettings proxies{};
    /// Has `primary` sign an intermediate. Its result must not come once this has gone.
    VaultPki::Signer sign_in_primary{};
  };

  /// `state` outlives it.
  CertificateAuthority(env::Env& env, const state::Store& state, Options options, Propose propose);
  /// Whoever waits gets kCancelled, unless set_end_cause() was called.
  ~CertificateAuthority();
  CertificateAuthority(const CertificateAuthority&) = delete;
  CertificateAuthority& operator=(const CertificateAuthority&) = delete;

  /// How many may wait at a time, for the first root or for certificates; others get kResourceExhausted.
  static constexpr std::size_t kMaxWaiting = 16384;
  /// How long a request may wait for its turn, where the rate of signing is limited.
  static constexpr Duration kMaxDelay = std::chrono::milliseconds(500);
  /// Roots that no valid certificate can need any more are looked for so often.
  static constexpr Duration kPruneInterval = std::chrono::hours(1);

  /// Calls `done` from the loop once there is an authority in the state, or with why there is none: the
  /// errors of make_root(); then the next call tries again.
  void await(Done done);

  /// Does what the leader is asked for, as AuthorityVerb says. Errors have Consul's texts: kInvalidArgument
  /// if the state of a provider was to be changed, kUnavailable over the limit of certificates, kInternal for
  /// all else that is wrong.
  Async<model::Outcome> carry_out(Change change);

  /// Call before the destructor if the server goes on. Changes under way then end with kUnknownOutcome and
  /// this text, and whoever waits for the first root with model::no_leader().
  void set_end_cause(std::string cause) { *interruption_ = {Code::kUnknownOutcome, std::move(cause)}; }

  /// Why it cannot initialize or sign, or will not for long. A caller's mistake does not count. Does not
  /// block.
  Status health() const;

  /// The stored configuration, or else the initial one.
  model::CaConfig config() const;
  VaultAuthority& vault() noexcept { return vault_; }

 private:
  /// One change that is carried out; destroyed, it tells that it was not.
  struct Job;
  using JobPtr = std::shared_ptr<Job>;
  /// How many jobs of a kind there are.
  using UnderWay = std::int64_t;
  using Next = UniqueFunction<void(const model::Outcome&)>;

  env::Workers& root_workers();
  void await_primary(Duration left);
  void make_first();
  void install_first(const Result<MadeRoot>& made, model::CaConfig config);
  void finish(const Status& status);

  void propose(JobPtr job, Change change, Next next);

  void admit(const JobPtr& job);
  void refuse(const JobPtr& job);
  void admit_later(JobPtr job, Duration at);
  void arm_admissions();
  void sign(const JobPtr& job);
  void sign_with_vault(const JobPtr& job);
  void deliver(const JobPtr& job, std::string certificate);

  void configure(const JobPtr& job);
  void consider(const JobPtr& job);
  void configure_vault(const JobPtr& job);
  void leave_vault_as_secondary(const JobPtr& job, const model::CaRules& rules);
  void end_configuration(const JobPtr& job, const model::CaConfig& previous);
  Status check_cross_signing() const;
  Async<std::string> cross_sign_root(std::string root);
  void rotate(const JobPtr& job, RootPlan plan);
  void replace_root(const JobPtr& job, RootPlan plan);
  void install(const JobPtr& job, const MadeRoot& made);

  void prune_later();
  void prune();

  env::Env& env_;
  const state::Store& state_;
  const Options options_;
  const Propose propose_;
  /// The result of jobs that do not finish, which may outlive this.
  const std::shared_ptr<Status> interruption_ =
      std::make_shared<Status>(Code::kCancelled, "the server is stopping");
  std::vector<Done> waiting_;                   ///< for the first root
  std::multimap<Duration, JobPtr> admissions_;  ///< by when it is their turn
  base::RateLimiter signing_rate_{0, 1};        ///< the rate comes from the configuration
  RefusalSeries refusals_;
  Index refusing_config_ = 0;    ///< the configuration that `refusals_` is about
  tls::LoadedIssuerPtr issuer_;  ///< the root that has signed last, with its key
  std::string issuer_root_;      ///< its id and that of the signing key
  Status issuer_failure_;        ///< why that root could not sign
  Status first_root_failure_;    ///< with the present configuration
  const std::shared_ptr<UnderWay> signing_ = std::make_shared<UnderWay>(0);
  const std::shared_ptr<UnderWay> reconfiguring_ = std::make_shared<UnderWay>(0);  ///< at most one
  std::unique_ptr<env::Workers> root_workers_, leaf_workers_;  ///< null until they are needed
  const std::unique_ptr<env::Timer> no_thread_;                ///< tells of there being none
  const std::unique_ptr<env::Timer> admitting_, pruning_;
  VaultAuthority vault_;
};

}  // namespace discovery::mesh
