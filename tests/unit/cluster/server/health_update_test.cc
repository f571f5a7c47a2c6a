#include "lib/cluster/query/health_update.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/query/engine.h"
#include "lib/cluster/server/log/state_machine.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/model/list_edit.h"

namespace discovery::server {
namespace {

using namespace std::chrono_literals;

/// A query engine over "web" and its sidecars on several hundred nodes.
struct WatchedFleet {
  static constexpr unsigned kFleetNodes = 300;

  WatchedFleet() {
    for (unsigned node = 0; node < kFleetNodes; ++node) {
      add(node, "web");
      add(node, "side");
    }
  }
  void apply(model::Command command) { (void)state.apply(++index, std::move(command)); }
  static model::RegisterCommand entry(unsigned node) {
    model::RegisterCommand command;
    command.node = (node % 2 == 0 ? "N" : "n") + std::to_string(node);
    command.address = "10.0.0.1";
    return command;
  }
  void add(unsigned node, const std::string& name) {
    model::RegisterCommand command = entry(node);
    model::ServiceInstance& service = command.service.emplace();
    service.id = service.name = name;
    service.port = 1;
    service.tags.emplace_back(random() % 2 == 0 ? "blue" : "green");
    if (name == "side") {
      auto proxy = std::make_shared<model::ConnectProxy>();
      proxy->destination_service_name = proxy->destination_service_id = "web";
      service.kind = model::kConnectProxy;
      service.proxy = std::move(proxy);
    }
    apply(std::move(command));
  }
  /// An empty `service` is the node itself.
  void report(unsigned node, const std::string& service, bool passes) {
    model::RegisterCommand command = entry(node);
    model::HealthCheck& check = command.checks.emplace_back();
    check.node = command.node;
    check.check_id = "check-" + service;
    check.service_id = service;
    check.status = passes ? model::kPassing : model::kCritical;
    check.output = std::to_string(index);
    apply(std::move(command));
  }
  void change() {
    const auto node = static_cast<unsigned>(random() % kFleetNodes);
    const std::string service = random() % 2 == 0 ? "web" : "side";
    const auto kind = random() % 12;
    if (kind == 0) return apply(model::DeregisterCommand{{}, entry(node).node, {}, {}, {}});
    if (kind == 1) return apply(model::DeregisterCommand{{}, entry(node).node, service, {}, {}});
    if (kind == 2) return apply(model::DeregisterCommand{{}, entry(node).node, {}, "check-" + service, {}});
    if (kind <= 4) return add(node, service);
    report(node, kind == 5 ? "" : service, random() % 2 == 0);
  }
  /// Blocks beyond index 1, so it is answered at once, and checks the answer against a whole evaluation.
  model::Answer follow(const query::Question& question) {
    std::optional<Result<model::Answer>> answer;
    const model::Read read{
        .min_index = 1, .near = {}, .filter = question.filter.str(), .viewer = question.reader};
    engine.query(question.query, read, {}).then([&](Result<model::Answer> result) {
      answer = std::move(result);
    });
    REQUIRE(simulation.run_until([&] { return answer.has_value(); }, 1s));
    model::Answer given = *answer.value();
    const query::Evaluated whole = *query::evaluate(question, state.store(), std::atomic<bool>(false));
    const auto& rows = std::get<model::CheckServiceNodes>(given.value());
    const auto& wanted = std::get<model::CheckServiceNodes>(whole.value);
    REQUIRE(std::equal(rows.begin(), rows.end(), wanted.begin(), wanted.end(), model::same_records));
    REQUIRE(given.meta.index == whole.index_then);
    REQUIRE(given.shared->filtered() == whole.filtered);
    return given;
  }

  std::mt19937 random{3};
  Index index = 1;
  env::Simulation simulation{7};
  StateMachine state{
      [this](Index, const state::Touched& touched, const state::Aftermath&) { engine.on_commit(touched); }};
  query::Engine engine{simulation.add_env("one"), state.store(), {}};
};

query::Question health_of_web(model::ServiceRole role = model::ServiceRole::kPlain, bool passing = false) {
  return {model::ListServiceHealth{
      .service = "Web", .tags = {}, .node_meta = {}, .passing_only = passing, .role = role}};
}

acl::IdentityPtr reader_without_node(const std::string& node) {
  const std::string rules =
      R"(service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } node ")" + node +
      R"(" { policy = "deny" })";
  const auto rights =
      std::make_shared<const acl::Authorizer>(*acl::parse_rules(rules), acl::Authorizer::Default::kDeny);
  return std::make_shared<const acl::Identity>(acl::Identity{"somebody", rights, 1});
}

