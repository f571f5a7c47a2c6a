// Registers services, and exits in the way that its first argument names.
//     exiting_service WAY                                        uses the agent of CONSUL_HTTP_ADDR
//     exiting_service WAY embedded|server|client ADDRESS [JOIN]  uses the data directory ADDRESS
// The way "count" returns the number of keys that exit_in_callback() has written, and deletes them.

#include <pthread.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <openssl/ssl.h>

#include <discovery/agent.h>
#include <discovery/c.h>

namespace {

discovery::AgentOptions options_of(const std::vector<std::string>& words) {
  if (words.size() < 3) return *discovery::options_from_environment(std::getenv);
  discovery::AgentOptions options;
  options.node = words[1];
  options.advertise = options.data_dir = words[2];
  options.join.assign(words.begin() + 3, words.end());
  if (words[1] == "client") options.mode = discovery::Mode::kClient;
  if (words[1] == "server") {
    options.mode = discovery::Mode::kServer;
    options.bootstrap_expect = 1;
  }
  return options;
}

int count_last_writes(const discovery::AgentOptions& options) {
  const auto agent = *discovery::Agent::start(options);
  if (!agent->ready({.timeout = std::chrono::seconds(30)}).get().ok()) return -1;
  int count = 0;
  for (;; ++count) {
    const std::string key = "exit/" + std::to_string(count);
    if (!agent->kv().get(key).get()->value->has_value() || !agent->kv().erase(key).get().ok()) return count;
  }
}

struct Service {
  std::unique_ptr<discovery::Agent> agent;
  std::vector<discovery::Registration> registrations;

  void start(const discovery::AgentOptions& options) {
    agent = *discovery::Agent::start(options);
    // Deregistering several needs new connections.
    for (const char* name : {"a", "b", "c", "d"})
      registrations.push_back(*agent->registry().add({.name = name}).get());
    if (!agent->ready({.timeout = std::chrono::seconds(30)}).get().ok()) std::abort();
  }
};

Service global_service;

/// As Python does while it shuts down.
int end_callback_thread() {
  discovery_agent* agent = nullptr;
  discovery_registration* registration = nullptr;
  discovery_watch* watch = nullptr;
  std::promise<void> called;
  const std::future<void> wait = called.get_future();
  std::promise<void>* unanswered = &called;
  const auto callback = [](void* user, discovery_code, const discovery_view*) {
    if (auto* const promise = std::exchange(*static_cast<std::promise<void>**>(user), nullptr))
      promise->set_value();
    pthread_exit(nullptr);
  };
  if (discovery_agent_start(nullptr, environ, nullptr, nullptr, &agent) != DISCOVERY_OK ||
      discovery_agent_set_token(agent, "root", nullptr) != DISCOVERY_OK ||
      discovery_agent_reload(agent, nullptr) != DISCOVERY_OK ||
      discovery_register(agent, "a", nullptr, nullptr, &registration) != DISCOVERY_OK ||
      discovery_service_watch(agent, "a", nullptr, &watch) != DISCOVERY_OK ||
      discovery_watch_on_change(watch, callback, static_cast<void*>(&unanswered)) != DISCOVERY_OK)
    return 1;
  wait.wait();
  discovery_registration_free(registration);
  discovery_watch_free(watch);
  discovery_agent_free(agent);
  return 0;
}

/// Further callbacks would wait for the mutex.
void exit_in_callback(bool of_watch) {
  // Opens connections, so that no TLS handshake has to fit into the second that a stop allows.
  std::array<decltype(global_service.agent->kv().put("", "").future()), 12> writes;
  for (auto& write : writes) write = global_service.agent->kv().put("first", "x").future();
  for (auto& write : writes) write.wait();
  static std::mutex mutex;
  static std::atomic<bool> started = false;
  static const std::jthread reader([](const std::stop_token& stop) {
    while (!stop.stop_requested()) (void)global_service.agent->kv().get("k").get();
  });
  const auto leave = [](const auto&) {
    mutex.lock();
    for (int i = 0; i < 4; ++i)
      global_service.agent->kv().put("exit/" + std::to_string(i), "x").then([](const auto&) {
        mutex.lock();
      });
    std::exit(0);  // NOLINT(concurrency-mt-unsafe): what is tested
  };
  static const std::jthread watcher([=] {
    auto quiet = global_service.agent->registry().watch("none");
    auto watch = global_service.agent->registry().watch("a");
    started.wait(false);
    of_watch ? watch.on_change(leave) : global_service.agent->kv().put("first", "x").then(leave);
    while (quiet.next().get().ok()) {
    }
  });
  started = true;
  started.notify_one();
  pause();
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::string way = words.empty() ? "" : words.front();
  if (way == "count") return count_last_writes(options_of(words));
  if (way == "thread-exit") return end_callback_thread();
  if (way == "openssl-first") OPENSSL_init_ssl(0, nullptr);
  Service local;
  (way == "local" ? local : global_service).start(options_of(words));
  local.registrations.clear();
  if (way.starts_with("in-")) exit_in_callback(way == "in-watch");
  std::exit(0);  // NOLINT(concurrency-mt-unsafe): what is tested
}
