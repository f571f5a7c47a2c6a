// How long elections take with slow and hung disks.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/core.h"
#include "tests/unit/cluster/raft/machine.h"

namespace discovery::raft {
namespace {

using namespace std::chrono_literals;

/// The survivors of a cluster that has lost one server, in term 1.
class TimedElection {
 public:
  /// With `last_is_ahead`, the last server has one more entry, and so votes for no other.
  TimedElection(const std::vector<Duration>& write_times, std::uint64_t seed, bool last_is_ahead = false) {
    Configuration members;
    for (std::size_t at = 0; at <= write_times.size(); ++at)
      members.servers.push_back({Server::kVoter, std::to_string(at), std::to_string(at) + ":1"});
    for (std::size_t at = 0; at < write_times.size(); ++at) {
      Survivor& server = servers_.emplace_back(std::to_string(at), write_times[at]);
      std::vector<Entry> entries{{1, 1, EntryType::kConfiguration, encode(members)}};
      if (last_is_ahead && at + 1 == write_times.size()) entries.push_back({2, 1, EntryType::kCommand, {}});
      REQUIRE(server.disk.append(entries).ok());
      server.disk.hard.term = 1;
      REQUIRE(server.start({}, 100 * seed + at, now_));
    }
  }

  /// The winner's term, or 0.
  std::uint64_t run(Duration limit) {
    for (const Time end = now_ + limit; now_ < end; now_ += kLatency) {
      for (Message& message : std::exchange(in_flight_, {})) deliver(std::move(message));
      for (Survivor& server : servers_) {
        if (server.core->role() == Role::kLeader) return server.core->term();
        step(server);
      }
    }
    return 0;
  }

 private:
  static constexpr Duration kLatency = 10ms;
  /// The shortest of the transports.
  static constexpr Duration kRequestTimeout = 500ms;

  struct Survivor : Machine {
    Survivor(std::string name, Duration time) : Machine{std::move(name)}, write_time(time) {}

    Duration write_time;
    Time written_at = Time::max();
  };

  void deliver(Message message) {
    const std::size_t to = std::stoul(message.to);
    if (to < servers_.size() && now_ - message.ticket.sent <= kRequestTimeout)
      servers_[to].core->receive(now_, std::move(message));
  }

  void step(Survivor& server) {
    if (now_ >= server.written_at) {
      server.written_at = Time::max();
      server.core->written(now_);
    }
    server.core->wake(now_);
    Output output = server.core->take();
    if (output.write) server.written_at = now_ + server.write_time;
    for (Message& message : output.messages) {
      if (std::holds_alternative<VoteRequest>(message.body)) message.ticket.sent = now_;
      in_flight_.push_back(std::move(message));
    }
  }

  std::deque<Survivor> servers_;
  std::vector<Message> in_flight_;
  Time now_ = 1h;
};

TEST_CASE("Servers with slow disks elect a leader in few terms", "[raft][core]") {
  const Duration slow = GENERATE(600ms, 800ms, 2000ms, 15000ms);
  const std::vector<std::vector<Duration>> clusters{
      {slow, slow}, {0ms, slow}, {slow, slow, slow, slow}, {0ms, 0ms, slow, slow}};
  constexpr std::uint64_t kRuns = 100;
  for (std::size_t cluster = 0; cluster < clusters.size(); ++cluster) {
    CAPTURE(cluster, slow / 1ms);
    std::uint64_t elections = 0;
    for (std::uint64_t seed = 1; seed <= kRuns; ++seed) {
      const std::uint64_t term = TimedElection(clusters[cluster], seed).run(8 * (slow + 1s));
      REQUIRE(term > 1);
      elections += term - 1;
    }
    CHECK(elections < kRuns * 3 / 2);
  }
}

TEST_CASE("A hung disk does not delay the election after a split vote", "[raft][core]") {
  const bool last_is_ahead = GENERATE(false, true);
  int split_votes = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(last_is_ahead, seed);
    const std::uint64_t term = TimedElection({1h, 40ms, 40ms, 40ms}, seed, last_is_ahead).run(6s);
    REQUIRE(term > 1);
    split_votes += term > 2 ? 1 : 0;
  }
  CHECK(split_votes > 10);
}

}  // namespace
}  // namespace discovery::raft