TEST_CASE_METHOD(WatchedFleet, "an updated health answer equals a whole evaluation",
                 "[server][health_update]") {
  std::vector questions{health_of_web(),
                        health_of_web(model::ServiceRole::kPlain, true),
                        health_of_web(model::ServiceRole::kConnect),
                        health_of_web(model::ServiceRole::kConnect, true),
                        health_of_web(),
                        health_of_web(),
                        health_of_web()};
  std::get<model::ListServiceHealth>(questions[4].query).tags = {"BLUE"};
  questions[5].filter = R"("green" in Service.Tags)";
  questions[6].reader = reader_without_node("n7");
  for (int step = 0; step < 240; ++step) {
    if (step == 150 || step == 200) apply(model::ProtectionCommand{step == 200, {"web", 0.9, 1min}});
    for (auto left = step % 40 == 39 ? 400 : random() % 4; left > 0; --left) change();
    for (const query::Question& question : questions) follow(question);
  }
  CHECK(engine.statistics().updates > 400);
}

TEST_CASE_METHOD(WatchedFleet, "a health change of a watched service evaluates one instance",
                 "[server][health_update]") {
  const query::Question question =
      health_of_web(GENERATE(model::ServiceRole::kPlain, model::ServiceRole::kConnect));
  model::Answer last = follow(question);
  const query::Statistics before = engine.statistics();
  for (unsigned node = 0; node < 20; ++node) {
    report(node * 13, "", false);
    CHECK(last.shared->superseded());
    const model::Answer next = follow(question);
    CHECK(std::get<model::CheckServiceNodes>(next.value()).unshared_rows() <=
          2 * model::CheckServiceNodes::kChunkRows);
    last = next;
  }
  CHECK(engine.statistics().updates == before.updates + 20);
  CHECK(engine.statistics().evaluations == before.evaluations + 20);
}

TEST_CASE_METHOD(WatchedFleet, "an update never shows a hidden instance, and reports whether there is one",
                 "[server][health_update]") {
  query::Question question = health_of_web();
  question.reader = reader_without_node("n7");
  CHECK(follow(question).shared->filtered());
  report(7, "web", false);
  CHECK(model::value_rows(follow(question).value()) == kFleetNodes - 1);
  apply(model::DeregisterCommand{{}, "n7", {}, {}, {}});
  CHECK_FALSE(follow(question).shared->filtered());
  add(7, "web");
  CHECK(follow(question).shared->filtered());
}

TEST_CASE_METHOD(WatchedFleet, "writes during an evaluation cause no further one",
                 "[server][health_update]") {
  const query::Question question =
      health_of_web(GENERATE(model::ServiceRole::kPlain, model::ServiceRole::kConnect));
  engine.query(question.query, {.min_index = 1, .near = {}, .filter = {}}, {})
      .then([](const auto& /*answer*/) {});
  report(1, "", false);
  report(2, "side", false);
  apply(model::KvOperation{model::Verb::kSet, "key", "value", 0, 0});
  follow(question);
  report(3, "", false);
  follow(question);
  CHECK(engine.statistics().long_evaluations == 1);
}

TEST_CASE_METHOD(WatchedFleet, "an evaluation that random writes overtake ends in the right answer",
                 "[server][health_update]") {
  for (int step = 0; step < 60; ++step) {
    query::Question question =
        health_of_web(step % 2 == 0 ? model::ServiceRole::kPlain : model::ServiceRole::kConnect);
    question.filter = "Service.Port != " + std::to_string(100 + step);
    engine.query(question.query, {.min_index = 1, .near = {}, .filter = question.filter.str()}, {})
        .then([](const auto& /*answer*/) {});
    simulation.run_for(250us);  // the worker has taken its snapshot
    for (auto left = 1 + random() % 3; left > 0; --left) change();
    follow(question);
  }
  CHECK(engine.statistics().updates > 20);
}

TEST_CASE("many changed instances of a service reach a watcher as one change", "[server][health_update]") {
  struct Counter final : state::Watcher {
    void on_touched() override {}
    void on_change(const state::Subject& subject) override { instances.push_back(subject.instance); }
    std::vector<std::string> instances;
  } watcher;
  state::WatchRegistry registry;
  state::Touched subjects, commit;
  subjects.add(state::Topic::kService, "web");
  const auto subscription = registry.subscribe(subjects, watcher);
  commit.add({state::Topic::kService, "web", "first"});
  registry.notify(commit);
  for (int instance = 0; instance < 5000; ++instance)
    commit.add({state::Topic::kService, "web", std::to_string(instance)});
  registry.notify(commit);
  CHECK(watcher.instances == std::vector<std::string>{"first", ""});
}

TEST_CASE_METHOD(WatchedFleet, "a caller that was away during a foreign restore waits a part of that time",
                 "[server]") {
  model::Read read;
  read.min_index = follow(health_of_web()).meta.index;
  read.wait = 30s;
  const bool foreign = GENERATE(true, false);
  engine.on_restore(2, foreign ? Index{1} << 50 : index);
  simulation.run_for(40s);
  auto answer = engine.query(health_of_web().query, read, {}).future();
  simulation.run_for(11s);
  CHECK((answer.wait_for(0s) == std::future_status::ready) == foreign);
}

TEST_CASE_METHOD(WatchedFleet, "an answer from before a restore is never updated",
                 "[server][health_update]") {
  follow(health_of_web());
  report(1, "web", false);
  engine.on_restore(2, 0);
  report(2, "web", false);
  follow(health_of_web());
  CHECK(engine.statistics().updates == 0);
}

}  // namespace
}  // namespace discovery::server
