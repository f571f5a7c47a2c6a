// The signal masks of the library's threads.

#include <chrono>
#include <csignal>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <thread>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

namespace discovery::testing {
namespace {

/// The blocked signals of each thread of this process, by thread ID.
std::map<std::string, std::uint64_t> signal_masks() {
  std::map<std::string, std::uint64_t> masks;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream status(task.path() / "status");
    for (std::string line; std::getline(status, line);) {
      if (line.starts_with("SigBlk:"))
        masks[task.path().filename().string()] = std::stoull(line.substr(7), nullptr, 16);
    }
  }
  return masks;
}

bool mask_has(std::uint64_t mask, int number) { return (mask >> (number - 1) & 1U) != 0; }

TEST_CASE("the library's threads block asynchronous signals, and the caller's mask is unchanged",
          "[signals]") {
  const auto before = signal_masks();
  auto server = Agent::start({});
  REQUIRE(server.ok());
  REQUIRE((*server)->kv().put("a", "1").get().ok());
  // A name starts a resolver thread. Nothing listens on this port.
  auto client = Agent::start({.mode = Mode::kRemote, .remote_urls = {"http://localhost:1"}});
  REQUIRE(client.ok());
  CHECK_FALSE((*client)->kv().get("a", {.call = {.timeout = std::chrono::seconds(1)}}).get().ok());

  int started = 0;
  for (auto [thread, mask] : signal_masks()) {
    // The C library blocks everything while a thread starts, or starts another.
    for (int i = 0; i < 200 && mask_has(mask, SIGSEGV); ++i) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
      const auto current = signal_masks();
      if (current.contains(thread)) mask = current.at(thread);
    }
    if (before.contains(thread)) {
      if (thread == std::filesystem::read_symlink("/proc/thread-self").filename().string())
        CHECK(mask == before.at(thread));
      continue;
    }
    ++started;
    for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGUSR1, SIGPIPE, SIGALRM})
      CHECK(mask_has(mask, number));
#ifndef __SANITIZE_THREAD__  // its own thread blocks everything
    for (const int number : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) CHECK_FALSE(mask_has(mask, number));
#endif
  }
  CHECK(started >= 2);
}

}  // namespace
}  // namespace discovery::testing
