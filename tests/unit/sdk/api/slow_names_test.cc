// Name servers that do not answer keep getaddrinfo() for many seconds, and must not keep anybody else.

#include <dlfcn.h>
#include <netdb.h>

#include <chrono>
#include <cstring>
#include <future>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "tests/support/timing.h"

namespace {

constexpr const char* kSlowName = "slow.invalid";

struct SlowLookup {
  std::promise<void> begun;
  std::promise<void> answer;
  std::promise<void> over;
};
SlowLookup* slow_lookup = nullptr;

}  // namespace

/// The system's, but for one name, which is looked up until a test says that it is enough.
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** found) {
  if (name != nullptr && std::strcmp(name, kSlowName) == 0 && slow_lookup != nullptr) {
    SlowLookup& lookup = *slow_lookup;
    lookup.begun.set_value();
    lookup.answer.get_future().wait_for(std::chrono::seconds(20));
    lookup.over.set_value();
    return EAI_AGAIN;
  }
  using Function = int (*)(const char*, const char*, const addrinfo*, addrinfo**);
  return reinterpret_cast<Function>(::dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
}

namespace discovery {
namespace {

using namespace std::chrono_literals;

TEST_CASE("an agent that looks a name up stops in time", "[stop]") {
  SlowLookup lookup;
  slow_lookup = &lookup;
  auto agent = Agent::start({.mode = Mode::kRemote, .remote_urls = {std::string("http://") + kSlowName}});
  REQUIRE(agent.ok());
  auto finding = (*agent)->registry().find("web").future();
  lookup.begun.get_future().wait();
  const auto began = std::chrono::steady_clock::now();
  agent->reset();
  REQUIRE(within_time_limit(std::chrono::steady_clock::now() - began, 2s));
  REQUIRE(finding.get().status().code() == Code::kCancelled);
  lookup.answer.set_value();
  lookup.over.get_future().wait();
  slow_lookup = nullptr;
}

}  // namespace
}  // namespace discovery
