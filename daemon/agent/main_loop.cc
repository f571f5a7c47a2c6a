#include "daemon/agent/main_loop.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <string>
#include <system_error>
#include <utility>

namespace discovery {
namespace {

Status failure(const char* what) {
  return {Code::kResourceExhausted, std::string(what) + ": " + std::generic_category().message(errno)};
}

}  // namespace

Result<std::unique_ptr<MainLoop>> MainLoop::create() {
  constexpr std::array kSignals = {SIGINT, SIGTERM, SIGHUP, SIGUSR1};
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : kSignals) sigaddset(&set, signal);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  for (const int signal : kSignals) std::signal(signal, SIG_DFL);  // ignored signals may not be received
  std::unique_ptr<MainLoop> loop(new MainLoop);
  loop->signals_ = os::SignalReceiver::open(kSignals);
  if (!loop->signals_) return failure("cannot wait for signals");
  loop->wakeups_ = os::Event::open();
  if (!loop->wakeups_) return failure("cannot create an event descriptor");
  return loop;
}

void MainLoop::post(std::function<void()> task) {
  {
    const std::lock_guard lock(mutex_);
    tasks_.push_back(std::move(task));
  }
  wakeups_->set();
}

void MainLoop::stop(int code) {
  post([this, code] {
    const std::lock_guard lock(mutex_);
    if (!code_) code_ = code;
  });
}

void MainLoop::run_tasks() {
  std::vector<std::function<void()>> tasks;
  {
    const std::lock_guard lock(mutex_);
    tasks.swap(tasks_);
  }
  for (const auto& task : tasks) task();
}

void MainLoop::every(Duration interval, std::function<void()> task) {
  repeated_.push_back({interval, std::move(task), std::chrono::steady_clock::now() + interval});
}

int MainLoop::until_due() const {
  if (repeated_.empty()) return -1;
  auto due = repeated_.front().due;
  for (const Repeated& each : repeated_) due = std::min(due, each.due);
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(due - std::chrono::steady_clock::now());
  return static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 1 << 20));
}

void MainLoop::run_if_due() {
  for (Repeated& each : repeated_) {
    if (std::chrono::steady_clock::now() < each.due) continue;
    each.task();
    each.due = std::chrono::steady_clock::now() + each.interval;
  }
}

int MainLoop::run(const std::function<void(int signal)>& on_signal) {
  while (true) {
    {
      const std::lock_guard lock(mutex_);
      if (code_) return *code_;
    }
    std::array<pollfd, 2> waits = {{{signals_->handle(), POLLIN, 0}, {wakeups_->handle(), POLLIN, 0}}};
    if (poll(waits.data(), waits.size(), until_due()) < 0 && errno != EINTR) return 1;
    wakeups_->clear();
    while (const int signal = signals_->take()) on_signal(signal);
    run_tasks();
    run_if_due();
  }
}

void MainLoop::ignore_stray_signals() {
  const auto ignore = [](int signal) {
    struct sigaction action {};
    if (sigaction(signal, nullptr, &action) != 0 || action.sa_handler != SIG_DFL)
      return;  // a profiler's, say
    action.sa_handler = SIG_IGN;
    sigaction(signal, &action, nullptr);
  };
  // The first two are ignored only until create().
  for (const int signal : {SIGHUP, SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM, SIGPROF, SIGIO, SIGXCPU, SIGXFSZ})
    ignore(signal);
  for (const int signal : os::system_specific_signals()) ignore(signal);
}

void MainLoop::end_at_next_signal() {
  while (const int signal = signals_->take()) {
    if (signal == SIGINT || signal == SIGTERM) _exit(1);
  }
  signals_.reset();  // it would compete with the handler
  struct sigaction action {};
  action.sa_handler = [](int) { _exit(1); };
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : {SIGINT, SIGTERM}) {
    sigaction(signal, &action, nullptr);
    sigaddset(&set, signal);
  }
  pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

}  // namespace discovery
