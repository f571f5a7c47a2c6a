#pragma once

/// \file
/// Raft nodes with their disks and connections, in a simulation.

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/node.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::raft {

using Ending = std::shared_ptr<std::optional<Status>>;

/// Tells what became of an entry.
class Told final : public Proposal {
 public:
  explicit Told(Ending ending) : ending_(std::move(ending)) {}
  void fail(Status why) override { *ending_ = std::move(why); }

 private:
  Ending ending_;
};

/// What is kept of a word.
inline std::string shown(std::string_view word) { return std::string(word.substr(0, 20)) + " "; }

/// Keeps the words that were proposed, in their order.
class Words final : public Consumer {
 public:
  Status apply(std::span<const Accepted>& commands) override {
    for (; !commands.empty(); commands = commands.subspan(1)) {
      const auto& [entry, own] = commands.front();
      if (entry->data == "unreadable") return {Code::kDataLoss, "an entry of a later version"};
      if (entry->data == "large" && refusals-- > 0) return {Code::kResourceExhausted, "no memory"};
      text += shown(entry->data);
      if (own != nullptr) own->fail({});
    }
    return {};
  }
  WriteState snapshot() override {
    return [copy = text](const StateSink& sink) { return sink(copy); };
  }
  Status restore(Index /*last*/, const base::Blob& state) override {
    text = *state.read_all();
    ++restored;
    return {};
  }
  void lead(bool now) override { leads = now; }
  bool stages_snapshots(const std::string& id) const override { return id != old_server; }

  std::string text, old_server;
  int restored = 0, refusals = 3;
  bool leads = false;
};

struct Place {
  env::SimEnv* machine = nullptr;
  std::unique_ptr<Words> words{};
  std::unique_ptr<TcpTransport> transport{};
  std::unique_ptr<Node> node{};
  Status fatal{};
  std::shared_ptr<SnapshotStore> snapshots{};  ///< null: files
  std::string directory = "/data/raft";
  std::vector<Server> founders{};  ///< empty: those of the world
  std::vector<Server> recover{};   ///< for the next start
};

class World {
 public:
  explicit World(std::size_t servers, std::uint64_t seed = 1, std::uint64_t snapshot_bytes = 1 << 20)
      : simulation(seed), snapshot_bytes_(snapshot_bytes) {
    for (std::size_t i = 0; i < servers; ++i) members_.push_back({Server::kVoter, id(i), address(i)});
    for (std::size_t i = 0; i < servers; ++i) add();
  }

  static std::string id(std::size_t i) { return "server-" + std::to_string(i); }
  static std::string address(std::size_t i) { return "10.0.0." + std::to_string(i + 1) + ":8300"; }

  /// Another machine; whoever is not among the first servers waits to be called.
  std::size_t add() {
    const std::size_t at = places.size();
    places.emplace_back().machine = &simulation.add_env(id(at));
    REQUIRE(start(at).ok());
    return at;
  }
  Status start(std::size_t at) {
    Place& place = places[at];
    place.words = std::make_unique<Words>();
    place.transport =
        std::make_unique<TcpTransport>(*place.machine, TcpTransport::Options{.address = address(at)});
    REQUIRE(place.transport->listen({"0.0.0.0", 8300}).ok());
    NodeOptions options;
    options.core.id = id(at);
    options.directory = place.directory;
    options.address = address(at);
    options.recover = std::exchange(place.recover, {});
    options.skips_lost_indexes = place.snapshots == nullptr;
    if (at < members_.size()) options.bootstrap = place.founders.empty() ? members_ : place.founders;
    options.snapshot_bytes = snapshot_bytes_;
    options.snapshots = place.snapshots;
    options.on_fatal = [&place](const Status& why) { place.fatal = why; };
    place.node =
        std::make_unique<Node>(*place.machine, std::move(options), *place.words, place.transport.get());
    return place.node->start();
  }
  void stop(std::size_t at) {
    places[at].node.reset();
    places[at].transport.reset();
  }
  void crash(std::size_t at) {
    simulation.crash(*places[at].machine);
    stop(at);
    simulation.restart(*places[at].machine);
  }

  std::optional<std::size_t> leader() const {
    for (std::size_t i = 0; i < places.size(); ++i)
      if (places[i].node && places[i].words->leads) return i;
    return std::nullopt;
  }
  std::size_t await_leader() {
    REQUIRE(simulation.run_until([&] { return leader().has_value(); }, std::chrono::seconds(10)));
    return *leader();
  }
  Ending propose(std::size_t at, const std::string& word) {
    auto ending = std::make_shared<std::optional<Status>>();
    places[at].node->propose(word, {}, std::make_unique<Told>(ending));
    return ending;
  }
  /// Puts a word into the log, wherever the leader is.
  void write(const std::string& word) {
    const Ending ending = propose(await_leader(), word);
    REQUIRE(simulation.run_until([&] { return ending->has_value(); }, std::chrono::seconds(30)));
    INFO(shown(word) << (*ending)->to_string());
    REQUIRE(**ending == Status());
  }
  Ending replace(std::size_t at, const std::string& text, Index from) {
    auto ending = std::make_shared<std::optional<Status>>();
    places[at].node->replace([text] { return base::Blob::owning(std::make_shared<const std::string>(text)); },
                             from, [ending](Status status) { *ending = std::move(status); });
    return ending;
  }
  std::vector<std::string> snapshot_files(std::size_t at) const {
    return *places[at].machine->files().list("/data/raft/snapshots");
  }
  bool has_logged(std::size_t at, const std::string& text) const {
    return std::ranges::any_of(places[at].machine->log_lines(), [&](const auto& line) {
      return line.message.find(text) != std::string::npos;
    });
  }
  Status barrier(std::size_t at) {
    std::optional<Status> passed;
    places[at].node->barrier({}, [&](Status status) { passed = std::move(status); });
    REQUIRE(simulation.run_until([&] { return passed.has_value(); }, std::chrono::seconds(60)));
    return *passed;
  }
  bool agreed(const std::string& text) {
    return simulation.run_until(
        [&] {
          return std::all_of(places.begin(), places.end(),
                             [&](const Place& place) { return !place.node || place.words->text == text; });
        },
        std::chrono::seconds(20));
  }

  env::Simulation simulation;
  std::deque<Place> places;

 private:
  const std::uint64_t snapshot_bytes_;
  std::vector<Server> members_;
};

}  // namespace discovery::raft
