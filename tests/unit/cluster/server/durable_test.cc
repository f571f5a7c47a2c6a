// A server that keeps its data, on a simulated disk that does what disks do.

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/server/log/raft_log.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/model/config/config_entry.h"

namespace discovery::server {
namespace {

using namespace std::chrono_literals;
using model::KvOperation;
using model::Verb;

/// A machine with a server that can be stopped, crashed and started again.
class DurableWorld {
 public:
  explicit DurableWorld(std::uint64_t seed, std::uint64_t snapshot_bytes = std::uint64_t{16} << 20)
      : simulation(seed), machine(simulation.add_env("one")), snapshot_bytes_(snapshot_bytes) {}

  Status start() {
    raft::NodeOptions log;
    log.directory = "/data/raft";
    log.core.id = "one";
    log.bootstrap = {{raft::Server::kVoter, "one", "10.0.0.1:8300"}};
    log.last_index = 12;
    log.snapshot_bytes = snapshot_bytes_;
    log.on_fatal = [this](const Status& why) { broken = why; };
    ServerOptions options;
    options.node.name = "one";
    options.node.address = "10.0.0.1";
    broken = {};
    auto made = std::make_unique<RaftLog>(machine, std::move(log), nullptr);
    server = std::make_unique<Server>(machine, std::move(options), std::move(made));
    Status status = server->start();
    if (!status.ok()) server.reset();
    return status;
  }
  /// The power goes, and comes back.
  void crash() {
    simulation.crash(machine);
    server.reset();
    simulation.restart(machine);
  }
  void restart() {
    server.reset();
    REQUIRE(start().ok());
  }

  using Outcome = std::shared_ptr<std::optional<Result<model::Outcome>>>;
  Outcome propose(model::Command command, Duration timeout = {}) {
    auto outcome = std::make_shared<std::optional<Result<model::Outcome>>>();
    server->apply(std::move(command), {.timeout = timeout}).then([outcome](Result<model::Outcome> result) {
      *outcome = std::move(result);
    });
    return outcome;
  }
  Result<model::Outcome> apply(model::Command command) {
    const Outcome outcome = propose(std::move(command));
    REQUIRE(simulation.run_until([&] { return outcome->has_value(); }, 60s));
    return **outcome;
  }
  Result<model::Outcome> put(std::string key, std::string value) {
    return apply(KvOperation{.key = std::move(key), .value = std::move(value)});
  }
  /// Empty if there is no such key.
  std::string get(const std::string& key) {
    std::string value;
    model::Read read;
    read.consistency = Consistency::kStale;
    server->query(model::GetKey{key}, read).then([&](const Result<model::Answer>& answer) {
      REQUIRE(answer.ok());
      const auto& entries = std::get<model::KvEntries>(answer->value());
      if (!entries.empty()) value = entries[0]->value();
    });
    return value;
  }
  std::string archive() {
    std::optional<Result<model::SavedState>> saved;
    server->save_state({}).then([&](Result<model::SavedState> result) { saved = std::move(result); });
    REQUIRE(simulation.run_until([&] { return saved.has_value(); }, 60s));
    REQUIRE(saved->ok());
    return (**saved).archive;
  }
  /// All of the state.
  std::string image() { return raft::read_archive(archive())->state; }
  Result<state::LeftOut> restore(std::string archive) {
    std::optional<Result<state::LeftOut>> restored;
    server->restore_state({std::move(archive)}, {}).then([&](Result<state::LeftOut> result) {
      restored = std::move(result);
    });
    REQUIRE(simulation.run_until([&] { return restored.has_value(); }, 60s));
    return *restored;
  }
  std::vector<std::string> files(const std::string& directory) {
    return *machine.files().list("/data/raft/" + directory);
  }

  env::Simulation simulation;
  env::SimEnv& machine;
  std::unique_ptr<Server> server;
  Status broken;

