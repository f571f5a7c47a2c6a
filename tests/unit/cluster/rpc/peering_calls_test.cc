#include "lib/cluster/rpc/peering_calls.h"

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/methods.h"
#include "lib/model/mesh/peering.h"
#include "tests/unit/cluster/rpc/calls.h"
#include "tests/unit/frontend/http/fakes.h"

namespace discovery::rpc {
namespace {

struct ScriptedPeering {
  ScriptedPeering() {
    calls.port.serve(Protocol::kGrpc, [this](auto stream) { service.accept(std::move(stream)); });
  }
  void answer_with(model::Value value) {
    backend.next = model::Answer{{.index = 7, .last_contact = 5us, .known_leader = true},
                                 std::make_shared<const model::SharedAnswer>(std::move(value))};
  }
  /// The change as the server received it.
  const model::PeeringChange& relay(const model::PeeringChange& change) {
    const model::Command command =
        model::PeeringCommand{std::make_shared<const model::PeeringChange>(change)};
    CHECK(method_of(command) == nullptr);
    outcome = calls.wait(calls.client->apply(command, {.token = "acl"}));
    REQUIRE_FALSE(backend.commands.empty());
    const model::PeeringChange& received = *backend.last_command<model::PeeringCommand>().change;
    CHECK(received.verb == change.verb);
    return received;
  }

  Calls calls;
  http::testing::FakeBackend backend;
  GrpcService service{calls.world.machine, backend, calls.facts};
  Result<model::Outcome> outcome = model::Outcome();
};

TEST_CASE_METHOD(ScriptedPeering, "peering requests and their results cross the server port", "[rpc]") {
  model::PeeringChange change;
  change.peering.name = "east";
  change.peering.meta.set("key", "value");
  change.peering.manual_server_addresses = {"gateway:443"};
  change.token = "token";
  change.secret = {model::SecretStep::Kind::kExchange, "id", "secret", ""};
  backend.outcome->id = "result";

  change.verb = model::PeeringVerb::kGenerateToken;
  CHECK(relay(change).peering.manual_server_addresses == change.peering.manual_server_addresses);
  CHECK(outcome->id == "result");
  CHECK(backend.commands.back().second.token == "acl");
  change.verb = model::PeeringVerb::kEstablish;
  CHECK(relay(change).token == "token");
  CHECK(relay(change).peering.meta.find("key") != nullptr);
  change.verb = model::PeeringVerb::kMarkDeleted;
  CHECK(relay(change).peering.name == "east");
  change.verb = model::PeeringVerb::kExchangeSecret;
  for (const Code code : {Code::kPermissionDenied, Code::kUnknownOutcome}) {
    backend.outcome = Status(code, "100% \"wrong\"");
    CHECK(relay(change).secret->establishment == "secret");
    CHECK(outcome.status() == backend.outcome.status());
  }
}

TEST_CASE_METHOD(ScriptedPeering, "a peering is read with its stream status and without secrets", "[rpc]") {
  auto peering = std::make_shared<model::Peering>();
  peering->index = {3, 4};
  peering->secrets = {"hidden", "hidden", "hidden"};
  peering->stream = {{"in"}, {"out"}, "", "2024-01-02T03:04:05.5Z", ""};
  answer_with(model::Peerings{peering});
  CHECK(encode_peering_answer(model::ListPeerings{}, *backend.next).find("hidden") == std::string::npos);
  const auto answer = calls.ask(model::ListPeerings{"east"});
  REQUIRE(answer.ok());
  CHECK(backend.last_query<model::ListPeerings>().name == "east");
  CHECK(answer->meta.index == 7);
  CHECK(answer->meta.last_contact == 5us);
  const model::Peering& read = *std::get<model::Peerings>(answer->value()).at(0);
  CHECK(read.index.modify == 4);
  CHECK(read.stream.exported_services == peering->stream.exported_services);
  CHECK(read.stream.last_receive == peering->stream.last_receive);
  CHECK(read.stream.last_send.empty());
}

TEST_CASE_METHOD(ScriptedPeering, "blocking reads of trust bundles share a connection and survive its loss",
                 "[rpc]") {
  answer_with(model::TrustBundles{
      std::make_shared<model::TrustBundle>(model::TrustBundle{"domain", "east", {"pem"}, "", {}})});
  backend.defer = true;
  model::Read read;
  read.min_index = 6;
  read.consistency = Consistency::kStale;
  std::string roots;
  for (const model::ListTrustBundles& query : {model::ListTrustBundles{.peer = "east"},
                                               {.service = "web"},
                                               {.service = "mesh", .for_gateway = true}}) {
    calls.client->query(query, read).then([&](const Result<model::Answer>& answer) {
      if (answer.ok()) roots += std::get<model::TrustBundles>(answer->value()).at(0)->root_pems.at(0);
    });
  }
  calls.world.simulation.run_for(2min);
  REQUIRE(backend.queries.size() == 3);
  CHECK(calls.port.connections() == 1);
  CHECK(backend.last_query<model::ListTrustBundles>().for_gateway);
  CHECK(backend.last_read().min_index == 6);
  CHECK(backend.last_read().consistency == Consistency::kStale);

  backend.defer = false;
  calls.world.simulation.reset_streams(calls.other, calls.world.machine);
  calls.world.simulation.run_for(5s);
  CHECK(backend.queries.front().second.call.stop.stop_requested());
  CHECK(backend.last_read().wait < backend.queries.front().second.wait);
  CHECK(roots == "pempempem");
  calls.world.simulation.run_for(15min);
  CHECK(calls.port.connections() == 0);
}

TEST_CASE_METHOD(ScriptedPeering, "peerings are listed at a server that refuses the gRPC service", "[rpc]") {
  backend.next = Status(Code::kFailedPrecondition, "peering must be enabled to use this endpoint");
  CHECK(calls.ask(model::ListPeerings{}).ok());
  CHECK(calls.ask(model::ListTrustBundles{.peer = "east"}).status() == backend.next.status());
}

}  // namespace
}  // namespace discovery::rpc
