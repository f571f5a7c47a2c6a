#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/node.h"
#include "lib/foundation/base/text.h"
#include "lib/foundation/env/env.h"

namespace discovery::raft {

/// Brings commands to whoever leads, from any server: proposes them here, passes them on, or keeps them until
/// somebody leads. None is proposed twice unless it is certain that it was not accepted before. Threads: the
/// loop's.
class Router {
 public:
  /// What applying the command gave, or why it was not applied.
  using Done = UniqueFunction<void(Result<std::string>)>;

  /// What Consumer::apply() gets as `own`, for each command that came by a Router.
  class Routed : public Proposal {
   public:
    virtual void succeed(std::string result) = 0;
  };

  /// `transport` may be null for a server that is alone. All outlive it.
  Router(env::Env& env, Node& node, Transport* transport);
  ~Router();
  Router(const Router&) = delete;
  Router& operator=(const Router&) = delete;

  /// kUnavailable, kResourceExhausted: nothing was changed, also when nobody has led for `timeout` (0: the
  /// node's own); kUnknownOutcome.
  void propose(base::Text command, Duration timeout, Done done);
  /// Consumer::receive() and changed() belong here.
  void receive(Message message);
  void changed();

  /// Of commands that wait for a leader, or for his answer.
  static constexpr std::size_t kMostBytes = std::size_t{64} << 20;

 private:
  struct Order {
    base::Text command{};
    Time due{};
    Done done{};
    bool own = true;  ///< else another server has passed it on, and will do so again
  };
  struct Sent {
    Order order{};
    std::string to{};
  };
  class Pending;

  Time now() const { return env_.clock().monotonic(); }
  void route(Order order);
  void end(Order order, Result<std::string> result);
  void refused(Order order, Status why);
  void answer(const Message& request, Result<std::string> result);
  void watch();
  void tick();

  env::Env& env_;
  Node& node_;
  Transport* const transport_;
  const Duration pause_;
  std::vector<Order> kept_;             ///< for the next leader
  std::map<std::uint64_t, Sent> sent_;  ///< by the numbers in their tickets
  std::uint64_t last_ = 0;
  std::size_t bytes_ = 0;
  bool watching_ = false;
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::raft
