#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <map>
#include <mutex>
#include <random>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <asio/io_context.hpp>
#include <catch2/catch.hpp>

#include <discovery/asio.h>
#include <discovery/raft_node.h>
#include <discovery/testing/simulation.h>

namespace discovery {
namespace {

using namespace std::chrono_literals;

/// Keeps what it is told, in its order, behind a comma each.
class Journal final : public StateMachine {
 public:
  Status apply(std::span<Command> commands) override {
    const std::lock_guard lock(mutex_);
    for (Command& command : commands) {
      if (command.data == "unreadable") return {Code::kDataLoss, "a command of a later version"};
      if (command.data == "throws") throw std::runtime_error("no such thing");
      text_.append(command.data).append(",");
      command.result = std::to_string(text_.size());
    }
    return {};
  }
  SnapshotWriter snapshot() override {
    const std::lock_guard lock(mutex_);
    return [copy = text_](const SnapshotSink& sink) { return sink(copy); };
  }
  Status restore(std::string_view state) override {
    const std::lock_guard lock(mutex_);
    text_ = state;
    return {};
  }
  std::string text() const {
    const std::lock_guard lock(mutex_);
    return text_;
  }

 private:
  mutable std::mutex mutex_;
  std::string text_;
};

/// Addresses of loopback that no other process of these tests has, and a folder that goes with it.
class Cluster {
 public:
  explicit Cluster(int size) {
    static std::atomic<int> count = 0;
    const auto process = static_cast<unsigned>(::getpid());
    net_ = "127." + std::to_string(process / 250 % 250 + 1) + "." + std::to_string(process % 250) + ".";
    first_ = 10 * ++count;
    folder_ = std::filesystem::temp_directory_path() /
              ("raft_node_test-" + std::to_string(process) + "-" + std::to_string(first_));
    for (int i = 0; i < size; ++i) members.push_back(member(i));
    for (int i = 0; i < size; ++i) start(i);
  }
  ~Cluster() {
    nodes.clear();
    std::filesystem::remove_all(folder_);
  }
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  RaftMember member(int i) const { return {std::string(1, static_cast<char>('a' + i)), address(i)}; }
  RaftOptions options(int i) const {
    RaftOptions options;
    options.id = member(i).id;
    options.address = address(i);
    options.data_dir = (folder_ / options.id).string();
    options.election_timeout = 150ms;
    options.snapshot_bytes = 2000;
    if (i < static_cast<int>(members.size())) options.first_members = members;
    return options;
  }
  void start(int i) {
    journals[i] = std::make_shared<Journal>();
    auto node = RaftNode::start(options(i), journals[i]);
    INFO(node.status().to_string());
    REQUIRE(node.ok());
    nodes[i] = *std::move(node);
  }
  /// The number of a node that leads.
  int leader() {
    for (const auto end = std::chrono::steady_clock::now() + 20s; std::chrono::steady_clock::now() < end;) {
      for (const auto& [number, node] : nodes) {
        auto watch = node->watch();
        REQUIRE(watch.first().get().ok());
        if (watch.latest().value->leads) return number;
        const std::string leader = watch.latest().value->leader;
        if (leader.empty() && node->read_barrier({.timeout = 1s}).get().ok()) break;  // somebody leads now
      }
    }
    FAIL("nobody leads");
    return -1;
  }
  std::string propose(const std::string& command) {
    auto result = nodes.begin()->second->propose(command).get();
    INFO(result.status().to_string());
    REQUIRE(result.ok());
    return *result;
  }

  std::vector<RaftMember> members;
  std::map<int, std::shared_ptr<Journal>> journals;
  std::map<int, std::unique_ptr<RaftNode>> nodes;

