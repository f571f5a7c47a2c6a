// An acceptor against a scripted dialer.

#include "lib/cluster/peering/stream.h"

#include <catch2/catch.hpp>

#include "lib/cluster/peering/importer.h"
#include "lib/model/config/config_entry.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::peering {
namespace {

using namespace std::chrono_literals;

struct ScriptedDialer final : Channel {
  void send(std::string_view message) override { received.push_back(*decode_message(message)); }
  void finish_sending() override {}
  bool writable() const override { return true; }
  void set_paused(bool /*paused*/) override {}
  void close(grpc::StatusCode code, std::string_view /*reason*/) override { closed = closed.value_or(code); }

  std::vector<Message> received;
  std::optional<grpc::StatusCode> closed;
};

struct Acceptor : server::World {
  Result<model::Outcome> exchange(const std::string& name, const std::string& secret) {
    return apply(
        peering_command(model::PeeringVerb::kExchangeSecret, {}, model::SecretStep{{}, name, secret, {}}));
  }
  /// Returns the stream secret.
  std::string invite(const std::string& name) {
    model::Peering peering;
    peering.id = peering.name = name;
    REQUIRE(
        apply(peering_command(model::PeeringVerb::kWrite, peering, model::SecretStep{{}, name, "token", {}}))
            .ok());
    return exchange(name, "token")->id.str();
  }
  std::shared_ptr<ScriptedDialer> dial(const std::string& name, const std::string& secret) {
    auto dialer = std::make_shared<ScriptedDialer>();
    server->leader()->peerings()->accept({name, secret, {}}, dialer);
    simulation.run_for(10ms);
    return dialer;
  }
  void deliver(const ScriptedDialer& dialer, const std::string& bytes) {
    dialer.handler()->on_message(bytes);
    simulation.run_for(10ms);
  }
  std::string states() {
    std::string text;
    const auto answer = ask(model::ListPeerings{});
    for (const model::PeeringPtr& peering : std::get<model::Peerings>(answer->value()))
      text.append(to_string(peering->state)).append(" ");
    return text;
  }
  bool healthy() const { return server->leader()->peerings()->summaries().at(0).healthy; }
};

TEST_CASE_METHOD(Acceptor, "A token works once, and a new stream secret revokes the old one", "[peering]") {
  const std::string first = invite("a"), foreign = invite("b");
  for (const std::string& wrong : {std::string(), std::string("token"), foreign}) {
    CHECK(exchange("a", wrong).status().code() == Code::kPermissionDenied);
    CHECK(dial("a", wrong)->closed == grpc::StatusCode::kPermissionDenied);
  }
  CHECK(dial("c", first)->closed == grpc::StatusCode::kInvalidArgument);
  const auto old = dial("a", first);
  const auto current = dial("a", invite("a"));
  CHECK(old->closed == grpc::StatusCode::kAborted);
  CHECK(dial("a", first)->closed == grpc::StatusCode::kPermissionDenied);
  CHECK_FALSE(current->closed);
  CHECK(states() == "ACTIVE PENDING ");
}

TEST_CASE_METHOD(Acceptor, "A malformed message ends its own stream only", "[peering]") {
  const auto bad = dial("a", invite("a")), good = dial("b", invite("b"));
  deliver(*bad,
          GENERATE(std::string("\xff"), std::string(), encode_message(Open{}), encode_message(Response{}),
                   encode_message(Response{"1", {ResourceType::kService, "web", "\xff"}})));
  CHECK(bad->closed == grpc::StatusCode::kInvalidArgument);
  CHECK(states() == "FAILING ACTIVE ");
}

TEST_CASE_METHOD(Acceptor, "A rejected resource makes a peering unhealthy until it is withdrawn",
                 "[peering]") {
  const auto dialer = dial("a", invite("a"));
  deliver(*dialer, encode_message(Response{"7", {ResourceType::kService, std::string(2000, 'x'), ""}}));
  CHECK(std::get<Request>(dialer->received.back()).nonce == "7");
  CHECK(std::get<Request>(dialer->received.back()).error);
  CHECK_FALSE(healthy());
  deliver(*dialer, encode_message(Response{"8", {ResourceType::kServiceList, "list", ""}}));
  CHECK(healthy());
}

TEST_CASE_METHOD(Acceptor, "A peer that acknowledges nothing gets no backlog, and then times out",
                 "[peering]") {
  const auto entry = model::parse_config_entry(
      R"({"Kind": "exported-services", "Name": "default", "Services": [{"Name": "*", "Consumers": [{"Peer": "a"}]}]})");
  REQUIRE(apply(model::ConfigEntryCommand{model::ConfigVerb::kSet, *entry}).ok());
  const auto dialer = dial("a", invite("a"));
  dialer->received.clear();
  deliver(*dialer, encode_message(Request{ResourceType::kService}));
  for (int version = 0; version < 200; ++version) {
    REQUIRE(add("n", "web", {"v" + std::to_string(version)}).ok());
    simulation.run_for(1ms);
  }
  CHECK(dialer->received.size() == 128);
  deliver(*dialer, encode_message(Request{.nonce = std::get<Response>(dialer->received.back()).nonce}));
  CHECK_THAT(std::get<Response>(dialer->received.back()).resource.payload, Catch::Contains("v199"));
  simulation.run_for(Stream::kSilenceTimeout + Stream::kHeartbeatInterval);
  CHECK(std::holds_alternative<Heartbeat>(dialer->received.back()));
  CHECK(states() == "FAILING ");
}

TEST_CASE_METHOD(Acceptor, "A peer cannot hold up the deletion of its peering", "[peering]") {
  const auto dialer = dial("a", invite("a"));
  model::Peering named;
  named.name = "a";
  REQUIRE(apply(peering_command(model::PeeringVerb::kMarkDeleted, named)).ok());
  simulation.run_for(Stream::kTerminationTimeout + 1s);
  CHECK(std::holds_alternative<Terminated>(dialer->received.back()));
  CHECK(states().empty());
}

}  // namespace
}  // namespace discovery::peering
