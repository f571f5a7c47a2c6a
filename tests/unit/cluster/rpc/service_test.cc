#include "lib/cluster/rpc/service.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/message.h"
#include "lib/cluster/rpc/sharing.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/intention.h"
#include "tests/unit/cluster/rpc/calls.h"

namespace discovery::rpc {
namespace {

TEST_CASE("What is changed over the wire is seen over the wire", "[rpc][service]") {
  Calls calls;
  model::RegisterCommand web;
  web.node = "n1";
  web.address = "10.0.0.9";
  web.service.emplace();
  web.service->name = "web";
  web.service->tags = {"a", "b"};
  web.check.emplace();
  web.check->name = "up";
  web.check->status = model::kCritical;
  const Result<model::Outcome> made = calls.apply(web);
  REQUIRE(made.ok());
  CHECK(made->index > 0);

  const auto rows = [&](model::ListServiceHealth query) {
    const Result<model::Answer> answer = calls.ask(std::move(query));
    REQUIRE(answer.ok());
    return std::get<model::CheckServiceNodes>(answer->value());
  };
  const auto all = rows({.service = "web", .tags = {}, .node_meta = {}});
  REQUIRE(all.size() == 1);
  CHECK(all[0].service->tags == model::Tags{"a", "b"});
  CHECK(all[0].checks.at(0)->check_id == "up");
  CHECK(rows({.service = "web", .tags = {"c"}, .node_meta = {}}).empty());
  CHECK(rows({.service = "web", .tags = {}, .node_meta = {}, .passing_only = true}).empty());

  const auto services = std::get<model::ServiceTags>(calls.ask(model::ListServices{})->value());
  REQUIRE(services.size() == 2);
  CHECK(services[1].first == "web");
  CHECK(std::get<model::NodeServices>(calls.ask(model::GetNodeServices{"n1"})->value()).services.size() == 1);
  CHECK(std::get<model::Names>(calls.ask(model::GetLeader{})->value()) == model::Names{"10.0.0.1:8300"});
  CHECK(std::get<model::Nodes>(calls.ask(model::FindNodeByAddress{"10.0.0.9"})->value()).at(0)->name == "n1");
  CHECK(std::get<model::Nodes>(calls.ask(model::FindNodeByAddress{"10.0.0.8"})->value()).empty());
  CHECK(std::get<model::ServiceNodes>(calls.ask(model::FindServiceByAddress{"10.0.0.8"})->value()).empty());
  CHECK(rows({.service = "", .tags = {}, .node_meta = {}, .role = model::ServiceRole::kAny}).size() == 2);
  REQUIRE(calls.apply(model::DeregisterCommand{{}, "n1", {}, {}, {}}).ok());
  CHECK_FALSE(std::get<model::NodeServices>(calls.ask(model::GetNodeServices{"n1"})->value()).node);
}

TEST_CASE("What pages show of all nodes, and whom the mesh trusts", "[rpc][service]") {
  Calls calls;
  REQUIRE(calls.world.add("n1", "web").ok());
  const auto nodes = std::get<model::NodeDetails>(calls.ask(model::ListNodeDetails{})->value());
  REQUIRE(nodes.size() == 2);
  CHECK(nodes[0].node->name == "n1");
  CHECK(nodes[0].services.size() == 1);
  CHECK(std::get<model::NodeDetails>(calls.ask(model::ListNodeDetails{"one"})->value()).size() == 1);
  const auto counts = std::get<model::Counts>(calls.ask(model::CountRecords{})->value());
  const auto own = std::get<model::Counts>(calls.world.ask(model::CountRecords{})->value());
  REQUIRE(counts.size() == own.size());
  CHECK(std::is_permutation(own.begin(), own.end(), counts.begin(), [](const auto& a, const auto& b) {
    return a.of == b.of && a.number == b.number;
  }));
  CHECK(std::get<model::KvEntries>(calls.ask(model::ListLockedKeys{})->value()).empty());
  const auto authority =
      std::get<model::Authorities>(calls.ask(model::GetAuthority{.with_configuration = true})->value()).at(0);
  CHECK(authority->active_root() != nullptr);
  CHECK(authority->config.cluster_id.size() == 36);
  CHECK(authority->config.config.json.find("LeafCertTTL") != std::string::npos);
}

TEST_CASE("Keys, sessions and locks over the wire", "[rpc][service]") {
  Calls calls;
  const std::string value(600'000, 'v');
  REQUIRE(calls.apply(model::KvOperation{.verb = model::Verb::kSet, .key = "a/b", .value = value})->result);
  const auto entries = std::get<model::KvEntries>(calls.ask(model::GetKey{"a/b"})->value());
  REQUIRE(entries.size() == 1);
  CHECK(entries[0]->value() == value);
  CHECK_FALSE(calls.apply(model::KvOperation{.verb = model::Verb::kCas, .key = "a/b", .value = "w"})->result);
  CHECK(calls
            .apply(model::KvOperation{
                .verb = model::Verb::kCas, .key = "a/b", .value = "w", .index = entries[0]->modify_index()})
            ->result);
  CHECK(std::get<model::Names>(calls.ask(model::ListKeys{"", "/"})->value()) == model::Names{"a/"});
  CHECK(std::get<model::KvEntries>(calls.ask(model::GetKey{"none"})->value()).empty());

  model::SessionCommand session;
  session.session.node = "one";
  const Result<model::Outcome> made = calls.apply(session);
  REQUIRE(made.ok());
  const std::string id = made->id.str();
  REQUIRE(id.size() == 36);
  CHECK(calls.apply(model::KvOperation{.verb = model::Verb::kLock, .key = "l", .value = "", .session = id})
            ->result);
  CHECK(std::get<model::Sessions>(calls.ask(model::GetSession{id})->value()).at(0)->node == "one");
  CHECK(calls.wait(calls.client->renew_session(id, {})).ok());
  const auto unknown = calls.wait(calls.client->renew_session("11111111-2222-3333-4444-555555555555", {}));
  CHECK(unknown.status().code() == Code::kNotFound);
  session.session.node = "nobody";
  const Status refused = calls.apply(session).status();
  CHECK(refused.message() == "rpc error making call: apply failed: Missing node registration");
  CHECK(refused.code() == Code::kFailedPrecondition);
}

TEST_CASE("What is odd in the state comes over the wire as it is", "[rpc][service]") {
  Calls calls;
  model::RegisterCommand nameless;
  nameless.node = "n1";
  nameless.address = "10.0.0.9";
  nameless.service.emplace();
  REQUIRE(calls.apply(nameless).ok());
  for (const bool merged : {false, true}) CHECK(calls.ask(model::GetNodeServices{"n1", merged}).ok());
  const std::string bytes = codec::to_msgpack(*nameless.service);
  CHECK_THAT(bytes, Catch::Contains("Tags\xc0") && Catch::Contains("TaggedAddresses\x80"));

  model::Intention intention;
  intention.source = intention.destination = "web";
  intention.action = model::kAllow;
  const auto change =
      std::make_shared<model::IntentionChange>(*to_change(intention, model::IntentionVerb::kCreate));
  REQUIRE(calls.apply(model::IntentionCommand{change}).ok());
  CHECK(std::get<model::Intentions>(calls.ask(model::ListIntentions{})->value()).at(0)->created_at ==
        std::get<model::Intentions>(calls.world.ask(model::ListIntentions{})->value()).at(0)->created_at);
}

TEST_CASE("A blocking query is answered by its change, and ends with its caller", "[rpc][service]") {
  Calls calls;
  REQUIRE(calls.world.put("k").ok());
  const Index index = calls.ask(model::GetKey{"k"})->meta.index;
  model::Read read;
  read.min_index = index;
  read.wait = 1min;
  std::optional<Result<model::Answer>> result;
  calls.client->query(model::GetKey{"k"}, read).then([&](auto answer) { result = std::move(answer); });
  std::stop_source given_up;
  model::Read other = read;
  other.call.stop = given_up.get_token();
  std::optional<Result<model::Answer>> cancelled;
  calls.client->query(model::GetKey{"other"}, other).then([&](auto answer) {
    cancelled = std::move(answer);
  });
  calls.world.simulation.run_for(5s);
  CHECK_FALSE(result.has_value());
  CHECK(calls.world.server->query_statistics().waiting == 2);
  given_up.request_stop();
  calls.world.simulation.run_for(1s);
  REQUIRE(cancelled.has_value());
  CHECK(cancelled->status().code() == Code::kCancelled);
  CHECK(calls.world.server->query_statistics().waiting == 1);
  REQUIRE(calls.world.put("k", "w").ok());
  calls.world.simulation.run_for(1s);
  REQUIRE(result.has_value());
  CHECK((*result)->meta.index > index);
  const Duration before = calls.world.simulation.now();
  read.min_index = (*result)->meta.index;
  CHECK(calls.ask(model::GetKey{"k"}, read).ok());
  CHECK(calls.world.simulation.now() - before >= 1min);
  CHECK(calls.world.simulation.now() - before <= 65s);
}

/// Asks for a key again and again, as most callers of blocking queries do.
struct Loop : Calls {
  void ask_beyond(Duration wait = 1min, model::Read read = {}) {
    read.min_index = index;
    read.wait = wait;
    client->query(model::GetKey{"k"}, read).then([this](const Result<model::Answer>& answer) {
      REQUIRE(answer.ok());
      index = answer->meta.index;
      ++answers;
    });
  }
  /// After a while; returns the key's new index.
  Index change(Duration calm = 1s) {
    world.simulation.run_for(calm);
    const auto outcome = world.put("k", std::to_string(++changes));
    REQUIRE(outcome.ok());
    world.simulation.run_for(500ms);
    return outcome->index;
  }
  std::size_t parked() { return world.server->query_statistics().waiting; }

  int changes = 0, answers = 0;
  Index index = change();
};

TEST_CASE("A server asks again for who is about to, and for a short while only", "[rpc][sharing]") {
  Loop loop;
  for (int round = 1; round <= 3; ++round) {
    loop.ask_beyond();
    loop.world.simulation.run_for(20s);
    CHECK(loop.parked() == 1);
    const Index changed = loop.change(20s);
    CHECK(loop.index == changed);
    CHECK(loop.answers == round);
    CHECK(loop.parked() == 1);
  }

  SECTION("nobody asks") {
    loop.world.simulation.run_for(SharedWaits::kLinger);
    CHECK(loop.parked() == 0);
  }
  SECTION("what came for nobody is not kept: who comes late gets the latest") {
    loop.change();
    CHECK(loop.parked() == 0);
    const Index latest = loop.change();
    loop.ask_beyond();
    loop.world.simulation.run_for(1s);
    CHECK(loop.index == latest);
    CHECK(loop.parked() == 0);  // he was answered at once, and goes at his own pace
  }
  SECTION("each keeps his own time") {
    const Duration wait = GENERATE(Duration(10s), Duration(1min), Duration(3min));
    loop.world.simulation.run_for(4s);
    loop.ask_beyond(wait);
    loop.world.simulation.run_for(wait - 1ms);
    CHECK(loop.answers == 3);
    loop.world.simulation.run_for(wait / 16 + 1s);
    CHECK(loop.answers == 4);
  }
  SECTION("another server is asked beyond the latest index") {
    loop.ask_beyond();
    loop.world.simulation.run_for(1s);
    loop.client->set_servers({});
    loop.client->set_servers({"10.0.0.1:8300"});
    loop.world.simulation.run_for(10s);
    CHECK(loop.answers == 3);
    const Index changed = loop.change();
    CHECK(loop.index == changed);
  }
  SECTION("the client ends inside an answer") {
    model::Read read;
    read.min_index = loop.index;
    read.wait = 1min;
    loop.client->query(model::GetKey{"k"}, read).then([&](const auto&) { loop.client.reset(); });
    loop.change();
    CHECK_FALSE(loop.client.has_value());
    CHECK(loop.parked() == 0);
  }
}

TEST_CASE("A consistent query is never asked ahead, nor a very long one", "[rpc][sharing]") {
  Loop loop;
  model::Read read;
  SECTION("consistent") { read.consistency = Consistency::kConsistent; }
  SECTION("long") { read.call.token.assign(5000, 't'); }
  loop.ask_beyond(1min, read);
  loop.change();
  CHECK(loop.answers == 1);
  CHECK(loop.parked() == 0);
}

struct Seen final : model::Sink {
  std::vector<std::size_t> sizes{};
  std::vector<Status> errors{};
  void on_answer(const model::Answer& answer) override { sizes.push_back(value_rows(answer.value())); }
  void on_error(const Status& status) override { errors.push_back(status); }
};

TEST_CASE("Watches of one question share a blocking query, and outlive the server's absence",
          "[rpc][watch]") {
  Calls calls;
  Seen first, second;
  const auto one = calls.client->watch(server::health("web"), {}, first);
  auto two = calls.client->watch(server::health("web"), {}, second);
  calls.world.simulation.run_for(1s);
  REQUIRE(calls.world.add("n1", "web").ok());
  calls.world.simulation.run_for(1s);
  CHECK(first.sizes == std::vector<std::size_t>{0, 1});
  CHECK(second.sizes == first.sizes);
  CHECK(calls.world.server->query_statistics().waiting == 1);
  two.reset();
  calls.client->set_servers({});
  calls.port.serve(Protocol::kManyCalls, [](auto) {});
  calls.client->set_servers({"10.0.0.1:8301"});
  calls.world.simulation.run_for(15min);  // a read waits as long as it may for somebody to ask
  CHECK(first.errors.size() == 1);
  calls.client->set_servers({"10.0.0.1:8300"});
  calls.port.serve(Protocol::kManyCalls,
                   [&](auto stream) { calls.service.accept_multiplexed(std::move(stream)); });
  REQUIRE(calls.world.add("n2", "web").ok());
  calls.world.simulation.run_for(30s);
  CHECK(first.sizes.back() == 2);
  CHECK(second.sizes.size() == 2);
}

TEST_CASE("A call waits for somebody to ask, but not for ever", "[rpc][client]") {
  Calls calls({.nobody = "No cluster leader"});
  calls.client->set_servers({});
  const Duration before = calls.world.simulation.now();
  CHECK(calls.ask(model::ListNodes{}).status().message() == "No cluster leader");
  CHECK(calls.world.simulation.now() - before == 7s);
  std::optional<Result<model::Answer>> result;
  calls.client->query(model::ListNodes{}, {}).then([&](auto answer) { result = std::move(answer); });
  calls.world.simulation.run_for(3s);
  CHECK_FALSE(result.has_value());
  calls.client->set_servers({"10.0.0.1:8300"});
  calls.world.simulation.run_for(100ms);
  REQUIRE(result.has_value());
  CHECK(result->ok());
}

TEST_CASE("Another server is asked when the first cannot be reached", "[rpc][client]") {
  Calls calls;
  calls.client->set_servers({"10.0.0.77:8300", "10.0.0.1:8300"});
  CHECK(calls.ask(model::ListNodes{}).ok());
  CHECK(calls.client->server() == "10.0.0.1:8300");
  CHECK(calls.apply(model::KvOperation{.verb = model::Verb::kSet, .key = "a", .value = "b"}).ok());
}

/// A second address of the one server, which takes it for a follower's: it tells that the first one leads.
struct WithFollower : Calls {
  WithFollower() : Calls({.asks_leader = true}) {
    follower.serve(Protocol::kManyCalls,
                   [this](auto stream) { relayed.accept_multiplexed(std::move(stream)); });
    REQUIRE(follower.listen({"10.0.0.1", 8400}).ok());
    client->set_servers({"10.0.0.1:8400", "10.0.0.1:8300"});
    REQUIRE(ask(model::ListNodes{}).ok());
  }

  Service relayed{world.machine, *world.server, facts, {}};
  Port follower{world.machine, {}};
};

TEST_CASE("What only the leader answers is asked of him, once he is known", "[rpc][client]") {
  WithFollower calls;
  model::Read stale, blocking;
  stale.consistency = Consistency::kStale;
  blocking.min_index = 1'000'000;
  blocking.wait = 1s;
  CHECK(calls.ask(model::ListNodes{}, stale).ok());
  CHECK(calls.ask(model::ListNodes{}, blocking).ok());
  CHECK(calls.apply(model::KvOperation{.key = "a", .value = "b"}).ok());
  CHECK(calls.service.callers() == 0);
  calls.relayed.drain();
  CHECK(calls.ask(model::ListNodes{}).ok());
  CHECK(calls.service.callers() == 1);
  CHECK(calls.client->server() == "10.0.0.1:8400");
}

TEST_CASE("A client with many writes moves to the leader, if it can reach it", "[rpc][client]") {
  WithFollower calls;
  const bool reachable = GENERATE(true, false);
  std::vector<std::unique_ptr<env::Stream>> ignored;
  if (!reachable)
    calls.port.serve(Protocol::kManyCalls, [&](auto stream) { ignored.push_back(std::move(stream)); });
  const auto write_for_three_seconds = [&](int per_second) {
    for (int second = 0; second < 3; ++second) {
      int succeeded = 0;
      for (int i = 0; i < per_second; ++i) {
        calls.client->apply(model::KvOperation{.key = "a", .value = "b"}, {}).then([&](const auto& outcome) {
          succeeded += outcome.ok() ? 1 : 0;
        });
      }
      calls.world.simulation.run_for(1s);
      REQUIRE(succeeded == per_second);
    }
  };
  write_for_three_seconds(100);
  CHECK(calls.client->server() == "10.0.0.1:8400");
  write_for_three_seconds(300);
  CHECK(calls.client->server() == (reachable ? "10.0.0.1:8300" : "10.0.0.1:8400"));
}

TEST_CASE("A leader who is silent costs one read a second, and is tried again later", "[rpc][client]") {
  WithFollower calls;
  std::vector<std::unique_ptr<env::Stream>> ignored;
  calls.port.serve(Protocol::kManyCalls, [&](auto stream) { ignored.push_back(std::move(stream)); });
  const auto time_of_read = [&] {
    const Duration before = calls.world.simulation.now();
    CHECK(calls.ask(model::ListNodes{}).ok());
    return std::chrono::round<std::chrono::seconds>(calls.world.simulation.now() - before);
  };
  CHECK(time_of_read() == 1s);
  CHECK(time_of_read() == 0s);
  CHECK(time_of_read() == 0s);
  calls.world.simulation.run_for(1min);
  CHECK(time_of_read() == 0s);
  CHECK(time_of_read() == 1s);
  CHECK(calls.client->server() == "10.0.0.1:8400");
}

TEST_CASE("Failures have Consul's texts, and our codes", "[rpc][service]") {
  Calls calls;
  model::Read elsewhere;
  elsewhere.call.datacenter = "nope";
  const Status no_path = calls.ask(model::ListNodes{}, elsewhere).status();
  CHECK(no_path.message() == "rpc error making call: No path to datacenter");
  CHECK(no_path.code() == Code::kUnavailable);
  const auto call = [&](const std::string& method) {
    return calls.wait(calls.client->call(method, "\x80", {})).status().message();
  };
  CHECK(call("Catalog.Nope") == "rpc error making call: rpc: can't find method Catalog.Nope");
  CHECK(call("Nope.Nope") == "rpc error making call: rpc: can't find service Nope.Nope");
  CHECK(call("Status.Ping").empty());
  const Result<std::string> stats = calls.wait(calls.client->call("Status.RaftStats", "\x80", {}));
  REQUIRE(stats.ok());
  CHECK(stats->find("LastTerm\x07") != std::string::npos);
}

TEST_CASE("Only who has shown a token is told that something is left out", "[rpc][service]") {
  Calls calls;
  env::SimEnv& machine = calls.world.machine;
  server::ServerOptions options;
  options.node.name = "closed";
  options.node.address = "10.0.0.1";
  options.node.datacenter = "dc1";
  options.acl = {.enabled = true, .default_allow = false};
  server::Server closed(machine, std::move(options), server::World::in_memory(machine));
  REQUIRE(closed.start().ok());
  const auto make_token = [&](model::AclChange change, const std::string& by) {
    const auto made = calls.wait(closed.apply(
        model::AclCommand{std::make_shared<const model::AclChange>(std::move(change))}, {.token = by}));
    REQUIRE(made.ok());
    return std::get<model::AclTokenPtr>(std::get<model::AclRecords>(made->details->value()).at(0))->secret;
  };
  const std::string root = make_token({.verb = model::AclVerb::kBootstrap}, "unknown");
  const std::string powerless = make_token(
      {.kind = model::AclKind::kToken, .records = {std::make_shared<const model::AclToken>()}}, root);
  model::RegisterCommand node;
  node.node = "hidden";
  node.address = "10.0.0.9";
  REQUIRE(calls.wait(closed.apply(std::move(node), {.token = root})).ok());

  Service service(machine, closed, calls.facts, {});
  Port port(machine, {});
  port.serve(Protocol::kManyCalls, [&](auto stream) { service.accept_multiplexed(std::move(stream)); });
  REQUIRE(port.listen({"10.0.0.1", 8310}).ok());
  calls.client->set_servers({"10.0.0.1:8310"});
  for (const std::string& token : {powerless, std::string()}) {
    model::Read read;
    read.call.token = token;
    const auto answer = calls.ask(model::ListNodes{}, read);
    REQUIRE(answer.ok());
    CHECK(answer->shared->filtered() == !token.empty());
  }
}

TEST_CASE("Configuration entries, intentions and queries over the wire", "[rpc][service]") {
  Calls calls;
  const auto entry =
      model::parse_config_entry(R"({"Kind": "proxy-defaults", "Name": "global", "Config": {"a": 1}})");
  REQUIRE(entry.ok());
  REQUIRE(calls.apply(model::ConfigEntryCommand{model::ConfigVerb::kSet, *entry}).ok());
  const auto entries = [&](model::Query query) {
    const Result<model::Answer> answer = calls.ask(std::move(query));
    REQUIRE(answer.ok());
    return std::get<model::ConfigEntries>(answer->value());
  };
  CHECK(entries(model::GetConfigEntry{"proxy-defaults", "global"}).at(0)->same_content(**entry));
  CHECK(entries(model::GetConfigEntry{"service-defaults", "none"}).empty());
  CHECK(entries(model::ListConfigEntries{"proxy-defaults"}).size() == 1);
  CHECK(entries(model::ListConfigEntries{}).size() == 1);

  auto change = std::make_shared<model::IntentionChange>();
  change->source = "api";
  change->destination = "web";
  model::Intention deny;
  deny.action = model::kDeny;
  deny.source = "api";
  change->value = model::to_change(deny, model::IntentionVerb::kUpsert)->value;
  REQUIRE(calls.apply(model::IntentionCommand{change}).ok());
  const auto matches =
      std::get<model::IntentionLists>(calls.ask(model::MatchIntentions{false, {"web", "other"}})->value());
  REQUIRE(matches.size() == 2);
  REQUIRE(matches[0].second.size() == 1);
  CHECK(matches[0].second[0]->action == model::kDeny);
  CHECK(matches[1].second.empty());
  CHECK(std::get<model::Intentions>(calls.ask(model::ListIntentions{})->value()).size() == 1);

  REQUIRE(calls.apply(model::ConfigEntryCommand{model::ConfigVerb::kDelete, *entry}).ok());
  CHECK(entries(model::ListConfigEntries{"proxy-defaults"}).empty());

  auto query = std::make_shared<model::PreparedQuery>();
  query->name = "q";
  query->service.service = "consul";
  const Result<model::Outcome> made = calls.apply(model::PreparedQueryCommand{false, query});
  REQUIRE(made.ok());
  const auto found =
      std::get<model::QueryExecutions>(calls.ask(model::ExecutePreparedQuery{.id_or_name = "q"})->value());
  CHECK(found.at(0)->nodes.size() == 1);
  CHECK(found.at(0)->datacenter == "dc1");
  CHECK(model::value_rows(calls.ask(model::ExecutePreparedQuery{.id_or_name = "none"})->value()) == 0);
  query->id = made->id.str();
  query->service.only_passing = true;
  REQUIRE(calls.apply(model::PreparedQueryCommand{false, query}).ok());
  CHECK(std::get<model::PreparedQueries>(calls.ask(model::GetPreparedQuery{query->id})->value())
            .at(0)
            ->service.only_passing);
}

TEST_CASE("Calls that came ahead of their turn leave the room for further ones where it is",
          "[rpc][service]") {
  MessageReader reader(1000);
  const std::string call =
      codec::to_msgpack(std::string("head")) + codec::to_msgpack(std::string("arguments"));
  reader.filled((call + call).copy(reader.room().data(), 2 * call.size()));
  const std::span<char> room = reader.room();
  CHECK(*reader.next() == call);
  CHECK(*reader.next() == call);
  CHECK(*reader.next() == std::nullopt);
  reader.filled(call.copy(room.data(), room.size()));
  CHECK(*reader.next() == call);
  CHECK(reader.size() == 0);
}

TEST_CASE("Who sends and sends, and ends no call, is cut off before memory is", "[rpc][service]") {
  Calls calls;
  Service small(calls.world.machine, *calls.world.server, calls.facts,
                {.max_request_bytes = 1'000'000, .max_incoming_bytes = 500'000});
  calls.port.serve(Protocol::kManyCalls, [&](auto stream) { small.accept_multiplexed(std::move(stream)); });
  std::unique_ptr<Mux> mux;
  calls.other.connect({"10.0.0.1", 8300}, 1s, [&](auto stream) {
    REQUIRE(stream.ok());
    mux = std::make_unique<Mux>(
        calls.other, *std::move(stream), Mux::Options{.greeting = "\x04"}, [](auto) {}, [](const Status&) {});
  });
  calls.world.simulation.run_for(100ms);
  const std::string endless = std::string("\xdb\x00\x0f\x00\x00", 5) + std::string(200'000, 'x');
  std::vector<std::unique_ptr<env::Stream>> streams;
  for (int i = 0; i < 5; ++i) {
    streams.push_back(mux->open());
    if (!streams.back()) break;  // all of it is over
    const std::string_view pieces[] = {endless};
    streams.back()->write(pieces, [](const Status&) {});
    calls.world.simulation.run_for(1s);
  }
  CHECK(small.callers() <= 2);
}

TEST_CASE("The port closes what says nothing, something unknown, or comes too often", "[rpc][port]") {
  env::Simulation simulation{1};
  env::SimEnv& server = simulation.add_env("server");
  env::SimEnv& client = simulation.add_env("client");
  Port port(server, {.max_connections = 3, .max_per_address = 2});
  std::vector<std::unique_ptr<env::Stream>> raft;
  port.serve(Protocol::kRaft, [&](auto stream) { raft.push_back(std::move(stream)); });
  REQUIRE(port.listen({"10.0.0.1", 8300}).ok());
  std::vector<std::unique_ptr<env::Stream>> dialled;
  const auto dial = [&](std::string_view greeting) {
    client.connect({"10.0.0.1", 8300}, 1s, [&, greeting](auto stream) {
      REQUIRE(stream.ok());
      dialled.push_back(*std::move(stream));
      const std::string_view pieces[] = {greeting};
      if (!greeting.empty()) dialled.back()->write(pieces, [](const Status&) {});
    });
    simulation.run_for(100ms);
  };
  dial("\x01");
  dial("");
  CHECK(raft.size() == 1);
  CHECK(port.connections() == 2);
  dial("\x01");
  CHECK(raft.size() == 1);
  CHECK(port.refused() == 1);
  simulation.run_for(5s);
  CHECK(port.connections() == 1);
  dial("\x2a");
  CHECK(port.connections() == 1);
  raft.clear();
  CHECK(port.connections() == 0);
}

TEST_CASE("A port without descriptors admits servers, and keeps their Raft connections", "[rpc][port]") {
  env::Simulation simulation{1};
  Port port(simulation.add_env("server"), {.max_per_address = 2});
  env::SimEnv &peer = simulation.add_env("peer"), &stranger = simulation.add_env("stranger");
  port.set_ranking({[](const std::string&) { return false; },
                    [&](const std::string& from) { return from == peer.address(); }});
  std::vector<std::unique_ptr<env::Stream>> accepted, dialled;
  port.serve(Protocol::kRaft, [&](auto stream) { accepted.push_back(std::move(stream)); });
  REQUIRE(port.listen({"10.0.0.1", 8300}).ok());
  const auto dial = [&](env::SimEnv& from) {
    from.connect({"10.0.0.1", 8300}, 1s, [&](auto stream) {
      const std::string_view pieces[] = {"\x01"};
      dialled.emplace_back(*std::move(stream))->write(pieces, [](const Status&) {});
    });
    simulation.run_for(100ms);
  };
  dial(stranger);
  if (GENERATE(false, true)) {  // a server behind NAT
    const std::string_view response[] = {"x"};
    accepted.front()->write(response, [](const Status&) {});
    simulation.run_for(100ms);
    CHECK_FALSE(port.push_out());
    return;
  }
  port.set_budget([] { return false; });
  dial(stranger);
  dial(peer);
  CHECK(accepted.size() == 2);
  CHECK(port.push_out());
  CHECK_FALSE(port.push_out());
  for (int i = 0; i < 5; ++i) dial(peer);
  CHECK(accepted.size() == 7);
  CHECK(port.connections() == 3);
}

TEST_CASE("A full port takes connections from the address that has most", "[rpc][port]") {
  env::Simulation simulation{1};
  Port port(simulation.add_env("server"), {.max_connections = 10});
  std::vector<std::unique_ptr<env::Stream>> accepted, dialled;
  port.serve(Protocol::kCalls, [&](auto stream) { accepted.push_back(std::move(stream)); });
  REQUIRE(port.listen({"10.0.0.1", 8300}).ok());
  for (env::SimEnv* client : {&simulation.add_env("first"), &simulation.add_env("second")}) {
    for (int i = 0; i < 12; ++i) {
      client->connect({"10.0.0.1", 8300}, 1s, [&](auto stream) {
        REQUIRE(stream.ok());
        const std::string_view pieces[] = {{"\0", 1}};
        dialled.emplace_back(*std::move(stream))->write(pieces, [](const Status&) {});
      });
      simulation.run_for(100ms);
    }
    CHECK(port.connections() == 10);
  }
  CHECK(accepted.size() == 12);  // the first address keeps eight
  accepted.clear();
  CHECK(port.connections() == 0);
}

}  // namespace
}  // namespace discovery::rpc