 private:
  const std::uint64_t snapshot_bytes_;
};

/// Where two states differ, and what is there; empty if they do not.
std::string difference(const std::string& a, const std::string& b) {
  const auto [in_a, in_b] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  if (in_a == a.end() && in_b == b.end()) return {};
  const auto at = static_cast<std::size_t>(in_a - a.begin());
  const std::size_t from = at < 60 ? 0 : at - 60;
  return "at byte " + std::to_string(at) + ": " + a.substr(from, 90) + "\n" + b.substr(from, 90);
}

TEST_CASE("a server that was stopped goes on where it was", "[server][durable]") {
  DurableWorld world(1);
  REQUIRE(world.start().ok());
  const auto first = world.put("a", "1");
  REQUIRE(first.ok());
  CHECK(first->index > 12);
  world.simulation.run_for(1s);
  const std::string before = world.image();
  const Index last = world.server->log().last_index();
  const std::uint64_t term = world.server->log().term();
  world.restart();
  CHECK(world.server->log().last_index() == last + 1);  // a term begins with an entry
  CHECK(world.server->log().term() == term + 1);
  CHECK(difference(world.image(), before) == "");
  CHECK(world.get("a") == "1");
  CHECK(world.put("a", "2")->index > last);
}

TEST_CASE("what was confirmed outlives crashes, and nothing is half done", "[server][durable][long]") {
  std::size_t confirmed_writes = 0;
  std::size_t refused = 0;
  std::size_t breakdowns = 0;
  std::size_t same_images = 0;
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    const auto chance = [&](unsigned percent) { return random() % 100 < percent; };
    DurableWorld world(seed, chance(50) ? 3000 : 1U << 20);
    REQUIRE(world.start().ok());
    // Each number is written to two keys at once.
    constexpr int kPairs = 3;
    std::map<int, int> confirmed;
    std::map<int, int> proposed;
    Index highest = 0;
    for (int life = 0; life < 6; ++life) {
      env::FileFaults faults;
      if (chance(30)) faults.longest_stall = 3s;
      if (chance(15)) faults.fail_sync = 0.05;
      if (chance(20)) faults.capacity = 2000 + random() % 20'000;
      world.machine.sim_files().set_faults(faults);
      if (chance(50)) world.machine.sim_files().lose_power_after(random() % 150);
      struct Waiting {
        int pair;
        int number;
        DurableWorld::Outcome outcome;
      };
      std::vector<Waiting> waiting;
      for (int round = 0; round < 40; ++round) {
        const int pair = static_cast<int>(random() % kPairs);
        const int number = ++proposed[pair];
        model::TxnCommand both;
        for (const char* half : {"left/", "right/"})
          both.operations.emplace_back(
              KvOperation{.key = half + std::to_string(pair), .value = std::to_string(number)});
        waiting.push_back({pair, number, world.propose(std::move(both))});
        if (chance(40)) world.simulation.run_for(std::chrono::microseconds(random() % 3000));
      }
      world.simulation.run_for(chance(50) ? 10s : 1ms);
      bool all_done = true;
      for (const Waiting& one : waiting) {
        if (!one.outcome->has_value()) all_done = false;
        if (!one.outcome->has_value() || !(*one.outcome)->ok()) {
          refused += one.outcome->has_value() ? 1 : 0;
          continue;
        }
        ++confirmed_writes;
        confirmed[one.pair] = std::max(confirmed[one.pair], one.number);
        highest = std::max(highest, (**one.outcome)->index);
      }
      breakdowns += world.broken.ok() ? 0 : 1;
      const bool quiet = all_done && world.broken.ok() && world.machine.sim_files().has_power();
      const std::string before = quiet ? world.image() : "";
      world.machine.sim_files().set_faults({});
      world.crash();
      const Status started = world.start();
      INFO(started.to_string());
      REQUIRE(started.ok());
      REQUIRE(world.server->log().last_index() >= highest);
      if (quiet) {
        REQUIRE(difference(world.image(), before) == "");
        ++same_images;
      }
      for (int pair = 0; pair < kPairs; ++pair) {
        const std::string left = world.get("left/" + std::to_string(pair));
        REQUIRE(left == world.get("right/" + std::to_string(pair)));
        const int number = left.empty() ? 0 : std::stoi(left);
        REQUIRE(number >= confirmed[pair]);
        REQUIRE(number <= proposed[pair]);
      }
    }
  }
  // All of it has come about.
  CHECK(confirmed_writes > 5000);
  CHECK(refused > 100);
  CHECK(breakdowns > 10);
  CHECK(same_images > 100);
}

TEST_CASE("snapshots take the place of the log, and one that rots is made good by it", "[server][durable]") {
  DurableWorld world(5, 20'000);
  REQUIRE(world.start().ok());
  for (int n = 0; n < 400; ++n)
    REQUIRE(
        world.put("key/" + std::to_string(n % 50), std::string(500, static_cast<char>('a' + n % 26))).ok());
  world.simulation.run_for(1s);
  const std::vector<std::string> snapshots = world.files("snapshots");
  REQUIRE(snapshots.size() == 2);
  std::string image = world.image();
  world.restart();
  CHECK(difference(world.image(), image) == "");
  world.simulation.run_for(1s);  // it registers itself once more
  image = world.image();
  world.server.reset();
  std::size_t further = 0;  // the same bit twice would heal it
  const auto rot = [&](const std::string& name) {
    const std::string path = "/data/raft/snapshots/" + name;
    world.machine.sim_files().rot(path, world.machine.files().read(path, 1U << 30)->size() / 2 + further++);
  };
  rot(snapshots.back());
  REQUIRE(world.start().ok());
  CHECK(difference(world.image(), image) == "");
  world.server.reset();
  for (const std::string& name : world.files("snapshots")) rot(name);
  REQUIRE(world.start().ok());  // the log is still whole
  CHECK(world.get("key/49") == std::string(500, 'j'));
  world.server.reset();
  for (const std::string& name : world.files("snapshots")) rot(name);
  for (const std::string& name : world.files("log"))
    REQUIRE(world.machine.files().remove("/data/raft/log/" + name).ok());
  const Status lost = world.start();
  CHECK(lost.code() == Code::kDataLoss);
  CHECK(lost.message().find("restore a backup") != std::string::npos);
}

TEST_CASE("the log of a burst goes though nothing is written behind it", "[server][durable]") {
  DurableWorld world(5, 20'000);
  REQUIRE(world.start().ok());
  std::string noise(400'000, '\0');  // so that a snapshot in haste stores some of it as it is
  for (char& byte : noise) byte = static_cast<char>(world.machine.random().next());
  REQUIRE(world.put("first", noise).ok());
  world.simulation.run_for(1s);
  for (int n = 0; n < 100; ++n)
    world.propose(KvOperation{.key = std::to_string(n % 25), .value = noise + std::to_string(n)});
  world.simulation.run_for(10s);
  std::size_t bytes = 0;
  for (const std::string& name : world.files("log"))
    bytes += world.machine.files().read("/data/raft/log/" + name, 1U << 30)->size();
  CHECK(bytes < 25 * noise.size());
  CHECK(world.files("snapshots").size() == 2);
  const std::string image = world.image();
  world.restart();
  CHECK(difference(world.image(), image) == "");
}

TEST_CASE("snapshots keep their distance, and one that was put off is made up for", "[server][durable]") {
  DurableWorld world(5, 1000);
  REQUIRE(world.start().ok());
  world.simulation.run_for(1s);
  std::set<std::string> seen;
  const Duration begin = world.simulation.now();
  Index last = 0;
  while (world.simulation.now() - begin < 1s) {
    last = world.put("k", std::string(20'000, 'v'))->index;
    world.simulation.run_for(10ms);
    for (const std::string& name : world.files("snapshots"))
      if (name.ends_with(".tgz")) seen.insert(name);
  }
  CHECK(seen.size() >= 3);
  CHECK(seen.size() <= 6);
  world.simulation.run_for(1s);
  CHECK(std::stoull(world.files("snapshots").back()) >= last);
}

TEST_CASE("small changes make a snapshot of a large state long before their bytes would",
          "[server][durable]") {
  DurableWorld world(5, 1000);
  REQUIRE(world.start().ok());
  const Index large = world.put("large", std::string(400'000, 'v'))->index;
  const auto latest_after = [&](int changes) {
    for (int n = 0; n < changes; ++n) REQUIRE(world.put("k", "v").ok());
    world.simulation.run_for(1s);
    return std::stoull(world.files("snapshots").back());
  };
  const Index first = latest_after(50);  // behind the one that lets the large entry go
  REQUIRE(first >= large);
  CHECK(latest_after(200) == first);
  CHECK(latest_after(300) > first + 200);
}

TEST_CASE("a log that is nearly as large as the state does not stay", "[server][durable]") {
  DurableWorld world(5, 1000);
  REQUIRE(world.start().ok());
  const auto put = [&](const char* key, std::size_t size) {
    const Index index = world.put(key, std::string(size, 'v'))->index;
    world.simulation.run_for(1s);
    return index;
  };
  put("large", 400'000);
  put("k", 10'000);  // behind it the large entry is not needed any more
  for (int n = 0; n < 30; ++n) {
    const Index last = put("k", 42'000);
    CHECK(last - std::stoull(world.files("snapshots").front()) < 10);
  }
}

TEST_CASE("the reserve of space is made up if a crash has cut it short", "[server][durable]") {
  DurableWorld world(5);
  REQUIRE(world.start().ok());
  const auto reserve = [&] {
    return *world.machine.files().open("/data/raft/reserve", env::Files::Access::kWrite);
  };
  const std::uint64_t size = reserve()->size();
  REQUIRE(size > 100);
  REQUIRE(reserve()->truncate(100).ok());
  world.restart();
  CHECK(reserve()->size() == size);
}

TEST_CASE("a snapshot has a node once, and its services come back with what they have in common",
          "[server][durable]") {
  DurableWorld world(5);
  REQUIRE(world.start().ok());
  for (const char* id : {"web-1", "web-2", "web-3"}) {
    model::RegisterCommand entity;
    entity.node = "n";
    entity.address = "10.9.9.9";
    entity.service.emplace().id = id;
    entity.service->name = "web";
    entity.service->tags = {"all", id};
    REQUIRE(world.apply(std::move(entity)).ok());
  }
  std::string image = world.image();
  REQUIRE(image.find("10.9.9.9") != std::string::npos);
  CHECK(image.find("10.9.9.9") == image.rfind("10.9.9.9"));
  std::size_t instances = 3;
  SECTION("as it was written") {}
  SECTION("of two with the same id, which no server writes, the first") {
    image.replace(image.find("web-3"), 5, "web-1");  // its id; its tag stays
    instances = 2;
  }
  StateMachine machine(nullptr);
  REQUIRE(machine.restore(1000, image).ok());
  const state::Snapshot state = machine.store().snapshot();
  const state::ServiceSummary& summary = *state.table<state::ServiceNameTable>().find("web")->value();
  CHECK(summary.instances == instances);
  CHECK(state.table<state::InstanceTable>().count("web") == instances);
  REQUIRE(summary.tags.size() == 1 + instances);
  CHECK(summary.tags[0].second == instances);
  CHECK(summary.tags[1].first == "web-1");
  CHECK(summary.tags[1].second == 1);
}

TEST_CASE("a restore that is visible survives a full disk and a crash", "[server][durable]") {
  DurableWorld world(3);
  REQUIRE(world.start().ok());
  REQUIRE(world.put("a", "old").ok());
  const std::string archive = world.archive();
  REQUIRE(world.put("a", "new").ok());
  std::optional<Code> outcome;
  world.server->restore_state({archive}, {}).then([&](const auto& result) {
    outcome = result.status().code();
  });
  REQUIRE(world.simulation.run_until([&] { return world.get("a") == "old"; }, 60s));
  world.machine.sim_files().set_faults({.capacity = 0});
  world.simulation.run_for(60s);
  CHECK(outcome == Code::kOk);
  world.crash();
  world.machine.sim_files().set_faults({});
  REQUIRE(world.start().ok());
  CHECK(world.get("a") == "old");
}

TEST_CASE("a full disk refuses changes with a clear word until it has space", "[server][durable]") {
  DurableWorld world(3);
  REQUIRE(world.start().ok());
  REQUIRE(world.put("a", "1").ok());
  env::FileFaults full;
  full.capacity = 0;
  world.machine.sim_files().set_faults(full);
  const std::string long_value(100'000, 'v');
  Result<model::Outcome> refused = world.put("a", "2");
  for (int n = 0; n < 20 && refused.ok(); ++n) refused = world.put("b", long_value);  // what was taken ahead
  CHECK(refused.status().code() == Code::kUnavailable);
  CHECK(refused.status().message().find("nothing was changed, because there is no space") == 0);
  CHECK(world.get("a") == "2");
  world.machine.sim_files().set_faults({});
  CHECK(world.put("a", "3").ok());
  world.crash();
  REQUIRE(world.start().ok());
  CHECK(world.get("a") == "3");
}

TEST_CASE("a disk that hangs keeps nobody waiting for ever", "[server][durable]") {
  DurableWorld world(4);
  REQUIRE(world.start().ok());
  REQUIRE(world.put("a", "1").ok());
  env::FileFaults slow;
  slow.longest_stall = 1h;
  world.machine.sim_files().set_faults(slow);
  const auto outcome = world.propose(KvOperation{.key = "a", .value = "2"}, 5s);
  const auto behind = world.propose(KvOperation{.key = "a", .value = "3"}, 5s);
  world.simulation.run_for(7s);
  REQUIRE(outcome->has_value());
  CHECK((*outcome)->status().code() == Code::kUnknownOutcome);
  REQUIRE(behind->has_value());
  CHECK((*behind)->status().code() == Code::kUnknownOutcome);
  CHECK(world.get("a") == "1");
  world.machine.sim_files().set_faults({});
  world.simulation.run_for(1h);
  CHECK(world.get("a") == "3");
  CHECK(world.put("a", "4").ok());
}

TEST_CASE("who gives up waiting for a slow disk leaves the others in their order", "[server][durable]") {
  DurableWorld world(4);
  REQUIRE(world.start().ok());
  env::FileFaults slow;
  slow.longest_stall = 1h;
  world.machine.sim_files().set_faults(slow);
  std::vector<DurableWorld::Outcome> writes;
  std::size_t read = 0;
  model::Read consistent;
  consistent.consistency = Consistency::kConsistent;
  for (int n = 0; n < 20; ++n) {  // reads wait for 30 s, writes as long as it takes
    writes.push_back(world.propose(KvOperation{.key = std::to_string(n), .value = std::to_string(n)}, 100h));
    world.server->query(model::GetKey{"0"}, consistent).then([&](const auto&) { ++read; });
    if (n % 5 == 0) world.simulation.run_for(10min);
  }
  world.simulation.run_for(20h);
  CHECK(read == 20);
  for (int n = 0; n < 20; ++n) {
    REQUIRE(writes[static_cast<std::size_t>(n)]->has_value());
    CHECK((*writes[static_cast<std::size_t>(n)])->ok());
    CHECK(world.get(std::to_string(n)) == std::to_string(n));
  }
}

TEST_CASE("an archive replaces the state, for good and in one step", "[server][durable]") {
  DurableWorld world(6);
  REQUIRE(world.start().ok());
  REQUIRE(world.put("a", "old").ok());
  const std::string archive = world.archive();
  REQUIRE(world.put("a", "new").ok());
  REQUIRE(world.put("b", "new").ok());
  const Index before = world.server->log().last_index();
  CHECK(world.restore("no archive").status().message() ==
        "failed to decompress snapshot: gzip: invalid header");
  const auto left_out = world.restore(archive);
  REQUIRE(left_out.ok());
  CHECK(left_out->empty());
  CHECK(world.get("a") == "old");
  CHECK(world.get("b").empty());
  CHECK(world.server->log().last_index() > before);
  REQUIRE(world.put("c", "later").ok());
  world.crash();
  REQUIRE(world.start().ok());
  CHECK(world.get("a") == "old");
  CHECK(world.get("b").empty());
  CHECK(world.get("c") == "later");
}

/// A state as another program writes it, with as few fields as Consul's servers accept.
constexpr std::string_view kForeignState =
    "de0001a94c617374496e646578cf00000000000001f400de0005a44e6f6465a4696d7031a741646472657373aa3139322e30"
    "2e322e3939aa4461746163656e746572a3646331ab437265617465496e6465780bab4d6f64696679496e6465780c00de0006"
    "a44e6f6465a4696d7031a741646472657373aa3139322e302e322e3939aa4461746163656e746572a3646331ab4372656174"
    "65496e6465780bab4d6f64696679496e6465780ca753657276696365de0006a24944a27331a753657276696365a3737663a4"
    "506f727450ab437265617465496e6465780dab4d6f64696679496e6465780ea757656967687473de0002a750617373696e67"
    "01a75761726e696e670100de0006a44e6f6465a4696d7031a741646472657373aa3139322e302e322e3939aa446174616365"
    "6e746572a3646331ab437265617465496e6465780bab4d6f64696679496e6465780ca5436865636bde0008a44e6f6465a469"
    "6d7031a7436865636b4944a163a44e616d65a163a6537461747573a770617373696e67a9536572766963654944a27331ab53"
    "6572766963654e616d65a3737663ab437265617465496e6465780fab4d6f64696679496e6465781003de0007a24944da0024"
    "61616161616161612d303030302d303030302d303030302d303030303030303030303031a44e6f6465a4696d7031a8426568"
    "6176696f72a772656c65617365a94c6f636b44656c6179cf000000037e11d600a354544ca0ab437265617465496e64657814"
    "ab4d6f64696679496e6465781402de0007a34b6579a36b2f31a556616c7565a27631a5466c61677305a94c6f636b496e6465"
    "7801a753657373696f6eda002461616161616161612d303030302d303030302d303030302d303030303030303030303031ab"
    "437265617465496e6465781eab4d6f64696679496e6465781f02de0004a34b6579a36b2f32a556616c7565a27632ab437265"
    "617465496e64657820ab4d6f64696679496e6465782105de0002a34b6579a66b2f64656164ab4d6f64696679496e64657828"
    "16da007bb0736572766963652d64656661756c7473de0004aa4461746163656e746572a0a24f70a0a5546f6b656ea0a5456e"
    "747279de0005a44b696e64b0736572766963652d64656661756c7473a44e616d65a3737663a850726f746f636f6ca4687474"
    "70ab437265617465496e64657832ab4d6f64696679496e6465783310de0002a34b6579a36b7673a556616c75652110de0002"
    "a34b6579a56e6f646573a556616c75650e10de0002a34b6579a87365727669636573a556616c75650e10de0002a34b6579a6"
    "636865636b73a556616c75651010de0002a34b6579ab736572766963652e737663a556616c75651010de0002a34b6579a873"
    "657373696f6e73a556616c75651410de0002a34b6579aa746f6d6273746f6e6573a556616c756528";

TEST_CASE("a state that others have written is taken, with its indexes", "[server][durable]") {
  DurableWorld world(8);
  REQUIRE(world.start().ok());
  std::string state;
  for (std::size_t at = 0; at < kForeignState.size(); at += 2)
    state += static_cast<char>(std::stoi(std::string(kForeignState.substr(at, 2)), nullptr, 16));
  raft::SnapshotMeta meta;
  meta.index = 500;
  const auto archive = raft::make_archive(meta, {}, [&](const raft::StateSink& sink) { return sink(state); });
  const auto left_out = world.restore(*archive);
  INFO(left_out.status().to_string());
  REQUIRE(left_out.ok());
  CHECK(left_out->empty());
  std::string protocol;
  world.server->query(model::GetConfigEntry{"service-defaults", "svc"}, {}).then([&](const auto& answer) {
    REQUIRE(answer.ok());
    protocol = std::get<model::ConfigEntries>(answer->value()).at(0)->root().text("Protocol");
  });
  CHECK(protocol == "http");
  CHECK(world.get("k/1") == "v1");
  CHECK(world.put("k/2", "later")->index > 500);  // no index falls
  world.crash();
  REQUIRE(world.start().ok());
  CHECK(world.get("k/1") == "v1");
  CHECK(world.get("k/2") == "later");
  CHECK(world.put("k/2", "last")->index > 501);
}

TEST_CASE("sessions get their time anew after a restart, and their locks end with them",
          "[server][durable]") {
  DurableWorld world(7);
  REQUIRE(world.start().ok());
  model::SessionCommand create;
  create.session.node = "one";
  create.session.ttl = "10s";
  world.simulation.run_for(1s);
  const std::string id = world.apply(create)->id.str();
  REQUIRE(
      world.apply(KvOperation{.verb = Verb::kLock, .key = "lock", .value = "held", .session = id})->result);
  world.simulation.run_for(9s);
  world.crash();
  REQUIRE(world.start().ok());
  const auto take = [&] {
    const std::string other = world.apply(create)->id.str();
    return world.apply(KvOperation{.verb = Verb::kLock, .key = "lock", .value = "taken", .session = other})
        ->result;
  };
  world.simulation.run_for(9s);
  CHECK_FALSE(take());
  world.simulation.run_for(40s);
  CHECK(take());
}

}  // namespace
}  // namespace discovery::server
