#include "lib/cluster/client/server_list.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "lib/cluster/gossip/consul_pool.h"

namespace discovery::client {
namespace {

rpc::Client::Options asking_leader(rpc::Client::Options options, const raft::ClusterId& cluster) {
  options.cluster = [&cluster] { return cluster; };
  options.asks_leader = true;
  return options;
}

}  // namespace

ServerList::ServerList(env::Env& env, rpc::Client::Options options)
    : env_(env), timer_(env.make_timer()), rpc_(env, asking_leader(std::move(options), cluster_)) {
  rebalance_later();
}

void ServerList::on_member(const gossip::Member& member) {
  const auto server = gossip::read_server(member);
  const bool serves = server && server->datacenter == rpc_.options().datacenter &&
                      member.status == gossip::Member::Status::kAlive;
  const bool was_known = addresses_.erase(member.name.str()) > 0;
  if (!serves && !was_known) return;
  std::string first = rpc_.server();
  if (serves) {
    if (!server->cluster.empty()) cluster_ = raft::parse_cluster_id(server->cluster);
    const std::string address =
        env::Endpoint{gossip::to_endpoint(member.address).address, server->port}.to_string();
    addresses_[member.name.str()] = address;
    if (!was_known && env_.random().below(addresses_.size()) == 0)
      first = address;  // its share of the agents
  }
  shuffle(first);
}

std::string ServerList::any() const {
  if (addresses_.empty()) return {};
  return std::next(addresses_.begin(), static_cast<std::ptrdiff_t>(env_.random().below(addresses_.size())))
      ->second;
}

void ServerList::shuffle(const std::string& first) {
  std::vector<std::string> order;
  for (const auto& [name, address] : addresses_) {
    order.push_back(address);
    std::swap(order.back(), order[env_.random().below(order.size())]);
  }
  std::rotate(order.begin(), std::find(order.begin(), order.end(), first), order.end());
  rpc_.set_servers(std::move(order));
}

void ServerList::rebalance_later() {
  timer_->start(kRebalancing + env_.random().below(kRebalancing), [this] {
    shuffle({});
    rebalance_later();
  });
}

}  // namespace discovery::client
