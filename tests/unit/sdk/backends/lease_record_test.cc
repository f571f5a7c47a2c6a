#include "lib/sdk/backends/kubernetes/lease_record.h"

#include <catch2/catch.hpp>

#include <discovery/balance.h>

namespace discovery::backends::kubernetes {
namespace {

LeaseRecord lease_with(const std::string& holder, int transitions, const std::string& term) {
  const std::string text =
      R"({"metadata": {"resourceVersion": "9", "annotations": {"libdiscovery/value": "a%00", "libdiscovery/term": ")" +
      term + R"("}}, "spec": {"leaseDurationSeconds": 2, "holderIdentity": ")" + holder +
      R"(", "leaseTransitions": )" + std::to_string(transitions) + "}}";
  const Document document(text);
  return *read_lease(document.root());
}

TEST_CASE("the name of a Lease follows from its key alone") {
  CHECK(lease_name("kube-scheduler") == "kube-scheduler");
  CHECK(lease_name("example/leader") == "example.leader");
  CHECK(lease_name("jobs/Nightly_1") == "jobs-nightly-1-" + std::to_string(hash_of("jobs/Nightly_1")));
  CHECK(lease_name("a/A") != lease_name("A/a"));
  for (const std::string& key :
       {std::string("/"), std::string("-"), std::string("a//b"), std::string("\xff"), std::string(500, 'a')})
    CHECK(is_object_name(lease_name(key)));
}

TEST_CASE("a holder is respected after a gap, unless it has released the Lease or has a successor") {
  using std::chrono::seconds;
  const auto until = [](const LeaseRecord& next, bool after_gap) {
    LeaseProtection protection;
    protection.observe({.uid = "u", .holder = "a", .seconds = 10, .transitions = 1, .signature = "held"},
                       true, {});
    protection.observe(next, after_gap, seconds(4));
    protection.observe(next, true, seconds(5));
    return protection.until() / seconds(1);
  };
  CHECK(until({}, false) == 10);
  CHECK(until({}, true) == 14);
  CHECK(until({.uid = "v", .transitions = 2, .signature = "recreated"}, true) == 14);
  CHECK(until({.uid = "u", .seconds = 1, .transitions = 1, .signature = "released"}, true) == 4);
  CHECK(until({.uid = "u", .seconds = 1, .transitions = 2, .signature = "released by the next"}, true) == 4);
}

TEST_CASE("a term protects its Lease until its holder releases it or another elector takes over") {
  const std::string term = Term{3, 7, 16, 42, "us"}.to_text();
  CHECK(lease_with("us", 3, term).leader() == Leader{std::string("a\0", 2), "us", 7});
  CHECK(lease_with("", 3, term).protection() == std::chrono::seconds(16));
  CHECK(lease_with("", 3, "").protection() == Duration());
  CHECK(lease_with("", 4, term).protection() == Duration());
  CHECK(lease_with("them", 4, term).protection() == std::chrono::seconds(2));
  CHECK(lease_with("them", 4, term).leader() == Leader{"them", "them", 0});
  CHECK(lease_with("them", 3, term).leader() == Leader{"them", "them", 0});
}

TEST_CASE("times in a Lease have six digits of a fraction") {
  const WallTime time(std::chrono::seconds(86400) + std::chrono::microseconds(GENERATE(0, 50, 999'999)));
  const std::string patch = renewal_patch({}, time);
  const std::size_t at = patch.find("1970-01-02T00:00:00.");
  REQUIRE(at != std::string::npos);
  CHECK(patch.substr(at + 26, 2) == "Z\"");
}

}  // namespace
}  // namespace discovery::backends::kubernetes
