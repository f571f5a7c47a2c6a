#include "lib/agent/agentless/judge.h"

#include <cstdint>
#include <map>
#include <random>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/msgpack.h"

namespace discovery::agentless {
namespace {

using namespace std::chrono_literals;

const std::array<std::string, 3> kServers{"a", "b", "c"};
constexpr Duration kInterval = 5s;

/// One check at the successive leaders of three servers. Verdicts commit at once.
struct Leaders {
  explicit Leaders(const std::string& status, int threshold = 0) {
    spec.interval = kInterval;
    spec.failures_before_critical = spec.success_before_passing = threshold;
    record.status = status;
    record.index.modify = 2;
    elect();
    now += 1min;
  }

  void send_plan() {
    sent.clear();
    sent_at = now;
    if (!judge.is_pending(record)) return;
    PendingCheck pending;
    judge.save(pending, record, now);
    sent = codec::to_msgpack(pending);
  }
  /// Returns what the new leader has inherited.
  PendingCheck elect() {
    roster.emplace("a", 1, now);
    for (const std::string& server : kServers) roster->note_report(server, 0, now);
    roster->advance(now, kServers.size());
    judge = {spec, record, now};
    PendingCheck pending;
    if (sent.empty()) return pending;
    REQUIRE(codec::from_msgpack(sent, pending).ok());
    judge.resume(pending, record, sent_at);
    return pending;
  }
  /// Returns the status.
  std::string take(const std::string& server, const model::CheckObservation& result) {
    const std::optional<Verdict> verdict = judge.take(result, server, {record, *roster, round, now, false});
    if (verdict && record.status != verdict->status) {
      record.status = verdict->status;
      ++record.index.modify;
    }
    return record.status.str();
  }
  std::string confirm(const std::string& status) {
    take("a", {.status = status});
    take_requests();
    return take("b", {.status = status, .confirms = true});
  }
  std::vector<std::string> take_requests() {
    std::vector<std::string> asked;
    for (const std::string& server : kServers) {
      if (!roster->take_plan(server).confirm.empty()) asked.push_back(server);
    }
    return asked;
  }

