// A program changes its service at random while faults move it between three agents. Afterwards the catalog
// must show the latest state exactly once. DISCOVERY_SEEDS sets the number of seeds, and DISCOVERY_FIRST_SEED
// the first.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/support/environment.h"
#include "tests/unit/sdk/api/web_instances.h"

namespace discovery::api {
namespace {

class MovingService {
 public:
  /// Depending on the seed, none, one, two or all of the agents are agentless servers.
  explicit MovingService(std::uint64_t seed)
      : fleet_(seed, 3, [](agent::Config& config) { config.agentless.enabled = config.server; }),
        random_(seed) {
    AgentOptions options{.mode = Mode::kRemote, .remote_urls = {}};
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      agents_.at(i) = i < seed % 4 ? i : fleet_.add("c" + std::to_string(i + 1));
      const std::string name = fleet_.machine(agents_.at(i)).name();
      options.remote_urls.push_back("http://" + name + ":8500");
      fleet_.world.add_env("agents").set_address(fleet_.machine(agents_.at(i)).address());
    }
    if (below(3) == 0) options.remote_urls = {"http://agents:8500"};
    fleet_.world.run_for(20s);
    host_.emplace(machine_, options);
  }

  void play() {
    add();
    for (int step = 0; step < 12; ++step) {
      inject_fault();
      fleet_.world.run_for(std::array<Duration, 4>{0s, 300ms, 5s, 30s}.at(below(4)));
      if (below(3) > 0) change_service();
    }
    heal();
    fleet_.world.run_for(90s);
  }

  /// What follows the node's name in web_instances().
  std::string expected() const {
    if (!is_registered_) return "";
    return ":" + std::to_string(port_) + (is_in_maintenance_ ? " _service_maintenance:web " : " ");
  }
  std::string actual() {
    const std::string all = web_instances(fleet_);
    note("the catalog has " + all);
    return all.empty() ? all : all.substr(all.find(':'));
  }
  const std::string& history() const { return history_; }

 private:
  std::size_t below(std::size_t bound) { return random_() % bound; }
  void note(const std::string& event) {
    history_ += std::to_string(fleet_.world.now() / 1ms) + " ms: " + event + "\n";
  }

  void inject_fault() {
    const std::size_t agent = agents_.at(below(agents_.size()));
    env::SimEnv& target = fleet_.machine(agent);
    const std::size_t fault = below(8);
    note(std::array{"block ", "block ", "block and reset ", "unblock ", "unblock ", "reset ", "pause ",
                    "restart "}
             .at(fault) +
         target.name());
    if (fault <= 2) fleet_.world.block(machine_, target);
    if (fault == 3 || fault == 4) fleet_.world.unblock(machine_, target);
    if (fault == 2 || fault == 5) fleet_.world.reset_streams(machine_, target);
    if (fault == 6) fleet_.world.pause(target, 3s);
    if (fault == 7) {
      fleet_.crash(agent);
      fleet_.restart(agent);
    }
  }

  void heal() {
    note("unblock all");
    for (const std::size_t agent : agents_) fleet_.world.unblock(machine_, fleet_.machine(agent));
  }

  /// Repeats a call amid further faults, so that its outcome is known.
  void repeat(const std::string& what, const std::function<Status()>& attempt) {
    for (int failures = 0;; ++failures) {
      const Status status = attempt();
      note(what + ": " + status.to_string());
      if (status.ok()) return;
      INFO(history_);
      REQUIRE(failures < 10);
      failures < 3 ? inject_fault() : heal();
      fleet_.world.run_for(below(2) == 0 ? 1s : 45s);
    }
  }

  void add() {
    const Duration lease = below(3) == 0 ? 30s : 0s;
    repeat(lease == 0s ? "add" : "add with a lease", [&] {
      ServiceSpec spec = web_service(++port_, lease);
      if (below(2) == 0) spec.checks.push_back({.probe = TtlCheck{24h}, .initial = Health::kPassing});
      Result<Registration> added = result_of(fleet_, host_->registry().add(spec, {.timeout = 2s}));
      if (!added.ok()) return added.status();
      web_ = *std::move(added);
      // An agent that has restarted may have the check as critical, and a registration keeps that status.
      return spec.checks.empty() ? Status() : web_.report(Health::kPassing);
    });
    is_registered_ = true;
    is_in_maintenance_ = false;
  }

  void change_service() {
    const std::size_t change = web_.id().empty() ? 0 : below(5);
    if (change == 0) return add();
    if (change == 1) {
      note("release");
      return web_.release();
    }
    if (change == 2) {
      note("deregister: " + code_of(fleet_, web_.deregister({.timeout = 2s})));  // the library repeats it
      web_ = {};
      is_registered_ = false;
      return;
    }
    is_in_maintenance_ = !is_in_maintenance_;
    repeat(is_in_maintenance_ ? "start maintenance" : "end maintenance", [&] {
      return result_of(fleet_, web_.set_maintenance(is_in_maintenance_, "", {.timeout = 2s})).status();
    });
  }

  node::Fleet fleet_;
  std::mt19937_64 random_;
  env::SimEnv& machine_ = fleet_.world.add_env("host");
  std::array<std::size_t, 3> agents_{};
  std::optional<FleetHost> host_;
  Registration web_;
  std::uint16_t port_ = 0;
  bool is_registered_ = false;
  bool is_in_maintenance_ = false;
  std::string history_;
};

TEST_CASE("after random moves and changes, the catalog shows the latest state once", "[failover_seeds]") {
  const std::uint64_t first = from_environment("DISCOVERY_FIRST_SEED", 1);
  const std::uint64_t seed = GENERATE_COPY(range(first, first + from_environment("DISCOVERY_SEEDS", 12)));
  MovingService service(seed);
  service.play();
  const std::string actual = service.actual();
  INFO("seed " << seed << "\n" << service.history());
  CHECK(actual == service.expected());
}

}  // namespace
}  // namespace discovery::api
