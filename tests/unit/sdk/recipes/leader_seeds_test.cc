// Three hosts, each with a client agent and a candidate with fast failover, under random faults. No two
// candidates may lead at once. DISCOVERY_SEEDS sets the number of seeds, and DISCOVERY_FIRST_SEED the first.

#include <array>
#include <cstdint>
#include <random>

#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

class FaultyElection {
 public:
  explicit FaultyElection(std::uint64_t seed) : world_(seed), random_(seed) {
    world_.set_link({.max_delay = 5ms, .loss = 0.005});
    for (std::size_t i = 0; i < servers_.size(); ++i) start_server(i);
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      hosts_[i].name = "host" + std::to_string(i);
      start_agent(hosts_[i]);
      start_program(hosts_[i]);
    }
  }

  void play() {
    constexpr int kFaults = 6;
    for (int i = 0; i < kFaults; ++i) {
      REQUIRE(run(2min, [&] { return leader() != nullptr; }));
      // Mostly the leader, and sometimes before the previous fault has worn off.
      Host& victim = below(4) == 0 ? hosts_[below(hosts_.size())] : *leader();
      run(up_to(6s));
      inject(victim);
    }
    run(45s);
    REQUIRE(run(2min, [&] { return leader() != nullptr; }));
    for (Host& host : hosts_) REQUIRE_FALSE(host.leadership->finished().ready());
  }

  std::size_t terms() const { return terms_; }

 private:
  struct Host {
    std::string name;
    std::unique_ptr<Agent> agent;
    std::unique_ptr<Agent> program;
    std::optional<Leadership> leadership;
    std::optional<Term> term;  // while its function runs
    Async<Unit>::Callback finish;
    std::optional<Duration> finish_at;
    bool paused_in_term = false;
  };

  std::uint64_t below(std::uint64_t bound) { return random_() % bound; }
  Duration up_to(Duration most) { return Duration(below(static_cast<std::uint64_t>(most.count()))); }
  static std::string server_name(std::size_t i) { return "server" + std::to_string(i); }

  void start_server(std::size_t i) {
    servers_[i] = value_of(world_.start(
        {.mode = Mode::kServer, .data_dir = "/data", .join = seeds_, .bootstrap_expect = 3}, server_name(i)));
  }

  void start_agent(Host& host) {
    host.agent = value_of(world_.start(
        {.mode = Mode::kClient, .data_dir = "/data", .http_listen = "127.0.0.1:8500", .join = seeds_},
        host.name));
  }

  void start_program(Host& host) {
    host.program = value_of(world_.start({.mode = Mode::kRemote}, host.name));
    const auto work = [this, &host](const Term& term) {
      if (term.fence() <= fence_) violation_ = "a fence did not increase";
      fence_ = term.fence();
      ++terms_;
      host.term = term;
      host.paused_in_term = false;
      return Async<Unit>::pending([&host](Async<Unit>::Callback done) { host.finish = std::move(done); });
    };
    host.leadership = value_of(lead_async(*host.program, {.key = "leader", .fast_failover = true}, work));
  }

  static void forget_program(Host& host) {
    host.leadership.reset();
    host.term.reset();
    host.finish = nullptr;
    host.finish_at.reset();
  }

  Host* leader() {
    for (Host& host : hosts_) {
      if (host.term && host.term->alive()) return &host;
    }
    return nullptr;
  }

  /// A function keeps working for half a second after its stop. After a pause, only alive() can protect it.
  void after_event() {
    int working = 0;
    for (Host& host : hosts_) {
      if (!host.term) continue;
      working += !host.paused_in_term || host.term->alive() ? 1 : 0;
      if (!host.finish_at && host.term->stop().stop_requested()) host.finish_at = world_.now() + 500ms;
      if (!host.finish_at || world_.now() < *host.finish_at || world_.paused(host.name)) continue;
      host.term.reset();
      host.finish_at.reset();
      std::exchange(host.finish, nullptr)(Unit{});
    }
    if (working > 1) violation_ = "two leaders";
  }

  bool run(
      Duration limit, const std::function<bool()>& reached = [] { return false; }) {
    const bool result = world_.run_until(
        [&] {
          after_event();
          return !violation_.empty() || reached();
        },
        limit);
    INFO("at " << world_.now() / 1ms << " ms, after" << history_);
    if (!violation_.empty()) FAIL(violation_);
    return result;
  }

  void cut_from_servers(const Host& host, Duration span) {
    for (const std::string& server : seeds_) world_.cut(host.name, server);
    run(span);
    for (const std::string& server : seeds_) world_.mend(host.name, server);
  }

  void inject(Host& host) {
    const std::uint64_t fault = below(8);
    history_ += " " + std::to_string(fault) + "@" + host.name;
    switch (fault) {
      case 0:  // the program is killed
        host.program.reset();
        forget_program(host);
        run(up_to(3s));
        return start_program(host);
      case 1:  // the host loses power
        world_.crash(std::move(host.program));
        world_.crash(std::move(host.agent));
        forget_program(host);
        run(up_to(40s));
        start_agent(host);
        return start_program(host);
      case 2:  // the host is paused
        host.paused_in_term = true;
        world_.pause(host.name, 1ms + up_to(45s));
        run(1min, [&] { return !world_.paused(host.name); });
        return;
      case 3:  // the program loses its connections to the agent
        world_.cut(host.name, host.name);
        run(up_to(45s));
        return world_.mend(host.name, host.name);
      case 4:
        return cut_from_servers(host, up_to(45s));
      case 5:  // the agent restarts
        host.agent.reset();
        run(up_to(below(2) == 0 ? 4s : 40s));
        return start_agent(host);
      case 6:  // the program shuts down
        host.leadership->request_stop();
        REQUIRE(run(1min, [&] { return host.leadership->finished().ready(); }));
        forget_program(host);
        return start_program(host);
      default:
        return below(2) == 0 ? crash_server() : leave_and_rejoin(host);
    }
  }

  void crash_server() {
    const std::size_t i = below(servers_.size());
    world_.crash(std::move(servers_[i]));
    run(up_to(20s));
    start_server(i);
  }

  /// Leaving ends the node's sessions, and the program is not told.
  void leave_and_rejoin(Host& host) {
    world_.cut(host.name, host.name);
    const auto left = std::make_shared<bool>(false);
    host.agent->leave().then([left](const Result<Unit>&) { *left = true; });
    REQUIRE(run(1min, [&] { return *left; }));
    host.agent.reset();
    run(up_to(2s));
    below(2) == 0 ? crash_server() : void(run(up_to(20s)));
    world_.mend(host.name, host.name);
    start_agent(host);
  }

  World world_;
  std::mt19937_64 random_;
  const std::vector<std::string> seeds_{server_name(0), server_name(1), server_name(2)};
  std::uint64_t fence_ = 0;
  std::size_t terms_ = 0;
  std::string violation_, history_;
  std::array<std::unique_ptr<Agent>, 3> servers_;
  std::array<Host, 3> hosts_;
};

TEST_CASE("no two candidates lead at once", "[seeds]") {
  const std::uint64_t first = from_environment("DISCOVERY_FIRST_SEED", 1);
  const std::uint64_t count = from_environment("DISCOVERY_SEEDS", 24);
  std::size_t terms = 0;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    INFO("seed " << seed);
    FaultyElection election(seed);
    election.play();
    terms += election.terms();
  }
  CHECK(terms >= 2 * count);
  if (count > 100) WARN(count << " seeds, " << terms << " terms");
}

}  // namespace
}  // namespace discovery::recipes_test
