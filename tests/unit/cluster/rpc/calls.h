#pragma once

/// \file
/// A server with its port, and a client on another machine.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/client.h"
#include "lib/cluster/rpc/grpc.h"
#include "lib/cluster/rpc/port.h"
#include "lib/cluster/rpc/service.h"
#include "lib/cluster/rpc/snapshots.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::rpc {

using namespace std::chrono_literals;

struct Facts final : ServerCalls {
  Async<model::ReplicationStatus> replication(Call) override { return model::ReplicationStatus(); }
  Async<acl::Uses> learn(Duration, bool, Call) override { return acl::Uses(); }
  explicit Facts(server::Server& its_server) : server(its_server) {}

  model::LogStanding standing() override { return {3ms, 7, 11}; }
  Async<model::ClusterState> cluster(Call, Consistency) override {
    model::ClusterServer one{.id = "1", .name = "one", .address = "10.0.0.1:8300"};
    one.status = 1;
    one.leads = one.votes = one.healthy = true;
    one.log = {0ms, 2, 5};
    return model::ClusterState{{std::move(one)}, {"1"}};
  }
  Async<Unit> remove_server(std::string id, std::string address, Call) override {
    removed = id + address;
    return Unit();
  }
  Async<Unit> transfer_leadership(std::string id, Call) override {
    successor = std::move(id);
    return Unit();
  }
  Async<Unit> fire_event(std::string name, std::string message, Call) override {
    fired = name + ":" + message;
    return Unit();
  }
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call) override {
    return std::vector<model::KeyringReport>{{.datacenter = "dc1", .keys = {{order.key, 1}}, .members = 1}};
  }
  Async<std::vector<model::DatacenterPlaces>> datacenters() override {
    return std::vector<model::DatacenterPlaces>{{"dc1", {{"one", "", {}}}}};
  }
  Async<model::SavedState> save_state(Call call, bool /*stale*/) override { return server.save_state(call); }
  Async<Unit> restore_state(model::IncomingArchive archive, Call call) override {
    return Async<Unit>::pending([this, archive = std::move(archive), call](auto done) mutable {
      server.restore_state(std::move(archive), call)
          .then([done = std::move(done)](const Result<state::LeftOut>& restored) mutable {
            done(restored.ok() ? Result<Unit>(Unit()) : restored.status());
          });
    });
  }

  server::Server& server;
  std::string removed{}, fired{};
  std::string successor{};
};

struct Calls {
  server::World world;
  Facts facts{*world.server};
  Service service{world.machine, *world.server, facts, {}};
  Snapshots snapshots{world.machine, facts, {}};
  GrpcService subscriptions{world.machine, *world.server, facts};
  Port port{world.machine, {}};
  env::SimEnv& other = world.simulation.add_env("two");
  std::optional<Client> client;

  explicit Calls(Client::Options options = {}) {
    port.serve(Protocol::kCalls, [this](auto stream) { service.accept(std::move(stream)); });
    port.serve(Protocol::kManyCalls, [this](auto stream) { service.accept_multiplexed(std::move(stream)); });
    port.serve(Protocol::kSnapshot, [this](auto stream) { snapshots.accept(std::move(stream)); });
    port.serve(Protocol::kGrpc, [this](auto stream) { subscriptions.accept(std::move(stream)); });
    REQUIRE(port.listen({"10.0.0.1", 8300}).ok());
    client.emplace(other, std::move(options));
    client->set_servers({"10.0.0.1:8300"});
  }

  template <class T>
  Result<T> wait(Async<T> operation, Duration most = 30s) {
    std::optional<Result<T>> result;
    operation.then([&](Result<T> value) { result = std::move(value); });
    world.simulation.run_until([&] { return result.has_value(); }, most);
    REQUIRE(result.has_value());
    return *std::move(result);
  }
  Result<model::Outcome> apply(model::Command command) { return wait(client->apply(std::move(command), {})); }
  Result<model::Answer> ask(model::Query query, model::Read read = {}) {
    return wait(client->query(std::move(query), std::move(read)), 1h);
  }
};

}  // namespace discovery::rpc
