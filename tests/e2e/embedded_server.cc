// A server for embedded_faults.py and embedded_mixed.py. It writes keys and increments a counter under a
// lock, and prints what was acknowledged. It stops in order at the end of its standard input.
//
//     embedded_server CONFIG_FILE...

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>

#include <discovery/agent.h>
#include <discovery/lock.h>

namespace discovery {
namespace {

using namespace std::chrono_literals;

struct StderrLog final : LogSink {
  void write(Level level, std::string_view, std::string_view message) noexcept override {
    if (wants(level)) std::fprintf(stderr, "%.*s\n", static_cast<int>(message.size()), message.data());
  }
  bool wants(Level level) const noexcept override { return level >= Level::kInfo; }
};

void report(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

void write_keys(const std::stop_token& stop, Agent* agent) {
  const std::string prefix = "load/" + *agent->node().get() + "-";
  while (!stop.stop_requested()) {
    const std::string key =
        prefix + std::to_string(std::chrono::steady_clock::now().time_since_epoch().count());
    if (agent->kv().put(key, "1", {.timeout = 2s}).get().ok()) report("put " + key);
    std::this_thread::sleep_for(30ms);
  }
}

/// Only the lock protects the counter: two holders at once would write the same number.
bool increment(Agent& agent, const Session& session) {
  auto held = Lock(session, "lock").acquire({.timeout = 2s}).get();
  if (!held.ok()) return false;
  const std::string fence = std::to_string(held->fence());
  report("held " + fence);
  const auto counter = agent.kv().get("counter", {.consistency = Consistency::kConsistent}).get();
  if (!counter.ok()) return false;
  const std::string next = std::to_string(*counter->value ? std::stol((*counter->value)->value) + 1 : 1);
  if (!agent.kv().commit({Require{"lock", session.id()}, Put{"counter", next}}).get().ok()) return false;
  report("counted " + fence + " " + next);
  return held->release().get().ok();
}

void contend(const std::stop_token& stop, Agent* agent) {
  while (!stop.stop_requested()) {
    std::this_thread::sleep_for(100ms);
    const auto session = agent->open_session({.ttl = 10s}, {.timeout = 2s}).get();
    while (session.ok() && !stop.stop_requested() && increment(*agent, *session))
      std::this_thread::sleep_for(50ms);
  }
}

}  // namespace
}  // namespace discovery

int main(int argc, char** argv) {
  const auto options = discovery::options_from_environment(
      std::getenv,
      {.mode = discovery::Mode::kServer, .config_files = std::vector<std::string>(argv + 1, argv + argc)});
  const auto agent = discovery::Agent::start(*options, {.log = std::make_shared<discovery::StderrLog>()});
  if (!agent.ok()) {
    std::cerr << agent.status().to_string() << '\n';
    return 1;
  }
  const auto cluster = (*agent)->watch_cluster();
  const std::jthread writer(discovery::write_keys, agent->get());
  const std::jthread contender(discovery::contend, agent->get());
  while (std::getchar() != EOF) {
  }
}
