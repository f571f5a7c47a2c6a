// A candidate for leader_loop.py and bench/leader_failover.py: leader_candidate URL KEY ttl|fast
// Prints "start NANOSECONDS" and "end NANOSECONDS" for each term, by the monotonic clock. SIGTERM stops it.

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <string_view>

#include <discovery/leader.h>

namespace {

void say(const char* event) {
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  std::printf("%s %lld\n", event, static_cast<long long>(now.count()));
  std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  const auto agent = discovery::Agent::start({.mode = discovery::Mode::kRemote, .remote_urls = {argv[1]}});
  if (!agent.ok()) return 2;
  auto leadership =
      discovery::lead(**agent, {.key = argv[2], .fast_failover = std::string_view(argv[3]) == "fast"},
                      [](const discovery::Term& term) {
                        say("start");
                        (void)term.stopped().get();
                        say("end");
                      });
  if (!leadership.ok()) return 2;
  leadership->finished().then([](const discovery::Result<discovery::Unit>&) { kill(getpid(), SIGTERM); });
  int signal = 0;
  sigwait(&signals, &signal);
  leadership->request_stop();
  const discovery::Status status = leadership->finished().get().status();
  std::printf("finished: %s\n", status.to_string().c_str());
  return status.ok() ? 0 : 1;
}
