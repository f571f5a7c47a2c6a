// Reads and renewals whose caller no longer waits.

#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/rpc/calls.h"

namespace discovery::rpc {
namespace {

/// Answers nothing, like a server that waits for a leader.
struct StalledBackend final : model::Backend {
  template <class T>
  Async<T> stall(const Call& call) {
    stops.push_back(call.stop);
    return Async<T>::pending([this](typename Async<T>::Callback done) {
      held.push_back(std::make_shared<typename Async<T>::Callback>(std::move(done)));
    });
  }
  Async<model::Answer> query(model::Query, model::Read read) override {
    return stall<model::Answer>(read.call);
  }
  Async<model::Outcome> apply(model::Command, Call call) override { return stall<model::Outcome>(call); }
  Async<model::SessionPtr> renew_session(std::string, Call call) override {
    return stall<model::SessionPtr>(call);
  }
  std::unique_ptr<model::WatchHandle> watch(model::Query, model::Read, model::Sink&) override { return {}; }

  std::vector<std::stop_token> stops;
  std::vector<std::shared_ptr<void>> held;
};

TEST_CASE("A server cancels the read or renewal of a caller that has left", "[rpc][service]") {
  const bool renews = GENERATE(false, true);
  CAPTURE(renews);
  Calls calls;
  StalledBackend backend;
  Service service(calls.world.machine, backend, calls.facts, {});
  Port port(calls.world.machine, {});
  port.serve(Protocol::kManyCalls, [&](auto stream) { service.accept_multiplexed(std::move(stream)); });
  REQUIRE(port.listen({"10.0.0.1", 8301}).ok());
  Client client(calls.other, {});
  client.set_servers({"10.0.0.1:8301"});

  std::stop_source caller;
  const auto send = [&] {
    model::Read read;
    read.call.stop = caller.get_token();
    if (renews) {
      client.renew_session("11111111-2222-3333-4444-555555555555", read.call).then([](const auto&) {});
    } else {
      client.query(model::GetKey{"a"}, read).then([](const auto&) {});
    }
    calls.world.simulation.run_for(100ms);
  };
  send();
  REQUIRE(backend.stops.size() == 1);
  CHECK_FALSE(backend.stops.front().stop_requested());
  caller.request_stop();
  calls.world.simulation.run_for(100ms);
  CHECK(backend.stops.front().stop_requested());
  send();  // a cancelled call is not sent
  CHECK(backend.stops.size() == 1);
}

}  // namespace
}  // namespace discovery::rpc
