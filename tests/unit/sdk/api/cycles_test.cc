// Agents that start and stop again and again leave nothing behind. DISCOVERY_CYCLES says how often (200).

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <thread>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "lib/foundation/os/memory.h"

namespace discovery {
namespace {

int cycles() {
  const char* const wanted = std::getenv("DISCOVERY_CYCLES");
  return wanted == nullptr ? 200 : std::atoi(wanted);
}

using Entries = std::filesystem::directory_iterator;

std::ptrdiff_t open_descriptors() { return std::distance(Entries("/proc/self/fd"), Entries()); }

/// A thread that has been joined is listed until the kernel has cleared it away, but is marked before that.
bool lives(const std::filesystem::directory_entry& thread) {
  constexpr unsigned kExiting = 0x4;  // PF_EXITING in the ninth field: proc(5)
  std::ifstream stat(thread.path() / "stat");
  std::string skipped;
  std::getline(stat, skipped, ')');
  for (int field = 3; field < 9; ++field) stat >> skipped;
  unsigned flags = 0;
  return stat >> flags && (flags & kExiting) == 0;
}

std::ptrdiff_t living_threads() {
  // qemu-user lets join() return before the kernel marks the thread.
  if (std::getenv("DISCOVERY_EMULATED") != nullptr) std::this_thread::sleep_for(std::chrono::seconds(1));
  return std::count_if(Entries("/proc/self/task"), Entries(), lives);
}

void cycle(const AgentOptions& options) {
  auto agent = Agent::start(options);
  REQUIRE(agent.ok());
  auto watch = (*agent)->registry().watch("web");
  ServiceSpec spec;
  spec.name = "web";
  const auto registration = (*agent)->registry().add(spec).get();
  REQUIRE(registration.ok());
  REQUIRE((*agent)->kv().put({"a", "b"}).get().ok());
}

void run_cycles(int count, const AgentOptions& options) {
  for (int i = 0; i < 20; ++i) cycle(options);
  const std::ptrdiff_t descriptors = open_descriptors();
  const std::ptrdiff_t threads = living_threads();
  REQUIRE(threads > 0);
  const std::size_t heap = os::heap_use().used;
  for (int i = 0; i < count; ++i) cycle(options);
  REQUIRE(open_descriptors() == descriptors);
  REQUIRE(living_threads() == threads);
  if (os::heap_use().free == 0) return;  // this allocator has no statistics
  const std::size_t grown = os::heap_use().used - heap;
  INFO("the heap grew from " << heap << " by " << static_cast<std::ptrdiff_t>(grown) << " bytes");
  // What the C library keeps for itself moves by some kilobytes; a byte lost in each cycle of ten thousand
  // would be more.
  REQUIRE(static_cast<std::ptrdiff_t>(grown) < 8192);
}

TEST_CASE("embedded agents that come and go leave nothing behind", "[cycles]") {
  run_cycles(cycles(), {.node = "one"});
}

TEST_CASE("agents that serve HTTP and DNS leave nothing behind", "[cycles]") {
  run_cycles(cycles() / 10, {.node = "one", .http_listen = "127.0.0.1:0", .dns_listen = "127.0.0.1:0"});
}

}  // namespace
}  // namespace discovery
