// A small HTTP service: `greeter NAME [URL]` registers with the discoveryd on this host, calls the other
// copies, takes part in an election, reloads its configuration, and drains on SIGTERM. run_greeters.sh starts
// three, and tests/install/greeter has its unit tests.
#include <csignal>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include <discovery/agent.h>
#include <discovery/leader.h>
#include <discovery/live_config.h>
#include <discovery/resolver.h>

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

/// The service without its sockets. It takes an agent, so that a test can supply one.
class Greeter {
 public:
  Greeter(const discovery::Agent& agent, std::string name, std::function<void(const std::string&)> say)
      : agent_(agent),
        name_(std::move(name)),
        say_(std::move(say)),
        config_(discovery::watch_config_prefix<Settings>(agent.kv(), "greeter/config/", parse_settings)),
        peers_(agent.registry().watch("greeter", {.read = {.filter = "Service.ID != \"" + name_ + "\""}})) {}

  discovery::Status start(std::uint16_t port) {
    if (const auto first = config_.first().get(); !first.ok()) return first.status();
    config_.on_change([this](const auto& update) {
      say_(update.ok() ? "the greeting is " + update->view.value->greeting : update.status().message());
    });

    discovery::ServiceSpec spec{.name = "greeter", .id = name_, .address = "127.0.0.1", .port = port};
    spec.checks.push_back(
        {.probe = discovery::HttpCheck{.url = "http://127.0.0.1:" + std::to_string(port) + "/hello",
                                       .interval = 1s}});
    auto registration = agent_.registry().add(spec).get();
    if (!registration.ok()) return registration.status();
    registration_ = *std::move(registration);

    const auto on_error = [this](const discovery::Status& error) { say_(error.message()); };
    auto leadership = discovery::lead(
        agent_, {.key = "greeter/leader", .value = name_, .fast_failover = true, .on_error = on_error},
        [this](const discovery::Term& term) { write_heartbeats(term); });
    if (!leadership.ok()) return leadership.status();
    leadership_ = *std::move(leadership);
    return {};
  }

  std::string greet() const { return config_.source()().value->greeting + " from " + name_; }
  bool is_alone() const { return peers_.source()().value->empty(); }
  discovery::Resolver peers() const { return discovery::Resolver(peers_, discovery::round_robin()); }
  discovery::Async<discovery::Unit> finished() const { return leadership_->finished(); }

  /// Keep serving during this call, while callers learn of it.
  discovery::Status drain() {
    leadership_->request_stop();
    return registration_.drain(1s).get().status();
  }

 private:
  /// The store refuses the write once this process no longer leads.
  void write_heartbeats(const discovery::Term& term) const {
    say_("leading with fence " + std::to_string(term.fence()));
    for (int beat = 1; term.sleep_for(1s); ++beat) {
      const discovery::Require leading{"greeter/leader", term.session()};
      const discovery::Put heartbeat{"greeter/heartbeat", name_ + " " + std::to_string(beat)};
      (void)agent_.kv().commit({leading, heartbeat}, {.stop = term.stop()}).get();
    }
  }

  const discovery::Agent& agent_;
  const std::string name_;
  const std::function<void(const std::string&)> say_;
  discovery::Watch<Settings> config_;
  discovery::Watch<discovery::Instances> peers_;
  discovery::Registration registration_;
  std::optional<discovery::Leadership> leadership_;
};

}  // namespace

#ifndef GREETER_NO_MAIN
#include <discovery/httplib.h>

namespace {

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

  Greeter greeter(**agent, name, say);
  httplib::Server server;
  server.set_keep_alive_timeout(1).set_tcp_nodelay(true);
  server.Get("/hello", [&](const httplib::Request&, httplib::Response& response) {
    response.set_content(greeter.greet(), "text/plain");
  });
  const int port = server.bind_to_any_port("127.0.0.1");
  if (port < 0) return fail({discovery::Code::kUnavailable, "cannot listen"});

  if (const auto status = greeter.start(static_cast<std::uint16_t>(port)); !status.ok()) return fail(status);
  // An error that ends the election also ends the program.
  greeter.finished().then([main_thread = pthread_self()](const auto& result) {
    if (!result.ok()) pthread_kill(main_thread, SIGINT);
  });

  std::jthread serving([&] { server.listen_after_bind(); });
  std::jthread calling([&](const std::stop_token& stop) {
    const discovery::HttpClient client(greeter.peers());
    for (; !stop.stop_requested(); std::this_thread::sleep_for(500ms)) {
      if (greeter.is_alone()) continue;
      const auto reply = client.get("/hello");
      say(reply.ok() ? "got \"" + reply->body + "\"" : "a call failed: " + reply.status().message());
    }
  });

  int signal = 0;
  sigwait(&signals, &signal);
  calling.request_stop();
  const discovery::Status drained = greeter.drain();
  server.stop();
  say(drained.ok() ? "drained" : drained.message());
  return drained.ok() && greeter.finished().get().ok() ? 0 : 1;
}
#endif
