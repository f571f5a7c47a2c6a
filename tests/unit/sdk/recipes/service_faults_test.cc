// Copies of a whole service, in each mode, under random faults. They register, report, watch, lead and own
// shards. tests/service_faults does the same with real processes. The seeds are set as for
// leader_seeds_test.cc.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <random>
#include <set>
#include <span>

#include <discovery/shards.h>

#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

class FaultyService {
 public:
  explicit FaultyService(std::uint64_t seed)
      : world_(seed), random_(seed), mode_(kModes[seed % std::size(kModes)]), uses_acls_(below(4) > 0) {
    world_.set_link(kNormalLink);
    for (int i = 0; i < (mode_ == Mode::kEmbedded ? 1 : 3); ++i) {
      Copy& copy = copies_.emplace_back();
      const std::string number = std::to_string(i);
      copy.server_machine = "server" + number;
      copy.agent_machine = holds_state() ? copy.server_machine : "node" + number;
      copy.machine = mode_ == Mode::kRemote ? "program" + number : copy.agent_machine;
      servers_.push_back(copy.server_machine);
    }
    for (Copy& copy : copies_) {
      if (!holds_state()) start_server(copy);
      if (mode_ == Mode::kRemote) start_sidecar(copy);
      start_program(copy);
    }
    admin_ = value_of(world_.start(
        {.mode = Mode::kRemote, .remote_urls = {"http://server0:8500"}, .token = token_}, "admin"));
    for (Copy& copy : copies_) serve(copy);
  }

  void play() {
    expect_convergence();
    for (int round = 0; round < 3; ++round) {
      if (below(3) == 0) flood_from_leader();
      for (std::uint64_t faults = 1 + below(3); faults > 0; --faults) inject(copies_[below(copies_.size())]);
      expect_convergence();
    }
  }

 private:
  static constexpr Mode kModes[] = {Mode::kRemote, Mode::kClient, Mode::kRemote,
                                    Mode::kServer, Mode::kRemote, Mode::kEmbedded};
  static constexpr testing::Link kNormalLink{.max_delay = 5ms, .loss = 0.005};
  static constexpr const char* kRoot = "00000000-0000-0000-0000-00000000aaaa";
  static constexpr std::uint32_t kShards = 16;
  using Catalog = std::map<std::string, Health>;

  struct Copy {
    std::string machine, agent_machine, server_machine, id;
    std::unique_ptr<Agent> server, sidecar, program;
    Registration registration;
    Health health = Health::kPassing;
    std::optional<Watch<Instances>> peers;
    std::optional<Watch<Shards>> shards;
    std::optional<Leadership> leadership;
  };

  std::uint64_t below(std::uint64_t bound) { return random_() % bound; }
  Duration up_to(Duration most) { return 1ms + Duration(below(static_cast<std::uint64_t>(most.count()))); }
  bool holds_state() const { return mode_ == Mode::kServer || mode_ == Mode::kEmbedded; }

  AgentOptions options_for(Mode mode) const {
    AgentOptions options{.mode = mode, .data_dir = "/data", .http_listen = "0.0.0.0:8500"};
    if (mode != Mode::kEmbedded) options.join = servers_;
    if (mode == Mode::kServer) options.bootstrap_expect = 3;
    if (uses_acls_)
      options.acl = {.enabled = true,
                     .initial_management_token = mode == Mode::kClient ? "" : kRoot,
                     .agent_token = kRoot};
    return options;
  }
  void start_server(Copy& copy) {
    copy.server = value_of(world_.start(options_for(Mode::kServer), copy.server_machine));
  }
  void start_sidecar(Copy& copy) {
    copy.sidecar = value_of(world_.start(options_for(Mode::kClient), copy.agent_machine));
  }
  void start_program(Copy& copy) {
    AgentOptions options =
        mode_ != Mode::kRemote
            ? options_for(mode_)
            : AgentOptions{.mode = mode_, .remote_urls = {"http://" + copy.agent_machine + ":8500"}};
    options.token = token_;
    copy.program = value_of(world_.start(options, copy.machine));
  }

  void serve(Copy& copy) {
    if (copy.id.empty() || below(2) == 0) copy.id = "web" + std::to_string(++serial_);
    Registry registry = copy.program->registry();
    copy.peers.emplace(registry.watch("web", {.passing_only = false}));
    copy.shards.emplace(watch_shards(registry, {.service = "web", .count = kShards, .id = copy.id}));
    copy.leadership = value_of(lead_async(*copy.program, {.key = "leader"}, [this](const Term& term) {
      if (term.fence() <= std::exchange(fence_, term.fence())) violation_ = "a fence did not increase";
      return term.stopped();
    }));
    // No report is repeated within the TTL, so a lost one stays visible.
    const ServiceSpec spec{
        .name = "web", .id = copy.id, .checks = {{.probe = TtlCheck{.ttl = 10h}}}, .lease = 6s};
    repeat("a registration", [&] {
      Result<Registration> added = wait(registry.add(spec));
      if (!added.ok()) return false;
      copy.registration = *std::move(added);
      return true;
    });
    report(copy);
    run(2s);
  }

