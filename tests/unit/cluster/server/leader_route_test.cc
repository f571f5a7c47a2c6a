// The consistency mode of reads that a follower forwards.

#include "lib/cluster/server/requests/leader_route.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::server {
namespace {

using namespace std::chrono_literals;

struct ForwardedRead {
  Consistency consistency;
  Async<model::Answer>::Callback done;
};

/// Records reads for the test to answer.
class RecordingLeader final : public model::Backend {
 public:
  explicit RecordingLeader(std::vector<ForwardedRead>& reads) : reads_(reads) {}

  Async<model::Answer> query(model::Query, model::Read read) override {
    return Async<model::Answer>::pending([this, mode = read.consistency](auto done) {
      reads_.push_back({mode, std::move(done)});
    });
  }
  Async<model::Outcome> apply(model::Command, Call) override { return model::no_leader(); }
  Async<model::SessionPtr> renew_session(std::string, Call) override { return model::no_leader(); }
  std::unique_ptr<model::WatchHandle> watch(model::Query, model::Read, model::Sink&) override { return {}; }

 private:
  std::vector<ForwardedRead>& reads_;
};

TEST_CASE("Reads are forwarded as consistent until the new leader has answered one",
          "[server][leader-route]") {
  env::Simulation simulation{7};
  std::vector<ForwardedRead> reads;
  RecordingLeader self(reads);
  LeaderRoute route(
      simulation.add_env("follower"), self,
      [&](const std::string&) { return std::make_unique<RecordingLeader>(reads); }, 7s);
  const Consistency requested = GENERATE(Consistency::kDefault, Consistency::kStale);
  const auto forward = [&](Index min_index = 0) {
    model::Read read;
    read.consistency = requested;
    read.min_index = min_index;
    route.query(model::GetKey{"a"}, read).then([](const Result<model::Answer>&) {});
    return reads.back().consistency;
  };

  route.lead_to(false, "10.0.0.1:8300");
  CHECK(forward() == Consistency::kConsistent);
  CHECK(forward() == Consistency::kConsistent);

  SECTION("an answer ends that until the next leader") {
    reads.front().done(model::Answer{});
    CHECK(forward() == requested);
    route.lead_to(false, "");
    route.lead_to(false, "10.0.0.1:8300");
  }
  SECTION("a refusal does not, and is retried") {
    const char* refusal = GENERATE("node is not the leader", "Not ready to serve consistent reads");
    reads.front().done(model::parse_failure(refusal, /*writes=*/false));
    simulation.run_for(1s);
    CHECK(reads.size() == 3);
  }
  SECTION("an answer from the previous leader does not") {
    route.lead_to(false, "10.0.0.2:8300");
    reads.front().done(model::Answer{});
  }
  SECTION("a blocking query keeps its mode and proves nothing") {
    CHECK(forward(5) == requested);
    reads.back().done(model::Answer{});
  }
  CHECK(forward() == Consistency::kConsistent);
}

}  // namespace
}  // namespace discovery::server
