#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/agent/diagnosis/cluster_check.h"
#include "lib/agent/diagnosis/journal.h"
#include "lib/agent/diagnosis/self_check.h"

namespace discovery::diagnosis {
namespace {

using std::chrono::days;
using std::chrono::hours;
using std::chrono::seconds;
using Lines = std::vector<std::string>;

constexpr Time kNow{seconds(1'800'000'000)};
constexpr std::uint64_t kGiB = std::uint64_t{1} << 30;

std::optional<Severity> judge(Symptom kind, seconds lifetime, seconds left, ExpiryThresholds limits = {}) {
  const auto condition = check_certificate({kind, kNow + left - lifetime, kNow + left}, limits, kNow);
  return condition ? std::optional(condition->severity) : std::nullopt;
}

/// Healthy servers s0, s1, ... and then the client agent c.
ClusterFacts cluster_of(unsigned servers) {
  ClusterFacts cluster;
  for (unsigned i = 0; i < servers; ++i) {
    const std::string name = "s" + std::to_string(i);
    cluster.agents.push_back({.name = name, .release = "0.3.0", .server = true, .expect = servers});
    cluster.raft.members.push_back({name});
  }
  cluster.agents.push_back({.name = "c", .release = "0.3.0"});
  return cluster;
}

Lines summary(const ClusterFacts& cluster) {
  Lines lines;
  for (const Problem& problem : diagnose(cluster, kNow)) {
    CHECK_FALSE(problem.remedy.empty());
    lines.push_back(std::string(to_string(problem.severity)) + " " + std::string(problem.check) +
                    (problem.node.empty() ? "" : " " + problem.node));
  }
  return lines;
}

std::string risks(const Exposure& exposure) { return encode_conditions(check_settings(exposure), 512); }

TEST_CASE("A certificate is reported from the thresholds on", "[diagnosis]") {
  const Symptom kind = GENERATE(Symptom::kAgentCertificate, Symptom::kAgentCa, Symptom::kMeshRoot);
  CHECK(judge(kind, days(365), days(30) + seconds(1)) == std::nullopt);
  CHECK(judge(kind, days(365), days(30)) == Severity::kWarning);
  CHECK(judge(kind, days(365), days(7)) == Severity::kCritical);
  CHECK(judge(kind, days(365), -days(1), {days(0), days(0)}) == Severity::kCritical);
  CHECK(judge(kind, days(365), days(10), {days(5), days(1)}) == std::nullopt);
}

TEST_CASE("A certificate that renews itself is reported only when renewal is overdue", "[diagnosis]") {
  CHECK(judge(Symptom::kIssuedCertificate, hours(72), hours(7)) == std::nullopt);
  CHECK(judge(Symptom::kIssuedCertificate, hours(72), hours(5)) == Severity::kCritical);
  CHECK(judge(Symptom::kMeshIntermediate, days(9), days(4)) == std::nullopt);
  CHECK(judge(Symptom::kMeshIntermediate, days(9), days(2)) == Severity::kCritical);
}

TEST_CASE("Of several certificates of a kind, the first to expire counts", "[diagnosis]") {
  const std::vector<Certificate> all = {{Symptom::kAgentCertificate, {}, kNow + days(20), "rpc.pem"},
                                        {Symptom::kAgentCertificate, {}, kNow + days(3), "https.pem"},
                                        {Symptom::kAgentCa, {}, kNow + days(900), "ca.pem"}};
  const std::vector<Condition> conditions = check_certificates(all, {}, kNow);
  REQUIRE(conditions.size() == 1);
  CHECK(describe_condition(conditions[0], "a", kNow).message ==
        "The agent's TLS certificate expires in 3 days, at 2027-01-18T08:00:00Z (https.pem).");
  CHECK_THAT(describe_condition(conditions[0], "a", kNow + days(3)).message, Catch::Contains("expired at"));
}

TEST_CASE("A disk is nearly full when both its free share and its free bytes are low", "[diagnosis]") {
  CHECK(check_disk({20 * kGiB, 1000 * kGiB}, {}) == std::nullopt);
  CHECK(check_disk({kGiB / 2, kGiB}, {}) == std::nullopt);
  CHECK(check_disk({0, 0}, {}) == std::nullopt);
  CHECK(check_disk({4 * kGiB, 1000 * kGiB}, {}) == Severity::kWarning);
  CHECK(check_disk({49, 1000}, {}) == Severity::kCritical);
  CHECK(check_disk({110, 1000}, {}) == std::nullopt);
  CHECK(check_disk({110, 1000}, Severity::kWarning) == Severity::kWarning);
  CHECK(check_disk({55, 1000}, Severity::kWarning) == Severity::kWarning);
  CHECK(check_disk({55, 1000}, Severity::kCritical) == Severity::kCritical);
  CHECK(check_disk({120, 1000}, Severity::kCritical) == std::nullopt);
}

TEST_CASE("Settings are risky where a port is exposed", "[diagnosis]") {
  CHECK(risks({}).empty());
  CHECK(risks({.tls_api_exposed = true,
               .rpc_exposed = true,
               .gossip_exposed = true,
               .api_access = OpenAccess::kLookups,
               .rpc_access = OpenAccess::kLookups,
               .rpc_verifies_clients = true,
               .rpc_verifies_servers = true,
               .gossip_encrypted = true,
               .remote_script_checks = true})
            .empty());
  CHECK(risks({.rpc_exposed = true, .gossip_exposed = true}) == "rpc:w,acl:w,gossip:w");
  CHECK(risks({.rpc_exposed = true, .rpc_verifies_clients = true}) == "hostname:w,acl:a");
  CHECK(risks({.plain_api_exposed = true, .api_access = OpenAccess::kLookups}) == "http:a");
  CHECK(risks({.remote_script_checks = true}) == "script:w");
  CHECK(risks({.tls_api_exposed = true, .remote_script_checks = true}) == "script:c,api:w");
}

TEST_CASE("A task is reported once its failure has lasted, also if no rule names it", "[diagnosis]") {
  const auto tag = [](const std::vector<TaskFailure>& failures) {
    return encode_conditions(check_tasks(failures), 512);
  };
  CHECK(tag({{"replication", "down", seconds(9)}}).empty());
  CHECK(tag({{"replication", "a", seconds(9)},
             {"replication", "b", seconds(10)},
             {"replication", "c", seconds(11)}}) == "repl:w");
  CHECK(tag({{"backup", "late"}, {"audit", "full"}}) == "audit:c,backup:w");
  CHECK(check_tasks(std::vector<TaskFailure>{{"new", "down", seconds(10)}}).at(0).detail == "new: down");
}

TEST_CASE("Backups are advised only if no server has them", "[diagnosis]") {
  ClusterFacts cluster = cluster_of(3);
  for (AgentFacts& agent : std::span(cluster.agents).first(3)) {
    CHECK(summary(cluster).empty());
    agent.conditions = check_settings({.lacks_backups = true});
  }
  CHECK(summary(cluster) == Lines{"advice setting"});
}

TEST_CASE("The tag carries conditions without their details, the most severe first", "[diagnosis]") {
  const std::vector<Condition> conditions = {{Symptom::kDisk, Severity::kWarning, {}, "/secret/path"},
                                             {Symptom::kAgentCertificate, Severity::kCritical, kNow}};
  CHECK(encode_conditions(conditions, 512) == "cert:c:1800000000,disk:w");
  CHECK(encode_conditions(conditions, 20) == "cert:c:1800000000");
  CHECK(encode_conditions(conditions, 0).empty());
  CHECK(decode_conditions("cert:c:1800000000,disk:w") ==
        std::vector<Condition>{conditions[1], {Symptom::kDisk, Severity::kWarning}});
  CHECK(decode_conditions("later:w,disk,disk:x,ca:w:-1,ca:w:99999999999,ca:w:1x,,:,audit:c,audit:w") ==
        std::vector<Condition>{{Symptom::kAudit, Severity::kCritical}});
}

TEST_CASE("Any set of conditions survives the tag", "[diagnosis]") {
  std::mt19937 random(Catch::rngSeed());
  for (int round = 0; round < 200; ++round) {
    std::vector<Condition> conditions;
    for (int symptom = 0; symptom <= static_cast<int>(Symptom::kOtherTask); ++symptom) {
      if (random() % 2 == 0) continue;
      conditions.push_back(
          {static_cast<Symptom>(symptom), static_cast<Severity>(random() % 3), Time(seconds(random()))});
    }
    CHECK(std::ranges::is_permutation(decode_conditions(encode_conditions(conditions, 1024)), conditions));
  }
}

TEST_CASE("A healthy cluster has no problem, and an unwise number of voters is reported", "[diagnosis]") {
  CHECK(summary(cluster_of(3)).empty());
  CHECK(summary(cluster_of(5)).empty());
  CHECK(summary(cluster_of(1)) == Lines{"advice setting"});
  CHECK(summary(cluster_of(2)) == Lines{"warning failure-tolerance"});
  CHECK(summary(cluster_of(4)) == Lines{"advice setting"});
}

TEST_CASE("What is wrong with the servers is named", "[diagnosis]") {
  ClusterFacts cluster = cluster_of(3);
  Lines expected = {"warning failure-tolerance", "warning server s2"};
  SECTION("one is down") { cluster.agents[2].alive = cluster.raft.members[2].healthy = false; }
  SECTION("one is unhealthy") { cluster.raft.members[2].healthy = false; }
  SECTION("one was removed") {
    cluster.agents.erase(cluster.agents.begin() + 2);
    cluster.raft.members.pop_back();
    expected.pop_back();
  }
  SECTION("one has no vote") {
    cluster.raft.members[2].votes = false;
    expected.back() = "warning non-voter s2";
  }
  SECTION("the quorum is lost") {
    cluster.raft.has_leader = cluster.agents[1].alive = cluster.agents[2].alive = false;
    expected = {"critical leader", "warning server s1", "warning server s2"};
  }
  CHECK(summary(cluster) == expected);
}

TEST_CASE("A client agent says why it reaches no leader", "[diagnosis]") {
  ClusterFacts cluster = cluster_of(3);
  cluster.raft = {.has_leader = false, .failure = "certificate has expired"};
  REQUIRE(summary(cluster) == Lines{"critical leader"});
  CHECK_THAT(diagnose(cluster, kNow)[0].message, Catch::Contains("certificate has expired"));
  cluster.agents.erase(cluster.agents.begin(), cluster.agents.begin() + 3);
  CHECK(diagnose(cluster, kNow).at(0).message == "This agent knows no server.");
}

TEST_CASE("Missing servers are reported, and a read replica is not", "[diagnosis]") {
  ClusterFacts cluster = cluster_of(3);
  cluster.agents.push_back({.name = "replica", .release = "0.3.0", .server = true, .read_replica = true});
  CHECK(summary(cluster).empty());
  cluster.agents[0].expect = 5;
  CHECK(summary(cluster) == Lines{"warning failure-tolerance"});
}

TEST_CASE("Agents behind the newest release are named", "[diagnosis]") {
  ClusterFacts cluster = cluster_of(3);
  cluster.agents[0].release = cluster.agents[1].release = "0.10.0";
  cluster.agents[3] = {.name = "c", .build = "1.17.2:abc"};
  cluster.agents.push_back({.name = "failed", .alive = false, .release = "9.0.0"});
  REQUIRE(summary(cluster) == Lines{"warning version c", "warning version s2"});
  CHECK(diagnose(cluster, kNow)[0].message ==
        "The agent runs Consul 1.17.2, while others run discoveryd 0.10.0.");
}

TEST_CASE("Other agents' conditions are reported, and those of the mesh once", "[diagnosis]") {
  ClusterFacts cluster = cluster_of(3);
  for (unsigned i = 0; i < 3; ++i) cluster.agents[i].conditions = decode_conditions("root:w:1800900000");
  cluster.agents[3].conditions = decode_conditions("disk:c,api:w");
  cluster.agents.push_back({.name = "failed", .alive = false, .conditions = {{Symptom::kDisk}}});
  CHECK(summary(cluster) == Lines{"critical disk c", "warning certificate", "warning setting c"});
  cluster.agents[0].acls = true;
  CHECK(summary(cluster) == Lines{"critical disk c", "warning certificate"});
}

TEST_CASE("Gossiped text cannot forge a line, and the list is bounded", "[diagnosis]") {
  ClusterFacts cluster = cluster_of(3);
  cluster.agents[3] = {.name = "a\n\x1b[2J", .release = "0.2.0\nforged"};
  const Problem old = diagnose(cluster, kNow).at(0);
  CHECK(old.node == R"(a\n\x1b[2J)");
  CHECK(old.message == "The agent runs discoveryd 0.2.0, while others run discoveryd 0.3.0.");
  for (int i = 0; i < 999; ++i) cluster.agents.push_back({.name = "n" + std::to_string(i)});
  const std::vector<Problem> problems = diagnose(cluster, kNow);
  REQUIRE(problems.size() == kMaxNodesPerRule + 1);
  CHECK_THAT(problems.back().message, Catch::StartsWith("980 more agents"));
}

TEST_CASE("A problem is logged at its start, when it worsens, as a reminder and at its end", "[diagnosis]") {
  Journal journal;
  std::vector<Problem> problems = {describe_condition({Symptom::kDisk}, "a", kNow),
                                   describe_condition({Symptom::kOpenApi}, "a", kNow)};
  CHECK(journal.update(problems, hours(0)).size() == 1);
  CHECK(journal.update(problems, hours(1)).empty());
  problems[0].severity = Severity::kCritical;
  CHECK(journal.update(problems, hours(2)).size() == 1);
  CHECK(journal.update(problems, hours(7)).empty());
  CHECK(journal.update(problems, hours(8)).size() == 1);
  const std::vector<Journal::Entry> ended = journal.update({}, hours(9));
  REQUIRE(ended.size() == 1);
  CHECK(ended[0].resolved);
  CHECK(journal.update({}, hours(20)).empty());
}

TEST_CASE("An election is not logged as a problem, but an outage is", "[diagnosis]") {
  Journal journal;
  const std::vector<Problem> problems = diagnose({.raft = {.has_leader = false}}, kNow);
  CHECK(journal.update(problems, seconds(0)).empty());
  CHECK(journal.update({}, seconds(5)).empty());
  CHECK(journal.update(problems, seconds(10)).empty());
  CHECK(journal.update(problems, seconds(20)).empty());
  CHECK(journal.update(problems, seconds(25)).size() == 1);
}

}  // namespace
}  // namespace discovery::diagnosis
