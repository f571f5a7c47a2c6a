#pragma once

#include <list>
#include <memory>
#include <vector>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::agentless {

/// Sends callers' changes to the leader, each with a ticket that was issued while its caller still waited;
/// see WriteOrder. Changes that arrive together share a ticket. Threads: the loop's.
class ChangeSender {
 public:
  using Done = Async<Unit>::Callback;

  /// All are valid until stop(). `backend` applies the callers' limits.
  ChangeSender(env::Env& env, server::Server& server, model::Backend& backend);

  /// A caller is gone once `call.stop` is requested, `call.timeout` has passed, or `call.confirm_caller` says
  /// so.
  void send(model::AgentlessChange change, model::WaitingCall call, Done done);
  /// Fails the changes that it has not sent, and all later ones.
  void stop();

 private:
  struct Pending {
    model::AgentlessChange change;
    model::WaitingCall call;
    Done done;
    Duration deadline;
    Duration attempt_began;
    int refusals = 0;
    int broken_connections = 0;
    Status unknown{};  ///< of an earlier attempt that may have been applied

    void end(const Status& status);
  };
  struct Batch {
    std::unique_ptr<env::Timer> timer;
    std::vector<Pending> changes{};
  };
  using Batches = std::list<Batch>;

  void enqueue(Pending pending);
  void request_ticket(Batches::iterator batch);
  void on_ticket(Batches::iterator batch, const Result<model::Outcome>& reply);
  void confirm_caller(Pending pending);
  void forward(Pending pending, bool is_caller_waiting);
  void on_reply(Pending pending, const Result<model::Outcome>& reply);
  Duration now() const { return env_.clock().monotonic(); }

  env::Env& env_;
  server::Server& server_;
  model::Backend& backend_;
  Batches batches_;
  std::list<Pending> confirming_;
  bool is_gathering_ = false;  ///< the last batch has not requested its ticket
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
