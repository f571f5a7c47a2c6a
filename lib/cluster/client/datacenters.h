#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/cluster/client/server_list.h"
#include "lib/cluster/rpc/sharing.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"

namespace discovery::client {

/// A server's state, and beside it those of other datacenters, whose client it is: what names another one
/// goes to a server there, and a prepared query that finds nothing here fails over. Nothing that stays here
/// waits for them.
///
/// Threads: as model::Backend says; the rest the loop's. It must end on the loop. Blocks: never.
class Datacenters final : public model::Backend {
 public:
  struct Options {
    std::string own;
    /// All that are known, this one first and then by their distance.
    std::function<std::vector<std::string>()> nearest;
    /// Whether one is known to exist, even if none of its servers is.
    std::function<bool(const std::string& datacenter)> exists;
    /// How the servers of one are dialled.
    std::function<rpc::ServerConnection::Dial(const std::string& datacenter)> dial;
  };
  /// So long a query that fails over waits for one datacenter.
  static constexpr Duration kFailoverPatience = std::chrono::seconds(2);
  /// So many others are spoken to.
  static constexpr std::size_t kMostDatacenters = 1024;

  /// `here` outlives it.
  Datacenters(env::Env& env, model::Backend& here, Options options);
  ~Datacenters() override { end(); }
  Datacenters(const Datacenters&) = delete;
  Datacenters& operator=(const Datacenters&) = delete;

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

  /// Something has happened to a member of the pool of all servers.
  void on_member(const gossip::Member& member);
  /// Speaks to others no more; who waits for them is told so.
  void end();
  bool is_here(const std::string& datacenter) const {
    return datacenter.empty() || datacenter == options_.own;
  }
  /// The way to another datacenter. kUnavailable with Consul's texts.
  Result<rpc::Client*> route(const std::string& datacenter);

 private:
  struct Failover;

  template <class T, class Ask>
  Async<T> elsewhere(std::string datacenter, Ask ask);
  Async<model::Answer> fail_over(model::ExecutePreparedQuery query, model::Read read, model::Answer answer);
  void ask_next(const std::shared_ptr<Failover>& failover);

  env::Env& env_;
  model::Backend& here_;
  const Options options_;
  base::Lifetime lifetime_;
  std::map<std::string, ServerList> others_;
  rpc::SharedWatches watches_;
};

}  // namespace discovery::client
