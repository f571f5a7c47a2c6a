// One copy of the service that run.py tests. It also builds with release 0.3.0, without expiring keys.
//
//   service_copy URL[,URL...] ID TTL_SECONDS TOKEN TOKEN_FILE
//
// It reads commands from standard input, and exits cleanly at its end. The log goes to standard error.
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <discovery/agent.h>
#include <discovery/leader.h>
#include <discovery/lock.h>
#include <discovery/shards.h>

namespace {

namespace d = discovery;
using namespace std::chrono_literals;

template <class... Words>
void print_line(std::ostream& out, const Words&... words) {
  std::ostringstream line;
  ((line << words << '\t'), ...);
  line << '\n';
  out << line.str() << std::flush;  // one write, so that threads do not mix their lines
}

/// Seconds of CLOCK_MONOTONIC, which all processes share.
std::string now() {
  return std::to_string(
      std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count());
}

void require(const d::Status& status) {
  if (status.ok()) return;
  print_line(std::cerr, now(), "fatal", status.to_string());
  std::_Exit(1);
}

template <class T>
T value_of(d::Result<T> result) {
  require(result.status());
  return *std::move(result);
}

class Log final : public d::LogSink {
  void write(d::Level level, std::string_view module, std::string_view message) noexcept override {
    if (level >= d::Level::kInfo) print_line(std::cerr, now(), module, message);
  }
};

/// Each time is taken before alive(), so the printed interval lies within the term even if the process
/// pauses.
void record_term(const d::Term& term) {
  const std::string begin = now();
  for (std::string end = begin; term.alive(); end = now()) {
    print_line(std::cout, "term", term.fence(), begin, end);
    term.sleep_for(50ms);
  }
}

/// Empty if the platform registers the service. No report is repeated within its TTL, so a lost one stays
/// visible.
std::optional<d::Registration> register_service(const d::Registry& registry, const std::string& id,
                                                d::Duration lease) {
  const d::ServiceSpec spec{.name = "web",
                            .id = id,
                            .address = "127.0.0.1",
                            .port = 80,
                            .checks = {{.probe = d::TtlCheck{.ttl = 10h}}},
                            .lease = lease};
  for (;; std::this_thread::sleep_for(200ms)) {
    auto added = registry.add(spec, {.timeout = 10s}).get();
    if (added.ok()) return *std::move(added);
    print_line(std::cerr, now(), "add", added.status().to_string());
    if (added.status().code() == d::Code::kFailedPrecondition) return std::nullopt;
  }
}

/// Once the write is acknowledged, prints a time before it began.
template <class Put = d::Put>
void put_expiring(d::Agent& agent, const std::string& key, d::Duration lifetime) {
  if constexpr (requires { &Put::expire_after; }) {
    const std::string begin = now();
    agent.kv()
        .put(Put{.key = key, .value = "x", .expire_after = lifetime})
        .then([key, begin](const auto& written) {
          if (written.ok()) print_line(std::cout, "expiring", key, begin);
        });
  }
}

class Service {
 public:
  Service(d::Agent& agent, const std::string& id, d::Duration ttl)
      : agent_(agent),
        ttl_(ttl),
        registration_(register_service(agent.registry(), id, ttl)),
        peers_(agent.registry().watch("web", {.passing_only = false})),
        shards_(d::watch_shards(agent.registry(), {.service = "web", .count = 16, .id = id})),
        leader_(d::LeaderElection::observe(agent.kv(), "leader")),
        leadership_(value_of(d::lead(agent, {.key = "leader", .value = id, .ttl = ttl}, record_term))) {}

  void run(const std::string& command, const std::string& argument) {
    const auto ignore = [](const auto&) {};
    if (command == "status") print_status(argument);
    if (command == "token") require(agent_.set_token(argument).get().status());
    if (command == "report" && registration_)
      require(registration_->report(argument == "passing" ? d::Health::kPassing : d::Health::kCritical));
    if (command == "put") agent_.kv().put("bulk/" + argument, "x").then(ignore);
    if (command == "expire") put_expiring(agent_, "expiring/" + argument, 2 * ttl_);
    if (command == "get") agent_.kv().get("bulk/" + argument).then(ignore);
    if (command == "block")
      agent_.request({"GET", "/v1/kv/idle?index=9000000000000000&wait=" + argument}).then(ignore);
  }

 private:
  void print_status(const std::string& serial) {
    if (auto finished = leadership_.finished(); finished.ready())
      require({d::Code::kInternal, "the leader loop has ended: " + finished.get().status().to_string()});
    const auto peers = peers_.latest();
    const auto shards = shards_.latest();
    const auto leader = leader_.latest();
    std::ostringstream instances, numbers;
    for (const auto& instance : *peers.value)
      instances << instance->id << '=' << d::to_string(instance->health) << ' ';
    for (const std::uint32_t number : shards.value->numbers) numbers << number << ' ';
    print_line(std::cout, "status", serial, peers.meta.live && shards.meta.live && leader.meta.live,
               leadership_.leading(), leader.value->value_or(d::Leader()).value, instances.str(),
               numbers.str());
  }

  d::Agent& agent_;
  d::Duration ttl_;
  std::optional<d::Registration> registration_;  // destroyed last, so its removal races with ~Agent
  d::Watch<d::Instances> peers_;
  d::Watch<d::Shards> shards_;
  d::Watch<std::optional<d::Leader>> leader_;
  d::Leadership leadership_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 6) return 2;
  std::vector<std::string> urls;
  std::istringstream list(argv[1]);
  for (std::string url; std::getline(list, url, ',');) urls.push_back(url);
  const auto agent = value_of(d::Agent::start(
      {.mode = d::Mode::kRemote, .remote_urls = urls, .token = argv[4], .token_file = argv[5]},
      {.log = std::make_shared<Log>()}));
  Service service(*agent, argv[2], std::chrono::seconds(std::stoi(argv[3])));
  for (std::string command, argument; std::cin >> command >> argument;) service.run(command, argument);
}
