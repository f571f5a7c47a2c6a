#pragma once

#include <functional>
#include <string>
#include <vector>

#include "lib/agent/agentless/change_sender.h"
#include "lib/agent/agentless/cluster_checks.h"
#include "lib/agent/local/local_agent.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/acl/identity.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::agentless {

/// The agent API of a server on which `agentless.enabled` is set. New services go to the cluster. The node,
/// and the IDs that the server itself has, stay with its own agent. Reads see every completed write.
/// Threads: the loop's, except for self().
class AgentlessAgent final : public model::LocalAgent {
 public:
  /// All are valid until stop().
  struct Parts {
    env::Env& env;
    server::Server& server;
    model::Backend& backend;  ///< for writes, with the callers' limits
    const ClusterChecks& checks;
    agent::NodeAgent& own;
    model::LocalAgent& guarded_own;  ///< the same with ACLs
    bool conceal = false;
  };
  explicit AgentlessAgent(Parts parts) : parts_(parts), sender_(parts.env, parts.server, parts.backend) {}
  /// Before the parts are destroyed. Pending reads and unsent writes then fail.
  void stop() {
    lifetime_.end();
    sender_.stop();
  }

  Async<Unit> register_service(model::ServiceSpec spec, model::WaitingCall call) override;
  Async<Unit> deregister_service(std::string id, model::WaitingCall call) override;
  Async<Unit> register_check(model::CheckSpec spec, model::WaitingCall call) override;
  Async<Unit> deregister_check(std::string id, model::WaitingCall call) override;
  Async<Unit> update_check(std::string id, std::string status, std::string output,
                           model::WaitingCall call) override;
  Async<std::vector<model::AgentService>> services(std::string filter, Call call) override;
  Async<model::AgentService> service(std::string id, std::string hash, Duration wait, Call call) override;
  Async<std::vector<model::CheckPtr>> checks(std::string filter, Call call) override;
  Async<Unit> set_service_maintenance(std::string id, bool enable, std::string reason,
                                      model::WaitingCall call) override;
  Async<Unit> set_node_maintenance(bool enable, std::string reason, Call call) override;
  Async<model::CheckHistory> check_history(std::string id, Call call) override;
  Async<std::vector<model::ServiceHealth>> service_health_by_id(std::string id, Call call) override;
  Async<std::vector<model::ServiceHealth>> service_health_by_name(std::string name, Call call) override;
  model::AgentSelf self() const override;
  Async<std::vector<model::Member>> members(bool wan, std::string filter, Call call) override;
  Async<bool> hides_some(Listing listing, const Call& call) override;
  Async<std::string> checking_server(const std::string& node, const std::string& check_id,
                                     const Call& call) override;

 private:
  struct Reader;

  Async<Unit> apply(model::AgentlessChange change, model::WaitingCall call);
  /// Calls `look` with a current state and the caller's permissions.
  template <class T>
  Async<T> read(const Call& call, std::function<Async<T>(const Reader&)> look);
  /// The rows of `own`, followed by those that `look` finds.
  template <class Row>
  Async<std::vector<Row>> list(Async<std::vector<Row>> own, const Call& call,
                               std::function<Async<std::vector<Row>>(const Reader&)> look);

  const Parts parts_;
  ChangeSender sender_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
