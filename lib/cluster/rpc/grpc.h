#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "lib/cluster/rpc/present_token.h"
#include "lib/cluster/rpc/server_connection.h"
#include "lib/cluster/rpc/server_methods.h"
#include "lib/cluster/rpc/unknown_fields.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/net/grpc/server.h"

namespace discovery::audit {
class Log;
}  // namespace discovery::audit

namespace discovery::rpc {

/// What Consul's agents ask over gRPC on the servers' port: subscriptions to the health of services, from
/// which they answer their own blocking queries (subscribe.StateChangeSubscription/Subscribe). A subscriber
/// gets all instances, and then each one that changes, whole. Also leadership transfers, and the
/// methods of peering_calls.h and public_grpc.h.
///
/// Threads: the loop's. Blocks: never.
class GrpcService {
 public:
  /// All of it outlives this.
  GrpcService(env::Env& env, model::Backend& backend, ClusterCalls& cluster,
              std::function<void()> count_unknown_field = nullptr, audit::Log* audit = nullptr);
  ~GrpcService();
  GrpcService(const GrpcService&) = delete;
  GrpcService& operator=(const GrpcService&) = delete;

  /// `present` is called with the token of each request.
  void report_tokens(PresentToken present) { present_token_ = std::move(present); }
  /// Takes a connection behind its first byte.
  void accept(std::unique_ptr<env::Stream> stream);

  std::size_t subscribers() const noexcept { return subscribers_; }

 private:
  class Unary;
  class PeeringMethod;
  class PublicWrite;
  class LeadershipTransfer;
  class Subscriber;

  template <class Handler>
  void add_method(std::string_view path);
  void present(const grpc::ServerCall& call, const std::string& token) const;
  void refuse_unknown_service(grpc::ServerCall& call);

  env::Env& env_;
  model::Backend& backend_;
  ClusterCalls& cluster_;
  audit::Log* const audit_;
  PresentToken present_token_;
  UnknownFields unknown_fields_;
  const std::unique_ptr<env::Workers> workers_;  ///< encode the events of large services
  std::size_t subscribers_ = 0;
  grpc::Server server_;  ///< last, because its handlers use the other members
};

/// Asks the server at an address that another one shall lead, that with the id if it is not empty.
/// kUnavailable, kDeadlineExceeded, and what the server says. `env` outlives the operation.
Async<Unit> ask_to_transfer(env::Env& env, const ServerConnection::Dial& dial, std::string address,
                            const std::string& id, const Call& call);

}  // namespace discovery::rpc