  Duration now = 1h, sent_at{};
  model::CheckSpec spec;
  model::HealthCheck record;
  std::optional<Roster> roster;
  ProbeRound round;
  Judge judge;
  std::string sent;
};

TEST_CASE("a partial failure stays partial through an election", "[agentless]") {
  const bool is_partial = GENERATE(false, true);
  Leaders check("passing");
  check.take("a", {.status = "critical", .is_partial = is_partial});
  check.send_plan();
  check.elect();
  check.take("b", {.status = "critical", .confirms = true, .is_partial = true});
  const auto verdict = check.judge.take({.status = "critical", .confirms = true}, "c",
                                        {check.record, *check.roster, check.round, check.now, false});
  CHECK(verdict.value().is_restricted == is_partial);
}

TEST_CASE("the failure of a replaced definition opens no vote", "[agentless]") {
  Leaders leaders("passing");
  leaders.judge = {leaders.spec, leaders.record, leaders.now};
  leaders.take("a", {.status = "critical", .age = 1s});
  CHECK(leaders.take("b", {.status = "critical"}) == "passing");
}

TEST_CASE("an improvement that predates a failure only causes another probe", "[agentless]") {
  const std::string failure = GENERATE("warning", "critical");
  Leaders leaders(GENERATE(false, true) ? failure : "passing");
  REQUIRE(leaders.confirm(failure) == failure);
  leaders.now += 1s;
  for (int elections = GENERATE(0, 1, 2); elections > 0; --elections) {
    leaders.send_plan();
    leaders.elect();
  }
  CHECK(leaders.take("c", {.status = "passing", .age = 2s}) == failure);
  CHECK(leaders.take_requests().size() == 1);
  CHECK(leaders.take("c", {.status = "passing", .confirms = true}) == "passing");
}

TEST_CASE("an improvement that has waited for a leader only causes another probe", "[agentless]") {
  Leaders leaders("critical");
  CHECK(leaders.take("c", {.status = "passing", .age = 5s, .waited = 4s}) == "critical");
  CHECK(leaders.take_requests().size() == 1);
  CHECK(leaders.take("c", {.status = "passing", .age = 5s, .waited = 1s}) == "passing");
}

TEST_CASE("only a later success resets an inherited count of failures", "[agentless]") {
  const bool is_later = GENERATE(false, true);
  Leaders leaders("passing", 2);
  REQUIRE(leaders.confirm("critical") == "passing");
  leaders.send_plan();
  leaders.now += kInterval;
  leaders.elect();
  leaders.take("c", {.status = "passing", .age = kInterval + (is_later ? -1s : 1s)});
  CHECK(leaders.confirm("critical") == (is_later ? "passing" : "critical"));
}

TEST_CASE("a slow success leaves a later failure to be confirmed", "[agentless]") {
  Leaders leaders("passing");
  leaders.take("a", {.status = "critical", .age = 9s});
  leaders.take("a", {.status = "critical", .age = 1s});
  leaders.take_requests();
  CHECK(leaders.take("b", {.status = "passing", .confirms = true, .age = 8s}) == "passing");
  CHECK(leaders.take_requests().size() == 1);
  CHECK(leaders.take("b", {.status = "critical", .confirms = true}) == "critical");
}

TEST_CASE("older failures do not overrule a warning", "[agentless]") {
  Leaders leaders("critical");
  REQUIRE(leaders.take("c", {.status = "warning"}) == "warning");
  leaders.take("a", {.status = "critical", .age = 1s});
  CHECK(leaders.take("b", {.status = "critical", .age = 1s}) == "warning");
}

TEST_CASE("each timeout of a server without a route causes a confirmation", "[agentless]") {
  Leaders leaders("passing");
  for (const std::string status : {"passing", "passing", "passing", "critical"}) {
    leaders.now += kInterval;
    leaders.take("a", {.status = "critical", .age = kInterval + 100ms});
    CHECK(leaders.take_requests().size() == 1);
    CHECK(leaders.take("b", {.status = status, .confirms = true}) == "passing");
  }
  CHECK(leaders.take_requests() == std::vector<std::string>{"c"});
  const std::string status = GENERATE("passing", "critical");
  CHECK(leaders.take("c", {.status = status, .confirms = true}) == status);
}

TEST_CASE("an overruled failure does not decide if the other servers abstain", "[agentless]") {
  Leaders leaders("passing");
  leaders.take("a", {.status = "passing"});
  leaders.take("a", {.status = "critical", .age = 1s});
  for (const std::string server : {"b", "c"})
    CHECK(leaders.take(server, {.status = "refused", .confirms = true}) == "passing");
  CHECK(leaders.take("a", {.status = "critical", .confirms = true}) == "critical");
}

TEST_CASE("an older warning does not reset an inherited count of failures", "[agentless]") {
  Leaders leaders("passing", 2);
  REQUIRE(leaders.confirm("critical") == "passing");
  leaders.send_plan();
  leaders.now += kInterval;
  leaders.elect();
  leaders.take("c", {.status = "warning", .age = kInterval + 1s});
  CHECK(leaders.confirm("critical") == "critical");
}

TEST_CASE("a third server is asked only while the second is held up by an earlier vote", "[agentless]") {
  Leaders leaders("passing");
  const auto fail = [&] {
    leaders.now += kInterval;
    leaders.take("a", {.status = "critical"});
    return leaders.take_requests().at(0);
  };
  const std::string busy = fail();
  CHECK(fail() == busy);
  leaders.take("a", {.status = "passing"});
  for (int round = 0; round < 2; ++round) {
    const std::string asked = fail();
    REQUIRE(asked != busy);
    leaders.take(asked, {.status = "passing", .confirms = true});
  }
  fail();  // its answer is lost
  leaders.take("a", {.status = "passing"});
  leaders.now += kInterval;
  leaders.take("a", {.status = "critical"});
  CHECK(leaders.take_requests().size() == 2);
}

TEST_CASE("an overruled failure does not shorten a threshold", "[agentless]") {
  Leaders leaders("passing", 2);
  leaders.take("b", {.status = "passing", .age = kInterval});
  leaders.take("a", {.status = "critical", .age = kInterval + 1s});
  const std::string first = GENERATE("a", "b");
  leaders.take(first, {.status = "critical", .confirms = first != "a"});
  leaders.take("c", {.status = "critical", .confirms = true});
  CHECK(leaders.confirm("critical") == "passing");
  leaders.now += kInterval;
  CHECK(leaders.confirm("critical") == "critical");
}

/// Slow and overlapping probes, with frequent elections.
class RandomProbes {
 public:
  explicit RandomProbes(std::uint32_t seed)
      : random_(seed),
        leaders_("passing", static_cast<int>(seed % 3)),
        slowest_(1 + below(80)),
        broken_(seed % 2 == 0 ? kServers.at(below(3)) : "") {}

