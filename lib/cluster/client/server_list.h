#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <string>

#include "lib/cluster/gossip/serf.h"
#include "lib/cluster/rpc/client.h"
#include "lib/foundation/env/env.h"

namespace discovery::client {

/// The living servers of one datacenter as gossip tells of them, and the way to them. Each agent asks them
/// in an order of its own, which changes now and then: so the load spreads, also to those who came late.
///
/// Threads: the loop's. Blocks: never.
class ServerList {
 public:
  /// The order changes after so long, and up to as long again.
  static constexpr Duration kRebalancing = std::chrono::minutes(2);

  /// `options` name the datacenter.
  ServerList(env::Env& env, rpc::Client::Options options);

  /// Something has happened to a member of a pool, be it one of these servers or not.
  void on_member(const gossip::Member& member);
  std::size_t alive() const noexcept { return addresses_.size(); }
  /// The address of one, by chance; empty: there is none.
  std::string any() const;
  /// Threads: any.
  rpc::Client& rpc() noexcept { return rpc_; }

 private:
  void shuffle(const std::string& first);
  void rebalance_later();

  env::Env& env_;
  std::map<std::string, std::string> addresses_;  ///< by the members' names
  raft::ClusterId cluster_ = 0;                   ///< the latest that one of them has announced
  const std::unique_ptr<env::Timer> timer_;
  rpc::Client rpc_;
};

}  // namespace discovery::client
