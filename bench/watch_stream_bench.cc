// Watches in remote mode: the delay of a change alone and beside many watches and locks, and the bytes of a
// change in a small and a large service.
//   watch_stream_bench [URL]      default: an agent in this process, over loopback

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <discovery/agent.h>
#include <discovery/lock.h>

namespace {

using namespace std::chrono_literals;
using discovery::Agent;
using Clock = std::chrono::steady_clock;

constexpr int kWatches = 10'000;
constexpr int kLocks = 1'000;
constexpr int kTurns = 5;
constexpr int kChanges = 200;

template <class T>
T must(discovery::Result<T> result) {
  if (result.ok()) return *std::move(result);
  std::fprintf(stderr, "%s\n", result.status().to_string().c_str());
  std::_Exit(1);
}

std::unique_ptr<Agent> connect_to(const std::string& url) {
  auto agent = must(Agent::start({.mode = discovery::Mode::kRemote, .remote_urls = {url}}));
  must(agent->ready({.timeout = 30s}).get());
  return agent;
}

/// Appends the times from the start of a write to the arrival of its view, in microseconds.
void time_changes(Agent& watcher, Agent& writer, std::vector<double>& times) {
  auto watch = watcher.kv().watch_key("bench/config");
  must(watch.next().get());
  for (int i = 0; i < kChanges; ++i) {
    std::this_thread::sleep_for(2ms);
    const std::string value = std::to_string(times.size());
    const Clock::time_point start = Clock::now();
    writer.kv().put("bench/config", value).then([](const auto& /*index*/) {});
    while (must(watch.next().get()).view.value->value_or(discovery::KvPair()).value != value) {
    }
    times.push_back(std::chrono::duration<double, std::micro>(Clock::now() - start).count());
  }
}

/// Half of the watches are of keys, and half of services.
void time_changes_in_crowd(const std::string& url, Agent& writer, std::vector<double>& times) {
  const auto agent = connect_to(url);
  std::vector<discovery::Watch<std::optional<discovery::KvPair>>> keys;
  std::vector<discovery::Watch<discovery::Instances>> services;
  for (int i = 0; i < kWatches / 2; ++i) {
    keys.push_back(agent->kv().watch_key("bench/key/" + std::to_string(i)));
    services.push_back(agent->registry().watch("service-" + std::to_string(i)));
  }
  for (const auto& watch : keys) must(watch.first().get());
  for (const auto& watch : services) must(watch.first().get());
  const discovery::Session session = must(agent->open_session().get());
  std::vector<discovery::Held> locks;
  locks.reserve(kLocks);
  for (int i = 0; i < kLocks; ++i)
    locks.push_back(must(discovery::Lock(session, "bench/lock/" + std::to_string(i)).acquire().get()));
  std::this_thread::sleep_for(500ms);
  time_changes(*agent, writer, times);
  for (discovery::Held& lock : locks) must(lock.release().get());
}

double stream_bytes(Agent& agent) {
  for (const discovery::Metric& metric : must(agent.metrics().get())) {
    if (metric.name.ends_with("remote.stream_bytes")) return metric.value;
  }
  return 0;
}

double bytes_per_change(const std::string& url, Agent& writer, int instances) {
  const std::string name = "fleet-" + std::to_string(instances);
  const auto add = [&](int number, int port) {
    const std::string node = name + "-" + std::to_string(number);
    const std::string body = R"({"Node":")" + node + R"(","Address":"192.0.2.1","Service":{"Service":")" +
                             name + R"(","Port":)" + std::to_string(port) +
                             R"(},"Check":{"Name":"up","Status":"passing"}})";
    must(writer.request({"PUT", "/v1/catalog/register", body}).get());
  };
  for (int i = 0; i < instances; ++i) add(i, 1000);
  const auto agent = connect_to(url);
  auto watch = agent->registry().watch(name);
  must(watch.next().get());
  const double before = stream_bytes(*agent);
  for (int i = 0; i < kChanges; ++i) {
    add(i * 37 % instances, 2000 + i);
    must(watch.next().get());
  }
  return (stream_bytes(*agent) - before) / kChanges;
}

double percentile(std::vector<double> times, std::size_t percent) {
  std::sort(times.begin(), times.end());
  return times[times.size() * percent / 100];
}

}  // namespace

int main(int argc, char** argv) {
  const auto own = argc > 1 ? nullptr : must(Agent::start({.http_listen = "127.0.0.1:0"}));
  const std::string url = own ? own->http_address() : argv[1];
  const auto writer = connect_to(url);
  std::vector<double> alone;
  std::vector<double> crowded;
  for (int turn = 0; turn < kTurns; ++turn) {  // in turns, because the machine's speed drifts
    std::this_thread::sleep_for(500ms);
    time_changes(*connect_to(url), *writer, alone);
    time_changes_in_crowd(url, *writer, crowded);
  }
  for (const std::size_t percent : {50U, 99U}) {
    const double base = percentile(alone, percent);
    const double beside = percentile(crowded, percent);
    std::printf("p%zu of a change: %.0f us alone, %.0f us beside %d watches and %d locks: %.2f (target: 2)\n",
                percent, base, beside, kWatches, kLocks, beside / base);
  }
  const double small = bytes_per_change(url, *writer, 10);
  const double large = bytes_per_change(url, *writer, 10'000);
  std::printf("bytes of a change: %.0f with 10 instances, %.0f with 10,000: %.2f (target: 2)\n", small, large,
              large / small);
}
