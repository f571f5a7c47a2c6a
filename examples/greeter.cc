// A small HTTP service: `greeter NAME [URL]` registers with the discoveryd on this host, calls the other
// copies, takes part in an election, reloads its configuration, and drains on SIGTERM. run_greeters.sh starts
// three.
#include <csignal>
#include <cstdio>
#include <string>
#include <thread>

#include <discovery/agent.h>
#include <discovery/httplib.h>
#include <discovery/leader.h>
#include <discovery/live_config.h>

using namespace std::chrono_literals;

namespace {

struct Settings {
  std::string greeting = "Hello";
};

discovery::Result<Settings> parse_settings(const discovery::Labels& values) {
  Settings settings;
  if (const auto found = values.find("greeting"); found != values.end()) settings.greeting = found->second;
  if (settings.greeting.empty() || settings.greeting.size() > 40)
    return discovery::invalid_argument("greeting must have 1 to 40 characters");
  return settings;
}

/// Call it before any thread starts, so that only sigwait() gets these signals.
sigset_t block_stop_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  return signals;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::fprintf(stderr, "usage: %s NAME [URL]\n", argv[0]);
    return 2;
  }
  const std::string name = argv[1];
  const auto say = [&](const std::string& text) {
    std::printf("%s: %s\n", name.c_str(), text.c_str());
    std::fflush(stdout);
  };
  const auto fail = [&](const discovery::Status& status) {
    say(status.to_string());
    return 1;
  };

  const sigset_t signals = block_stop_signals();
  const auto agent = discovery::Agent::start(
      {.mode = discovery::Mode::kRemote, .remote_urls = {argc > 2 ? argv[2] : "127.0.0.1:8500"}});
  if (!agent.ok()) return fail(agent.status());
  if (const auto ready = (*agent)->ready({.timeout = 30s}).get(); !ready.ok()) return fail(ready.status());
  discovery::KVStore kv = (*agent)->kv();

  auto config = discovery::watch_config_prefix<Settings>(kv, "greeter/config/", parse_settings);
  if (const auto first = config.first().get(); !first.ok()) return fail(first.status());
  config.on_change([&](const auto& update) {
    say(update.ok() ? "the greeting is " + update->view.value->greeting : update.status().message());
  });

  httplib::Server server;
  server.set_keep_alive_timeout(1).set_tcp_nodelay(true);
  server.Get("/hello", [&](const httplib::Request&, httplib::Response& response) {
    thread_local auto settings = config.reader();
    response.set_content(settings.latest().value->greeting + " from " + name, "text/plain");
  });
  const int port = server.bind_to_any_port("127.0.0.1");
  if (port < 0) return fail({discovery::Code::kUnavailable, "cannot listen"});

  discovery::ServiceSpec spec{
      .name = "greeter", .id = name, .address = "127.0.0.1", .port = static_cast<std::uint16_t>(port)};
  spec.checks.push_back({.probe = discovery::HttpCheck{
                             .url = "http://127.0.0.1:" + std::to_string(port) + "/hello", .interval = 1s}});
  auto registration = (*agent)->registry().add(spec).get();
  if (!registration.ok()) return fail(registration.status());

  // The leader keeps a heartbeat in the store, which refuses the write once it no longer leads.
  const auto on_error = [&](const discovery::Status& error) { say(error.message()); };
  auto leadership = discovery::lead(
      **agent, {.key = "greeter/leader", .value = name, .fast_failover = true, .on_error = on_error},
      [&](const discovery::Term& term) {
        say("leading with fence " + std::to_string(term.fence()));
        for (int beat = 1; term.sleep_for(1s); ++beat) {
          (void)kv
              .commit({discovery::Require{"greeter/leader", term.session()},
                       discovery::Put{"greeter/heartbeat", name + " " + std::to_string(beat)}},
                      {.stop = term.stop()})
              .get();
        }
      });
  if (!leadership.ok()) return fail(leadership.status());
  // An error that ends the election also ends the program.
  leadership->finished().then([main_thread = pthread_self()](const auto& result) {
    if (!result.ok()) pthread_kill(main_thread, SIGINT);
  });

  std::jthread serving([&] { server.listen_after_bind(); });
  std::jthread calling([&](const std::stop_token& stop) {
    auto others =
        (*agent)->registry().watch("greeter", {.read = {.filter = "Service.ID != \"" + name + "\""}});
    const auto current = others.source();
    const discovery::HttpClient client(discovery::Resolver(std::move(others), discovery::round_robin()));
    for (; !stop.stop_requested(); std::this_thread::sleep_for(500ms)) {
      if (current().value->empty()) continue;
      const auto reply = client.get("/hello");
      say(reply.ok() ? "got \"" + reply->body + "\"" : "a call failed: " + reply.status().message());
    }
  });

  int signal = 0;
  sigwait(&signals, &signal);
  calling.request_stop();
  leadership->request_stop();
  const auto drained = registration->drain(1s).get();  // serves on while callers learn of it
  server.stop();
  say(drained.ok() ? "drained" : drained.status().message());
  return drained.ok() && leadership->finished().get().ok() ? 0 : 1;
}
