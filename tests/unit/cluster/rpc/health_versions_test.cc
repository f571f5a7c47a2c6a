#include "lib/cluster/rpc/health_versions.h"

#include <array>
#include <memory>
#include <optional>
#include <random>
#include <string>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/list_edit.h"
#include "tests/unit/cluster/rpc/calls.h"

namespace discovery::rpc {
namespace {

const model::CheckServiceNodes& health_rows(const model::Answer& answer) {
  return std::get<model::CheckServiceNodes>(answer.value());
}

struct VersionedCalls : Calls, model::Sink {
  VersionedCalls() {
    for (unsigned node = 0; node < 100; ++node) report(node, "passing");
  }
  void report(unsigned node, const char* status, const std::string& output = {}) {
    model::RegisterCommand command;
    command.node = "n" + std::to_string(node);
    command.address = "10.0.0.9";
    command.service.emplace().name = "web";
    model::HealthCheck& check = command.checks.emplace_back();
    check.check_id = check.service_id = "web";
    check.status = status;
    check.output = output;
    REQUIRE(world.apply(command).ok());
  }
  void on_answer(const model::Answer& answer) override { latest = answer; }
  void on_error(const Status& status) override { FAIL(status.to_string()); }

  model::Answer latest;
};

TEST_CASE_METHOD(VersionedCalls, "a watch over RPC receives only the changed instances", "[rpc][versions]") {
  const int condition = GENERATE(0, 1, 2);
  model::ListServiceHealth query;
  query.service = "web";
  query.passing_only = condition == 1;
  query.without_critical = condition == 2;
  const auto watch = client->watch(query, {}, *this);
  world.simulation.run_for(1s);
  std::mt19937 random(4);
  for (int step = 0; step < 120; ++step) {
    const model::Answer before = latest;
    const auto node = static_cast<unsigned>(random() % 120);
    if (step % 7 == 0) {
      REQUIRE(world.apply(model::DeregisterCommand{{}, "n" + std::to_string(node), {}, {}, {}}).ok());
    } else {
      report(node, std::array{"passing", "passing", "warning", "critical"}[random() % 4]);
    }
    // The caller asks again; the server repeats the query; the wait ends without a change.
    world.simulation.run_for(std::array<Duration, 3>{50ms, 1s, 6min}[random() % 3]);
    REQUIRE(codec::to_json(health_rows(latest)) == codec::to_json(health_rows(*world.ask(query))));
    REQUIRE(model::find_edits(health_rows(before), health_rows(latest), 1));
  }
}

TEST_CASE_METHOD(VersionedCalls, "a version that has expired leads to the whole list", "[rpc][versions]") {
  const model::Answer first = *ask(server::health("web"));
  report(1, "critical", std::string(4000, 'x'));
  const model::Answer second = *ask(server::health("web"));
  CHECK(model::find_edits(health_rows(first), health_rows(second), 1));
  world.simulation.run_for(2 * RecentVersions::kLifetime);
  const model::Answer third = *ask(server::health("web"));
  CHECK_FALSE(model::find_edits(health_rows(second), health_rows(third), 99));
  CHECK(second.reply_bytes == Approx(third.reply_bytes).margin(8));
  CHECK(codec::to_json(health_rows(third)) == codec::to_json(health_rows(second)));
}

TEST_CASE_METHOD(VersionedCalls, "a server sends the whole list for a version that it lacks",
                 "[rpc][versions]") {
  RecentVersions recent(other, 1 << 20);
  model::Answer answer = *world.ask(server::health("web"));
  const ListResponse response = EditSender(other, recent, {.base = "12345"}).shorten(answer).value();
  CHECK(response.base.empty());
  CHECK(health_rows(answer).size() == 100);
  CHECK(recent.find(response.version)->rows.size() == 100);
}

TEST_CASE_METHOD(VersionedCalls, "a caller refuses edits that do not fit, and starts over",
                 "[rpc][versions]") {
  RecentVersions recent(other, 1 << 20);
  model::Answer answer = *world.ask(server::health("web"));
  EditReceiver receiver(recent, "key", server::health("web"));
  REQUIRE(receiver.complete({.version = "a", .rows = 100}, answer).ok());
  REQUIRE(receiver.request().base == "a");
  answer.shared = std::make_shared<const model::SharedAnswer>(model::CheckServiceNodes());
  const ListResponse response =
      GENERATE(ListResponse{"b", 99, "other", {0, 1, 0}}, ListResponse{"b", 99, "a", {0, 1}},
               ListResponse{"b", 99, "a", {100, 1, 0}}, ListResponse{"b", 100, "a", {0, 1, 1}},
               ListResponse{"b", 100, "a", {0, 1, 0}});
  CHECK(receiver.complete(response, answer).code() == Code::kUnavailable);
  CHECK(receiver.request().base.empty());
  CHECK(recent.find("key") == nullptr);
}

TEST_CASE_METHOD(VersionedCalls, "recent versions are limited in bytes and in time", "[rpc][versions]") {
  RecentVersions recent(other, 2'500'000);
  const auto version = std::make_shared<const ListVersion>(
      ListVersion{"v", health_rows(*world.ask(server::health("web"))), 1'000'000});
  for (const char* key : {"a", "b", "a", "c"}) recent.put(key, version);
  CHECK(recent.find("a"));
  CHECK_FALSE(recent.find("b"));
  CHECK(recent.find("c"));
  world.simulation.run_for(2 * RecentVersions::kLifetime);
  CHECK(version.use_count() == 1);
}

}  // namespace
}  // namespace discovery::rpc