 private:
  std::string address(int i) const { return net_ + std::to_string(first_ + i) + ":7000"; }
  std::string net_;
  int first_ = 0;
  std::filesystem::path folder_;
};

TEST_CASE("a cluster in one process replicates, and goes on without its leader", "[raft_node]") {
  Cluster cluster(3);
  CHECK(cluster.propose("one") == "4");
  for (const auto& [number, node] : cluster.nodes) {
    REQUIRE(node->read_barrier().get().ok());
    CHECK(cluster.journals[number]->text() == "one,");
  }
  const int first = cluster.leader();
  const int follower = (first + 1) % 3;
  CHECK(*cluster.nodes[follower]->propose("two").get() == "8");  // passed on
  CHECK(cluster.nodes[follower]->remove_member("z").get().status().code() == Code::kNotFound);

  cluster.nodes.erase(first);
  CHECK(*cluster.nodes[follower]->propose("three").get() == "14");  // waits for the next leader, if it must
  cluster.start(first);
  REQUIRE(cluster.nodes[first]->read_barrier().get().ok());
  CHECK(cluster.journals[first]->text() == "one,two,three,");
}

TEST_CASE("members come with the state, change their vote, and go", "[raft_node]") {
  Cluster cluster(1);
  std::string text;
  for (int i = 0; i < 100; ++i) {  // several snapshots
    text += std::string(50, 'x') + ",";
    cluster.propose(std::string(50, 'x'));
  }
  cluster.start(1);
  RaftNode& leader = *cluster.nodes[0];
  REQUIRE(leader.set_member(cluster.member(1)).get().ok());
  REQUIRE(cluster.nodes[1]->read_barrier().get().ok());
  CHECK(cluster.journals[1]->text() == text);

  auto watch = leader.watch();
  REQUIRE(watch.first().get().ok());
  REQUIRE(watch.latest().value->members.size() == 2);
  CHECK(watch.latest().value->members[1].votes);
  RaftMember silent = cluster.member(1);
  silent.votes = false;
  REQUIRE(leader.set_member(silent).get().ok());
  CHECK_FALSE(watch.latest().value->members[1].votes);
  REQUIRE(leader.set_member(cluster.member(1)).get().ok());

  CHECK(leader.transfer_leadership("nobody").get().status().code() == Code::kNotFound);
  REQUIRE(leader.transfer_leadership("b").get().ok());
  CHECK(cluster.leader() == 1);
  REQUIRE(cluster.nodes[1]->remove_member("a").get().ok());
  cluster.nodes.erase(0);
  CHECK(cluster.propose("alone") == std::to_string(text.size() + 6));
  CHECK(cluster.nodes[1]->remove_member("a").get().status().code() == Code::kNotFound);
  CHECK(cluster.nodes[1]->remove_member("b").get().status().code() == Code::kFailedPrecondition);
}

TEST_CASE("changes of members that are asked for at once are made one after the other", "[raft_node]") {
  Cluster cluster(3);
  cluster.propose("one");
  const int first = cluster.leader();
  RaftNode& leader = *cluster.nodes[first];
  const auto earlier = std::make_shared<std::promise<bool>>();
  leader.remove_member(cluster.member((first + 1) % 3).id).then([earlier](const Result<Unit>& gone) {
    earlier->set_value(gone.ok());
  });
  CHECK(leader.remove_member(cluster.member((first + 2) % 3).id).get().status().message() == "");
  CHECK(earlier->get_future().get());
}

TEST_CASE("a server that is alone needs no port, and keeps what it has confirmed", "[raft_node]") {
  Cluster cluster(0);
  RaftOptions options = cluster.options(0);
  options.address.clear();
  for (int life = 1; life <= 3; ++life) {
    auto journal = std::make_shared<Journal>();
    auto node = RaftNode::start(options, journal);
    REQUIRE(node.ok());
    CHECK(*(*node)->propose("x").get() == std::to_string(2 * life));
    const auto twice = RaftNode::start(options, journal);
    CHECK(twice.status().code() == Code::kUnavailable);  // the folder has an owner
    const auto metrics = (*node)->metrics().get();
    REQUIRE(metrics.ok());
    const auto applied = std::find_if(metrics->begin(), metrics->end(),
                                      [](const Metric& metric) { return metric.name == "raft.apply"; });
    REQUIRE(applied != metrics->end());
    CHECK(applied->value == 1);
  }
}

TEST_CASE("a machine that cannot go on ends its node's part, and nothing else", "[raft_node]") {
  const std::string command = GENERATE("unreadable", "throws");
  Cluster cluster(0);
  RaftOptions options = cluster.options(0);
  options.address.clear();
  std::promise<Status> fatal;
  Environment environment;
  environment.on_fatal = [&](Status why) { fatal.set_value(std::move(why)); };
  auto node = RaftNode::start(options, std::make_shared<Journal>(), environment);
  REQUIRE(node.ok());
  CHECK((*node)->propose(command).get().status().code() == Code::kUnknownOutcome);
  CHECK(fatal.get_future().get().code() == Code::kUnavailable);
  CHECK((*node)->propose("x").get().status().code() == Code::kUnavailable);
  CHECK((*node)->read_barrier().get().status().code() == Code::kUnavailable);
}

TEST_CASE("a node may be destroyed by its own callback, and by others while it is asked", "[raft_node]") {
  Cluster cluster(0);
  RaftOptions options = cluster.options(0);
  options.address.clear();
  auto journal = std::make_shared<Journal>();
  const std::weak_ptr<Journal> gone = journal;
  auto node = RaftNode::start(options, std::move(journal));
  REQUIRE(node.ok());
  std::promise<void> done;
  auto* const raw = node->get();
  raw->propose("x").then([&](const Result<std::string>& result) {
    CHECK(result.ok());
    node->reset();
    done.set_value();
  });
  done.get_future().get();
  while (!gone.expired()) std::this_thread::yield();

  auto second = RaftNode::start(options, std::make_shared<Journal>());
  REQUIRE(second.ok());
  std::vector<std::future<Result<std::string>>> asked;
  for (int i = 0; i < 1000; ++i) asked.push_back((*second)->propose("y").future());
  auto watch = (*second)->watch();
  second->reset();
  for (auto& each : asked) {
    const Code code = each.get().status().code();
    CHECK((code == Code::kOk || code == Code::kCancelled || code == Code::kUnknownOutcome));
  }
  while (watch.next().get().ok()) {
  }
}

TEST_CASE("a node lives on the host's loop", "[raft_node]") {
  Cluster cluster(0);
  RaftOptions options = cluster.options(0);
  options.address.clear();
  asio::io_context io;
  Environment environment;
  run_on(io, environment);
  auto node = RaftNode::start(options, std::make_shared<Journal>(), environment);
  REQUIRE(node.ok());
  std::string length;
  (*node)->propose("x").then([&](Result<std::string> result) {
    REQUIRE(result.ok());
    length = *result;
    node->reset();
  });
  io.run();
  CHECK(length == "2");
}

TEST_CASE("a host's own cluster lives in the simulated world", "[raft_node]") {
  testing::Simulation world(GENERATE(1U, 2U, 3U));
  const std::vector<std::string> names = {"one", "two", "three"};
  std::vector<RaftMember> members;
  for (std::size_t i = 0; i < names.size(); ++i)
    members.push_back({names[i], "10.0.0." + std::to_string(i + 1) + ":7000"});
  std::map<std::string, std::unique_ptr<RaftNode>> nodes;
  std::map<std::string, std::shared_ptr<Journal>> journals;
  const auto start = [&](const RaftMember& member) {
    journals[member.id] = std::make_shared<Journal>();
    RaftOptions options{.id = member.id, .address = member.address, .data_dir = "/data"};
    options.first_members = members;
    auto node = world.start(options, journals[member.id], member.id);
    REQUIRE(node.ok());
    nodes[member.id] = *std::move(node);
  };
  for (const RaftMember& member : members) start(member);
  std::string expected;
  for (int round = 0; round < 10; ++round) {
    REQUIRE(world.wait(nodes["one"]->read_barrier()).ok());
    auto watch = nodes["one"]->watch();
    REQUIRE(world.wait(watch.first()).ok());
    const std::string leader = watch.latest().value->leader;
    REQUIRE(world.wait(nodes[leader]->propose(std::to_string(round))).ok());
    expected += std::to_string(round) + ",";
    watch.cancel();
    world.crash(std::move(nodes[leader]));
    start(members[static_cast<std::size_t>(std::find(names.begin(), names.end(), leader) - names.begin())]);
  }
  for (const auto& [name, node] : nodes) {
    REQUIRE(world.wait(node->read_barrier()).ok());
    CHECK(journals[name]->text() == expected);
  }
}

TEST_CASE("options of a node that make no sense are refused with their name", "[raft_node]") {
  const auto refusal = [](const RaftOptions& options) {
    const auto node = RaftNode::start(options, std::make_shared<Journal>());
    REQUIRE_FALSE(node.ok());
    CHECK(node.status().code() == Code::kInvalidArgument);
    return node.status().message();
  };
  const RaftOptions good{.id = "a", .address = "127.0.0.1:7000", .data_dir = "/nowhere"};
  RaftOptions options = good;
  options.id = "";
  CHECK(refusal(options).find("RaftOptions::id") == 0);
  options = good;
  options.data_dir = "";
  CHECK(refusal(options).find("RaftOptions::data_dir") == 0);
  options = good;
  options.address = "127.0.0.1";
  CHECK(refusal(options).find("RaftOptions::address") == 0);
  options = good;
  options.first_members = {{"b", "127.0.0.1:7001"}};
  CHECK(refusal(options).find("RaftOptions::first_members") == 0);
  options.first_members = {{"a", "127.0.0.1:7000"}, {"a", "127.0.0.1:7001"}};
  CHECK(refusal(options).find("RaftOptions::first_members") == 0);
}

class MapLog final : public LogStore {
 public:
  Index first_index() const noexcept override { return entries.empty() ? 0 : entries.begin()->first; }
  Index last_index() const noexcept override { return entries.empty() ? 0 : entries.rbegin()->first; }
  Status append(Index first, std::span<const std::string> more) override {
    if (throws) throw std::runtime_error("the database is gone");
    CHECK((entries.empty() || first == last_index() + 1));
    for (const std::string& entry : more) entries[first++] = entry;
    return {};
  }
  Result<std::string> read(Index index) override { return entries.at(index); }
  Status remove(Index from, Index to) override {
    CHECK((from == first_index() || to == last_index()));
    entries.erase(entries.find(from), entries.upper_bound(to));
    return {};
  }
  std::map<Index, std::string> entries;
  bool throws = false;
};

class MapSnapshots final : public SnapshotStore {
 public:
  Result<std::vector<Index>> list() override {
    std::vector<Index> indexes;
    for (const auto& [index, snapshot] : snapshots) indexes.push_back(index);
    return indexes;
  }
  Status save(Index index, std::string_view snapshot) override {
    snapshots[index] = snapshot;
    return {};
  }
  Result<std::string> load(Index index) override { return snapshots.at(index); }
  Status remove(Index index) override {
    snapshots.erase(index);
    return {};
  }
  std::map<Index, std::string> snapshots;
};

/// Servers that have nothing but the host's own parts.
struct HostedCluster {
  struct Wire final : RaftTransport {
    explicit Wire(HostedCluster& whose) : cluster(whose) {}
    Status start(Receive given) override {
      receive = std::move(given);
      return {};
    }
    void send(const std::string& address, std::string message) override {
      const auto& to = cluster.hosts.at(address).wire;
      if (to->cut || cluster.random() % 100 < cluster.loss) return;
      to->received += message.size();
      to->longest = std::max(to->longest, message.size());
      to->receive(std::move(message));
    }
    HostedCluster& cluster;
    Receive receive;
    std::size_t received = 0, longest = 0;
    bool cut = false;
  };
  struct Host {
    std::shared_ptr<MapLog> log = std::make_shared<MapLog>();
    std::shared_ptr<MapSnapshots> snapshots = std::make_shared<MapSnapshots>();
    std::shared_ptr<Wire> wire;
    std::shared_ptr<Journal> journal;
    std::unique_ptr<RaftNode> node;
  };

