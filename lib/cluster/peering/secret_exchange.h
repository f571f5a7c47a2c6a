#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "lib/cluster/peering/outgoing_call.h"
#include "lib/model/query.h"

namespace discovery::peering {

/// Trades a token's secret for a stream secret, at one address after the other. Threads: the loop's.
class SecretExchange final : private grpc::ClientHandler {
 public:
  /// Addresses are tried again during this time: a mesh gateway or a server certificate may be about to
  /// appear.
  static constexpr Duration kRetryFor = std::chrono::seconds(3);
  /// No attempt starts later.
  static constexpr Duration kTimeout = std::chrono::seconds(15);
  /// kPermissionDenied: the secret is wrong or used; kInternal: the peer was not reached; kUnknownOutcome:
  /// this was destroyed, and the peer may have consumed the secret.
  using Done = UniqueFunction<void(Result<std::string>)>;

  /// Only `gateways` are tried for the first kRetryFor, while they learn the route to the peer.
  /// `done` is called exactly once, and must not destroy this. REQUIRES: there is an address.
  SecretExchange(env::Env& env, model::Peering peering, model::Names gateways, model::Names addresses,
                 std::string secret, Done done);
  ~SecretExchange() override;
  SecretExchange(const SecretExchange&) = delete;
  SecretExchange& operator=(const SecretExchange&) = delete;

  bool finished() const { return !done_; }

 private:
  void attempt();
  void on_message(std::string_view message) override;
  void on_end(grpc::StatusCode code, std::string_view message) override;
  void finish(Result<std::string> result);

  env::Env& env_;
  const model::Peering peering_;
  model::Names gateways_;
  const model::Names addresses_;
  const std::string secret_;
  Done done_;
  Duration began_ = env_.clock().monotonic();
  const std::unique_ptr<env::Timer> retry_ = env_.make_timer();
  std::size_t attempts_ = 0;
  std::string errors_;
  std::unique_ptr<OutgoingCall> call_;
};

}  // namespace discovery::peering
