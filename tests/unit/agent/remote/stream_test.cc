// Watches that share the stream of a discoveryd.

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/agent/remote/stream_lines.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/env/random.h"
#include "tests/unit/agent/remote/world.h"

namespace discovery::remote {
namespace {

using testing::an_instance;
using testing::health_of;
using testing::RemoteWorld;
using testing::Seen;
using namespace std::chrono_literals;

/// Writes at the agent itself, so that it also works while the network is down.
void write_at_agent(RemoteWorld& it, model::Command command) {
  const auto outcome = it.wait_for(it.agent->parts().backend->apply(std::move(command), {}));
  REQUIRE(outcome.ok());
}

std::string listing(const model::Answer& answer) {
  if (const auto* rows = std::get_if<model::CheckServiceNodes>(&answer.value())) return codec::to_json(*rows);
  std::string text;
  for (const model::KvEntryRef& entry : std::get<model::KvEntries>(answer.value()))
    text.append(entry->key())
        .append("=")
        .append(entry->value())
        .append(std::to_string(entry->modify_index()));
  return text;
}

TEST_CASE("a thousand watches share one connection, and each change arrives at once") {
  RemoteWorld it;
  std::vector<Seen> seen(1000);
  std::vector<std::unique_ptr<model::WatchHandle>> watches;
  watches.reserve(seen.size());
  for (Seen& each : seen)
    watches.push_back(it.backend->watch(model::GetKey{"k" + std::to_string(watches.size())}, {}, each));
  it.simulation.run_for(1s);
  CHECK(it.backend->facts().streamed == 1000);
  CHECK(it.backend->facts().waiting == 1);
  for (const std::size_t key : {999U, 0U, 500U}) {
    write_at_agent(it, model::KvOperation{model::Verb::kSet, "k" + std::to_string(key), "v", 0, 0});
    CHECK(it.run_until([&] { return seen[key].rows() == 1; }, 20ms));
  }
}

TEST_CASE("after the first result, and after a lost connection, only changes travel") {
  const auto bytes_of_change = [](int instances, bool reconnects) {
    RemoteWorld it;
    for (int i = 0; i < instances; ++i) write_at_agent(it, an_instance("n" + std::to_string(i), "web"));
    Seen seen;
    const auto watch = it.backend->watch(health_of("web"), {}, seen);
    REQUIRE(it.run_until([&] { return !seen.answers.empty(); }, 1s));
    const std::uint64_t before = it.backend->facts().stream_bytes;
    if (reconnects) it.simulation.reset_streams(it.machine, it.client);
    write_at_agent(it, an_instance("n5", "web", "critical"));
    REQUIRE(it.run_until([&] { return seen.answers.size() == 2; }, 1s));
    CHECK(listing(seen.answers.back()) == listing(*it.query(health_of("web"))));
    CHECK(seen.meta().epoch == 1);
    return it.backend->facts().stream_bytes - before;
  };
  const bool reconnects = GENERATE(false, true);
  CHECK(bytes_of_change(1200, reconnects) < bytes_of_change(10, reconnects) + 32);
}

TEST_CASE("a further equal watch resumes the open one, so the result does not travel again") {
  RemoteWorld it;
  for (int i = 0; i < 100; ++i) write_at_agent(it, an_instance("n" + std::to_string(i), "web"));
  Seen first, second;
  const auto open = it.backend->watch(health_of("web"), {}, first);
  REQUIRE(it.run_until([&] { return !first.answers.empty(); }, 1s));
  const std::uint64_t before = it.backend->facts().stream_bytes;
  const auto added = it.backend->watch(health_of("web"), {}, second);
  REQUIRE(it.run_until([&] { return !second.answers.empty(); }, 100ms));
  CHECK(second.rows() == 100);
  CHECK(it.backend->facts().stream_bytes - before < 200);
  CHECK(it.backend->facts().streamed == 1);
}

TEST_CASE("through random writes and faults, edits always lead to what a read returns") {
  const auto seed = GENERATE(range(1U, 7U));
  RemoteWorld it(seed);
  env::SeededRandom random(seed);
  model::ListServiceHealth passing = health_of("web");
  passing.passing_only = true;
  const std::vector<model::Query> queries = {health_of("web"), passing, model::ListKeysWithValues{"p/"}};
  std::vector<Seen> seen(queries.size());
  std::vector<std::unique_ptr<model::WatchHandle>> watches;
  watches.reserve(queries.size());
  for (const model::Query& query : queries)
    watches.push_back(it.backend->watch(query, {}, seen[watches.size()]));
  for (int round = 0; round < 25; ++round) {
    for (std::uint64_t writes = random.below(std::uint64_t{40}); writes > 0; --writes) {
      const std::string name = "n" + std::to_string(random.below(std::uint64_t{120}));
      switch (random.below(std::uint64_t{7})) {
        case 0:
          write_at_agent(it, model::DeregisterCommand{{}, name, {}, {}, {}});
          break;
        case 1:
          write_at_agent(it, model::KvOperation{model::Verb::kDelete, "p/" + name, "", 0, 0});
          break;
        case 2:
        case 3:
          write_at_agent(it,
                         model::KvOperation{model::Verb::kSet, "p/" + name, std::to_string(writes), 0, 0});
          break;
        default:
          write_at_agent(it, an_instance(name, "web", writes % 3 == 0 ? "critical" : "passing"));
      }
      if (random.below(std::uint64_t{60}) == 0) it.simulation.reset_streams(it.machine, it.client);
      it.simulation.run_for(random.below(Duration(3ms)));
    }
    it.simulation.run_for(round % 8 == 0 ? 40s : 2s);
    for (std::size_t i = 0; i < queries.size(); ++i) {
      REQUIRE(listing(seen[i].answers.back()) == listing(*it.query(queries[i])));
      REQUIRE(seen[i].is_ordered());
    }
  }
}

TEST_CASE("a result over the size limit fails only its own watch") {
  RemoteWorld it;
  Options options = it.options();
  options.limits.max_answer_bytes = 4096;
  it.backend = testing::connect(it.client, options);
  write_at_agent(it, model::KvOperation{model::Verb::kSet, "large", std::string(100'000, 'x'), 0, 0});
  Seen large;
  Seen small;
  const auto first = it.backend->watch(model::GetKey{"large"}, {}, large);
  const auto second = it.backend->watch(model::GetKey{"small"}, {}, small);
  it.simulation.run_for(1min);
  REQUIRE(large.errors.size() == 1);
  CHECK(large.errors[0].code() == Code::kResourceExhausted);
  CHECK(small.errors.empty());
  CHECK(small.answers.size() == 1);
  CHECK(it.backend->facts().stream_bytes < 200'000);
  it.put("large", "no longer");
  CHECK(it.run_until([&] { return large.answers.size() == 1; }, 11s));
}

TEST_CASE("the saved result follows the edits") {
  RemoteWorld it;
  Options options = it.options();
  options.cache_dir = "/cache";
  it.backend = testing::connect(it.client, options);
  const model::Query query = model::ListKeysWithValues{"p/"};
  Seen seen;
  auto watch = it.backend->watch(query, {}, seen);
  for (const char* key : {"p/a", "p/],[\"\\", "p/c", "p/a"}) {
    it.put(key, key);
    it.simulation.run_for(2s);
  }
  watch.reset();
  it.stop_agent();
  it.backend = testing::connect(it.client, options);
  Seen restarted;
  watch = it.backend->watch(query, {}, restarted);
  REQUIRE(it.run_until([&] { return !restarted.answers.empty(); }, 5s));
  CHECK(restarted.rows() == 3);
  CHECK(listing(restarted.answers.back()) == listing(seen.answers.back()));
}

TEST_CASE("a blocking query on the stream ends when a restore lowers the index") {
  RemoteWorld it;
  it.put("k", "good");
  const std::string archive = it.wait_for(it.agent->control().save_state({}, false))->archive;
  it.put("k", "bad");
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"other"}, {}, seen);
  it.simulation.run_for(1s);
  model::Read read;
  read.min_index = it.query(model::GetKey{"k"})->meta.index;
  const auto restore = [&] { REQUIRE(it.wait_for(it.agent->control().restore_state({archive}, {})).ok()); };
  const bool waits_first = GENERATE(true, false);
  if (!waits_first) restore();
  const auto shown = std::make_shared<std::string>();
  it.backend->query(model::GetKey{"k"}, read).then([shown](const Result<model::Answer>& answer) {
    if (answer.ok()) *shown = std::get<model::KvEntries>(answer->value()).at(0)->value();
  });
  it.simulation.run_for(1s);
  if (waits_first) restore();
  it.simulation.run_for(2s);
  CHECK(*shown == "good");
}

TEST_CASE("blocking queries wait on an open stream, and end by a change, their wait, a timeout or a stop") {
  RemoteWorld it;
  it.put("k", "v");
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"other"}, {}, seen);
  it.simulation.run_for(1s);
  const Index index = it.query(model::GetKey{"k"})->meta.index;
  std::stop_source stop;
  const auto after = [index](Duration wait, Call call) {
    model::Read read;
    read.min_index = index;
    read.wait = wait;
    read.call = std::move(call);
    return read;
  };
  const std::vector<model::Read> reads = {after(5s, {}), after({}, {.timeout = 3s}),
                                          after({}, {.stop = stop.get_token()}), after({}, {})};
  std::vector<std::optional<Result<model::Answer>>> results(reads.size());
  for (std::size_t i = 0; i < reads.size(); ++i) {
    it.backend->query(model::GetKey{"k"}, reads[i]).then([&results, i](Result<model::Answer> result) {
      results[i] = std::move(result);
    });
  }
  it.simulation.run_for(1s);
  CHECK(it.backend->facts().waiting == 1);
  CHECK(it.backend->facts().streamed == 5);
  stop.request_stop();
  it.simulation.run_for(5s);
  REQUIRE((results[0] && results[1] && results[2]));
  CHECK((**results[0]).meta.index == index);
  CHECK(results[1].value().status().code() == Code::kDeadlineExceeded);
  CHECK(results[2].value().status().code() == Code::kCancelled);
  CHECK_FALSE(results[3]);
  it.put("k", "w");
  it.simulation.run_for(10ms);
  REQUIRE(results[3]);
  CHECK((**results[3]).meta.index > index);
  CHECK(it.backend->facts().streamed == 1);
}

TEST_CASE("edits that do not fit their list are refused") {
  const model::Value before = model::Names{"a", "b", "c"};
  const auto applied = [&](const std::vector<model::ListEdit>& edits, model::Names inserted) {
    return apply_edits(before, edits, std::move(inserted));
  };
  CHECK(std::get<model::Names>(*applied({{0, 1, 0}, {3, 0, 1}}, {"d"})) == model::Names{"b", "c", "d"});
  CHECK_FALSE(applied({{4, 0, 0}}, {}).ok());
  CHECK_FALSE(applied({{1, SIZE_MAX, 0}}, {}).ok());
  CHECK_FALSE(applied({{2, 1, 0}, {0, 1, 0}}, {}).ok());
  CHECK_FALSE(applied({{0, 0, 2}}, {"d"}).ok());
  CHECK_FALSE(applied({}, {"d"}).ok());
  CHECK_FALSE(apply_edits(before, {}, model::Nodes()).ok());
}

}  // namespace
}  // namespace discovery::remote