  Status start(const std::string& name, std::vector<RaftMember> first = {}) {
    Host& host = hosts[name];
    host.wire = std::make_shared<Wire>(*this);
    host.journal = std::make_shared<Journal>();
    auto node = world.start({.id = name,
                             .address = name,
                             .data_dir = data_dir,
                             .first_members = std::move(first),
                             .snapshot_bytes = 100,
                             .snapshot_rate = kMebibyte,
                             .log_store = host.log,
                             .snapshot_store = host.snapshots,
                             .transport = host.wire,
                             .contacts = contacts},
                            host.journal, name);
    if (!node.ok()) return node.status();
    host.node = *std::move(node);
    return {};
  }

  static constexpr std::size_t kMebibyte = std::size_t{1} << 20;
  testing::Simulation world;
  std::mt19937 random;
  unsigned loss = 0;  // percent
  std::string data_dir = "/data";
  std::vector<std::string> contacts;
  std::map<std::string, Host> hosts;
};

TEST_CASE("a host's own stores and transport carry a cluster through losses and crashes", "[raft_node]") {
  HostedCluster cluster;
  const std::vector<RaftMember> members = {{"a", "a"}, {"b", "b"}, {"c", "c"}};
  for (const RaftMember& member : members) REQUIRE(cluster.start(member.id, members).ok());
  cluster.loss = 5;
  std::vector<std::string> confirmed;
  for (std::size_t round = 0; round < 100; ++round) {
    const std::string& name = members[round % 3].id;
    const std::string command = "<" + std::to_string(round) + ">";
    if (cluster.world.wait(cluster.hosts[name].node->propose(command)).ok()) confirmed.push_back(command);
    if (round % 10 != 0) continue;
    cluster.world.crash(std::move(cluster.hosts[name].node));
    REQUIRE(cluster.start(name, members).ok());
  }
  CHECK(confirmed.size() > 60);
  cluster.loss = 0;
  cluster.world.run_for(10s);
  const std::string text = cluster.hosts["a"].journal->text();
  for (const std::string& command : confirmed) {
    CHECK(text.find(command) != std::string::npos);
    CHECK(text.find(command) == text.rfind(command));
  }
  for (const auto& [name, host] : cluster.hosts) {
    CHECK(host.journal->text() == text);
    CHECK(host.log->first_index() > 1);
    CHECK(host.snapshots->snapshots.size() <= 2);
  }
}

TEST_CASE("a host's store that throws or rots is found out", "[raft_node]") {
  HostedCluster cluster;
  REQUIRE(cluster.start("a", {{"a", "a"}}).ok());
  HostedCluster::Host& host = cluster.hosts["a"];
  REQUIRE(cluster.world.wait(host.node->propose("kept")).ok());
  host.log->throws = true;
  CHECK(cluster.world.wait(host.node->propose("x")).status().code() == Code::kUnknownOutcome);
  host.log->throws = false;
  CHECK(cluster.world.wait(host.node->propose("x")).status().code() == Code::kUnavailable);
  cluster.world.crash(std::move(host.node));
  std::string& last = host.log->entries.rbegin()->second;
  last.at(last.find("kept")) = 'w';
  CHECK(cluster.start("a").code() == Code::kDataLoss);
}

TEST_CASE("a server repairs its host's damaged stores from the others", "[raft_node]") {
  HostedCluster cluster;
  const std::vector<RaftMember> members = {{"a", "a"}, {"b", "b"}, {"c", "c"}};
  for (const RaftMember& member : members) REQUIRE(cluster.start(member.id, members).ok());
  HostedCluster::Host& host = cluster.hosts["a"];
  for (const std::string& command : {std::string(200, 'x'), std::string("kept")}) {
    REQUIRE(cluster.world.wait(host.node->propose(command)).ok());
    cluster.world.run_for(1s);
  }
  const std::string text = host.journal->text();
  cluster.world.crash(std::move(host.node));
  host.log->entries.rbegin()->second.back() ^= 1;
  if (GENERATE(false, true))
    for (auto& [index, snapshot] : host.snapshots->snapshots) snapshot.resize(snapshot.size() / 2);
  REQUIRE(cluster.start("a", members).ok());
  cluster.world.run_for(10s);
  CHECK(host.journal->text() == text);
}

TEST_CASE("a server of another cluster is not added", "[raft_node]") {
  HostedCluster cluster;
  for (const char* name : {"a", "b"}) {
    REQUIRE(cluster.start(name, {{name, name}}).ok());
    REQUIRE(cluster.world.wait(cluster.hosts[name].node->propose(name)).ok());
  }
  const Status refused = cluster.world.wait(cluster.hosts["a"].node->set_member({"b", "b"})).status();
  CHECK(refused.code() == Code::kFailedPrecondition);
  CHECK_THAT(refused.message(), Catch::Contains("belongs to cluster"));
  for (const auto& [name, host] : cluster.hosts) {
    auto watch = host.node->watch();
    CHECK(cluster.world.wait(watch.first())->value->members.size() == 1);
    CHECK(cluster.world.wait(host.node->propose("more")).ok());
  }
}

TEST_CASE("a replaced founder with contacts joins its cluster", "[raft_node]") {
  HostedCluster cluster;
  for (const char* name : {"b", "c"}) REQUIRE(cluster.start(name).ok());
  cluster.contacts = {"b", "c"};
  REQUIRE(cluster.start("a", {{"a", "a"}}).ok());
  HostedCluster::Host& founder = cluster.hosts["a"];
  for (const char* name : {"b", "c"})
    REQUIRE(cluster.world.wait(founder.node->set_member({name, name})).ok());
  REQUIRE(cluster.world.wait(founder.node->propose("kept")).ok());
  const std::string text = founder.journal->text();
  cluster.world.crash(std::move(founder.node));
  cluster.data_dir = "/replaced";
  CHECK_THAT(cluster.start("a").message(), Catch::Contains("empty the log and snapshot stores"));
  founder = {};
  REQUIRE(cluster.start("a", {{"a", "a"}}).ok());
  cluster.world.run_for(10s);
  CHECK(founder.journal->text() == text);
}

TEST_CASE("a large state travels in pieces, at its rate, and goes on where it broke off", "[raft_node]") {
  constexpr std::size_t kMebibyte = HostedCluster::kMebibyte;
  HostedCluster cluster;
  REQUIRE(cluster.start("a", {{"a", "a"}}).ok());
  RaftNode& leader = *cluster.hosts["a"].node;
  for (const std::size_t size : {2 * kMebibyte, 6 * kMebibyte}) {  // a snapshot each
    REQUIRE(cluster.world.wait(leader.propose(std::string(size, 'x'))).ok());
    cluster.world.run_for(1s);
  }
  REQUIRE(cluster.start("b").ok());
  HostedCluster::Wire& wire = *cluster.hosts["b"].wire;
  const Duration began = cluster.world.now();
  REQUIRE(cluster.world.wait(leader.set_member({"b", "b", false})).ok());
  wire.longest = 0;
  REQUIRE(cluster.world.run_until([&] { return wire.received > 5 * kMebibyte; }));
  CHECK(cluster.world.now() - began >= 4s);
  wire.cut = true;
  cluster.world.run_for(30s);
  wire.cut = false;
  cluster.world.run_for(10s);
  const bool same = cluster.hosts["b"].journal->text() == cluster.hosts["a"].journal->text();
  CHECK(same);
  CHECK(wire.received < 9 * kMebibyte);
  CHECK(wire.longest < kMebibyte + 1024);
}

}  // namespace
}  // namespace discovery