  void report(Copy& copy) {
    for (std::uint64_t reports = 1 + below(3); reports > 0; --reports) {
      copy.health = below(3) == 0 ? Health::kCritical : Health::kPassing;
      REQUIRE(copy.registration.report(copy.health).ok());
    }
  }

  void restart_program(Copy& copy, bool crashes) {
    if (crashes) {
      world_.crash(std::move(copy.program));
    } else {
      copy.leadership->request_stop();
      require(wait(copy.leadership->finished()).ok(), "the leader loop had failed");
      (void)wait(copy.registration.deregister());
    }
    copy.leadership.reset();
    copy.shards.reset();
    copy.peers.reset();
    copy.registration = Registration();
    copy.program.reset();
    run(up_to(20s));
    start_program(copy);
    serve(copy);
  }

  /// The previous token is deleted before or after the copies get the next one.
  void rotate_token(bool late) {
    if (!uses_acls_) return;
    expect_convergence();  // a refusal before a candidate's first wait would rightly end it
    std::string secret, accessor;
    repeat("a new token", [&] {
      const std::string rest = "0000000-0000-0000-0000-" + std::to_string(100000000000 + ++serial_);
      secret = "a" + rest;
      accessor = "b" + rest;
      return admin_status({"PUT", "/v1/acl/token",
                           R"({"SecretID":")" + secret + R"(","AccessorID":")" + accessor +
                               R"(","Policies":[{"Name":"global-management"}]})"}) == 200;
    });
    const std::string previous = std::exchange(accessor_, accessor);
    token_ = secret;
    for (const bool deletes : {late, !late}) {
      if (deletes && !previous.empty())
        repeat("a deletion", [&] { return admin_status({"DELETE", "/v1/acl/token/" + previous}) < 500; });
      for (Copy& copy : copies_) {
        if (!deletes) REQUIRE(wait(copy.program->set_token(token_)).ok());
        report(copy);
      }
      run(1s + up_to(15s));
    }
  }

  int admin_status(ApiRequest request) {
    const Result<ApiResponse> response = wait(admin_->request(std::move(request)));
    return response.ok() ? response->status : 500;
  }

  void flood_from_leader() {
    history_ += " flood";
    run(15s);  // until earlier faults can no longer end the term
    expect_convergence();
    Copy& copy = *std::ranges::find_if(copies_, is_leading);
    const std::uint64_t fence = fence_;
    if (mode_ == Mode::kRemote)
      world_.set_link(copy.machine, copy.agent_machine, {.min_delay = 200ms, .max_delay = 250ms});
    for (int i = 0; i < 8; ++i)
      copy.program->request({"GET", "/v1/kv/idle?index=9000000000000000&wait=12s"}).then([](const auto&) {});
    for (int i = 0; i < 250; ++i)
      copy.program->kv().put("bulk/" + std::to_string(i), "x").then([](const auto&) {});
    run(15s);
    require(is_leading(copy) && fence == fence_, "a flood ended the term");
    world_.set_link(copy.machine, copy.agent_machine, kNormalLink);
  }

  /// The copy reports twice in the meantime.
  void endure(Copy& copy, Duration most) {
    for (int half = 0; half < 2; ++half) {
      if (!world_.paused(copy.machine)) report(copy);
      run(up_to(most / 2));
    }
  }

  void inject(Copy& copy) {
    const std::uint64_t fault = below(9);
    history_ += " " + std::to_string(fault) + "@" + copy.machine + "/" + std::to_string(world_.now() / 1s);
    if (fault <= 1) {
      restart_program(copy, fault == 1);
    } else if (fault == 2) {
      for (int i = 0; i < 3; ++i) rotate_token(below(3) == 0);
    } else if (fault == 3) {
      const std::string& machine = below(3) == 0 ? copy.machine : copy.agent_machine;
      world_.pause(machine, up_to(40s));
      endure(copy, 20s);
      run(1min, [&] { return !world_.paused(machine); });
    } else if (fault == 4) {
      std::vector<std::string> others = servers_;
      if (copy.sidecar && below(2) == 0) others = {copy.machine};
      for (const std::string& other : others) world_.cut(copy.agent_machine, other);
      endure(copy, 60s);
      for (const std::string& other : others) world_.mend(copy.agent_machine, other);
    } else if (fault == 5 && copy.server) {
      world_.crash(std::move(copy.server));
      endure(copy, 20s);
      start_server(copy);
    } else if (fault <= 7 && copy.sidecar) {
      fault == 6 ? copy.sidecar.reset() : world_.crash(std::move(copy.sidecar));
      endure(copy, 30s);
      start_sidecar(copy);
    } else {
      const std::string& other = copy.sidecar ? copy.agent_machine : servers_[below(servers_.size())];
      world_.set_link(copy.machine, other, {.max_delay = 3s, .loss = 0.2});
      endure(copy, 30s);
      world_.set_link(copy.machine, other, kNormalLink);
    }
  }

  static bool is_leading(const Copy& copy) { return copy.leadership && copy.leadership->leading(); }

  /// An instance that has crashed stays critical until the agent removes it.
  static bool shows(const View<Instances>& view, const Catalog& wanted, bool exactly) {
    Catalog found;
    for (const auto& instance : *view.value) {
      if (exactly || wanted.contains(instance->id) || instance->health != Health::kCritical)
        found[instance->id] = instance->health;
    }
    return view.meta.live && found == wanted;
  }

  /// Empty if all is as it should be.
  std::string divergence(bool exactly) {
    Catalog wanted;
    for (const Copy& copy : copies_) wanted[copy.id] = copy.health;
    const auto catalog = wait(admin_->registry().find("web", {.passing_only = false}));
    if (!catalog.ok() || !shows(*catalog, wanted, exactly))
      return "the catalog differs from the last reports";
    std::multiset<std::uint32_t> owned;
    bool has_worker = false;
    for (Copy& copy : copies_) {
      if (copy.leadership->finished().ready())
        return "a leader loop has ended: " + copy.leadership->finished().get().status().to_string();
      if (!shows(copy.peers->latest(), wanted, exactly))
        return "the view of " + copy.machine + " is not current";
      for (const std::uint32_t shard : copy.shards->latest().value->numbers) owned.insert(shard);
      has_worker |= copy.health == Health::kPassing;
    }
    for (std::uint32_t shard = 0; shard < kShards; ++shard) {
      if (owned.count(shard) != (has_worker ? 1 : 0)) return "a shard has the wrong number of owners";
    }
    return std::ranges::any_of(copies_, is_leading) ? "" : "nobody leads";
  }

  void expect_convergence() {
    for (const bool exactly : {false, true}) {
      const Duration deadline = world_.now() + 90s;
      for (std::string problem; !(problem = divergence(exactly)).empty(); run(2s))
        require(world_.now() < deadline, problem);
    }
  }

  void repeat(const std::string& what, const std::function<bool()>& attempt) {
    for (const Duration deadline = world_.now() + 2min; !attempt(); run(1s))
      require(world_.now() < deadline, "timed out on " + what);
  }

  template <class T>
  Result<T> wait(Async<T> operation) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    operation.then([result](Result<T> value) { result->emplace(std::move(value)); });
    run(2min, [&] { return result->has_value(); });
    require(result->has_value(), "an operation did not complete");
    return std::move(**result);
  }

  void run(Duration limit, const std::function<bool()>& reached = {}) {
    world_.run_until(
        [&] {
          if (std::ranges::count_if(copies_, is_leading) > 1) violation_ = "two leaders";
          return !violation_.empty() || (reached && reached());
        },
        limit);
    require(violation_.empty(), violation_);
  }

  void require(bool holds, const std::string& problem) {
    if (holds) return;
    std::string logs;
    for (const Copy& copy : copies_) {
      for (const std::string& machine : std::set{copy.machine, copy.agent_machine}) {
        const std::vector<std::string> lines = world_.log(machine);
        for (const std::string& line : std::span(lines).last(std::min<std::size_t>(lines.size(), 8)))
          logs.append("\n").append(machine).append(" ").append(line);
      }
    }
    FAIL(problem << " at " << world_.now() / 1s << " s, after" << history_ << logs);
  }

  World world_;
  std::mt19937_64 random_;
  const Mode mode_;
  const bool uses_acls_;
  std::vector<std::string> servers_;
  std::string token_ = uses_acls_ ? kRoot : "";
  std::string accessor_, violation_, history_;
  std::uint64_t fence_ = 0, serial_ = 0;
  std::unique_ptr<Agent> admin_;
  std::deque<Copy> copies_;
};

TEST_CASE("a whole service converges after faults", "[service]") {
  const std::uint64_t first = from_environment("DISCOVERY_FIRST_SEED", 1);
  const std::uint64_t seed = GENERATE_COPY(range(first, first + from_environment("DISCOVERY_SEEDS", 12)));
  DYNAMIC_SECTION("seed " << seed) { FaultyService(seed).play(); }
}

}  // namespace
}  // namespace discovery::recipes_test
