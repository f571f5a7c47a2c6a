#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/rpc/server_connection.h"
#include "lib/cluster/rpc/sharing.h"
#include "lib/foundation/env/env.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"

namespace discovery::rpc {

/// A Backend that asks servers by RPC, of Consul's or our own: one of a list, and another one if that fails.
/// A server that does not lead reaches the leader through it, and a client agent everybody.
///
/// A call waits for a while for a server to be known, and for a leader, before it fails with what Consul says
/// then. A read is repeated elsewhere when a connection breaks; a change that may have been made gives
/// kUnknownOutcome. Failures of servers come with kRelayedFailure before their text. Watches and waits of the
/// same question share one blocking query.
///
/// Reads leave a server that does not answer pings, and one whose state is outdated while another's is not.
///
/// A reply over Limits::max_reply_bytes gives kResourceExhausted and is not requested elsewhere.
///
/// What no method is there for gives kInvalidArgument. Outcome::index is 0 where Consul's servers answer.
///
/// Threads: apply(), query(), renew_session() and watch() any, as model::Backend says; the rest the loop's.
/// It must end on the loop, before its env; calls under way end with kCancelled, changes with
/// kUnknownOutcome. Blocks: never.
class Client final : public model::Backend {
 public:
  struct Options {
    /// Where a call's own is empty; empty: that of the server.
    std::string datacenter{};
    /// Empty: plain TCP to an IP address with a port.
    ServerConnection::Dial dial{};
    Duration connect_timeout = std::chrono::seconds(3);  ///< then another server is tried
    Duration timeout = std::chrono::seconds(60);         ///< of a call that does not wait
    /// How long a call waits for a leader, a server to ask or one that has time.
    Duration hold = std::chrono::seconds(7);
    std::string nobody = "No known Consul servers";  ///< what is said when there was none for so long
    ServerConnection::Limits connection{};
    /// Reads that only the leader answers, and that do not wait, go to him without a server between, where
    /// servers tell who he is. If he fails or takes more than a second they go the usual way, and for a
    /// minute all others do.
    bool asks_leader = false;
    /// Called before each call, with the size of its arguments. The call waits for the result, on the loop,
    /// and fails with its error.
    std::function<Async<Unit>(const Call& call, std::size_t bytes)> admit{};
    /// Called for each response that shows whether the call's token is valid.
    std::function<void(const std::string& token, bool valid)> on_verdict{};
    /// Called for each admitted call that fails, unless its caller cancelled it.
    std::function<void()> on_failure{};
    /// Set by a server that forwards, so that a large reply does not duplicate the keys in its own state.
    FindKey find_key{};
    WatchPermissions watch_permissions{};  ///< see SharedWatches
    /// The cluster that calls are for: another one may answer at an address before gossip shows that.
    std::function<raft::ClusterId()> cluster{};
  };

  Client(env::Env& env, Options options);
  ~Client() override;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// Whom to ask, as "address:port", the first first. Reads that are with others are asked anew; changes
  /// have a moment to be answered there.
  void set_servers(std::vector<std::string> addresses);
  /// Who is asked now; empty: nobody is known.
  std::string server() const;
  /// Its options, with a way to dial.
  const Options& options() const;
  /// Workers for fetch_snapshot() that end with this client.
  std::weak_ptr<env::Workers> snapshot_verifiers() const { return verifiers_; }

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

  /// Calls a method that is no question or change, with its arguments. The reply is as it came.
  Async<std::string> call(std::string method, std::string arguments, Call call);
  /// The address of a server that can serve a request of this consistency, for operations that open their own
  /// connection. Sends a probe (probe.h).
  Async<std::string> find_server(Consistency consistency, Call call);

 private:
  class Impl;
  template <class T, class Work>
  Async<T> on_loop(Work work);
  std::shared_ptr<Impl> impl_;
  const std::shared_ptr<env::Workers> verifiers_;
};

}  // namespace discovery::rpc