  /// The target has `status` meanwhile. With `loses_plans`, leaders inherit outdated plans.
  void run(Duration duration, const std::string& status, bool loses_plans) {
    for (const Duration end = leaders_.now + duration; leaders_.now < end; leaders_.now += kStep) {
      if (leaders_.now % kInterval == 0s || below(100) == 0) start(kServers.at(below(3)), status, false);
      while (!in_flight_.empty() && in_flight_.begin()->first <= leaders_.now)
        finish(in_flight_.extract(in_flight_.begin()).mapped());
      for (const std::string& server : leaders_.take_requests()) start(server, status, true);
      if (!loses_plans || below(60) == 0) leaders_.send_plan();
      if (below(40) == 0) leaders_.elect();
    }
  }
  const model::HealthCheck& record() const { return leaders_.record; }
  std::uint32_t below(std::uint32_t limit) { return static_cast<std::uint32_t>(random_() % limit); }

 private:
  static constexpr Duration kStep = 100ms;
  struct Probe {
    std::string server, status;
    Duration began;
    bool confirms;
  };

  void start(const std::string& server, const std::string& status, bool confirms) {
    const auto is_confirming = [&](const auto& each) {
      return each.second.confirms && each.second.server == server;
    };
    if (confirms && std::ranges::any_of(in_flight_, is_confirming)) return;
    in_flight_.emplace(leaders_.now + kStep * below(slowest_),
                       Probe{server, server == broken_ ? "critical" : status, leaders_.now, confirms});
  }
  void finish(const Probe& probe) {
    const std::string before = record().status.str();
    const std::string after = leaders_.take(
        probe.server,
        {.status = probe.status, .confirms = probe.confirms, .age = leaders_.now - probe.began});
    if (after == before) return;
    CAPTURE(before, after);
    REQUIRE((probe.began - decided_at_).count() >= 0);
    decided_at_ = probe.began;
  }

  std::mt19937 random_;
  Leaders leaders_;
  const std::uint32_t slowest_;  ///< steps
  const std::string broken_;     ///< the server that reaches no target
  std::multimap<Duration, Probe> in_flight_;
  Duration decided_at_{};  ///< the start of the probe that set the status
};

TEST_CASE("a status follows the order of the probes, and converges despite elections", "[agentless]") {
  const std::uint32_t seed = GENERATE(range(1U, 301U));
  CAPTURE(seed);
  RandomProbes probes(seed);
  const Index unchanged = probes.record().index.modify;
  probes.run(2min, "passing", true);
  REQUIRE(probes.record().index.modify == unchanged);

  const std::array<std::string, 3> statuses{"critical", "passing", "warning"};
  for (const std::string& status : statuses) {
    for (int change = 0; change < 30; ++change) {
      const Duration duration = 1s * probes.below(15);
      probes.run(duration, statuses.at(probes.below(3)), change % 2 == 0);
    }
    probes.run(1min, status, false);
    REQUIRE(probes.record().status.str() == status);
  }
}

}  // namespace
}  // namespace discovery::agentless
