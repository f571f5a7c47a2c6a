// The tests of the C API start embedded agents, which the DLL does not have. The linker sends those calls
// here, and each becomes a client of a new discoveryd, which windows.py starts on request.

#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/c.h>

namespace {

std::string daemon_address;

}  // namespace

extern "C" {

decltype(discovery_agent_start) __real_discovery_agent_start;

discovery_code __wrap_discovery_agent_start(const char* const* options, char* const* environment,
                                            discovery_log_fn log, void* user, discovery_agent** out) {
  if (options == nullptr || *options == nullptr || std::string_view(*options) != "mode=embedded")
    return __real_discovery_agent_start(options, environment, log, user, out);
  std::vector<const char*> remote;
  std::string_view config;
  for (; *options != nullptr; ++options) {
    const std::string_view option = *options;
    if (option.starts_with("token=")) remote.push_back(*options);
    if (option.starts_with("config=")) config = option.substr(option.find('=') + 1);
  }
  std::cout << "start an agent:" << config << std::endl;
  std::cin >> daemon_address;
  const std::string url = "url=" + daemon_address;
  remote.insert(remote.end(), {url.c_str(), nullptr});
  return __real_discovery_agent_start(remote.data(), environment, log, user, out);
}

const char* __wrap_discovery_agent_http_address(const discovery_agent* /*agent*/) {
  return daemon_address.c_str();
}
}

TEST_CASE("the process can exit while the DLL's threads run") {
  const char* const options[] = {"mode=embedded", nullptr};
  discovery_agent* agent = nullptr;
  discovery_resolver* resolver = nullptr;
  REQUIRE(__wrap_discovery_agent_start(options, nullptr, nullptr, nullptr, &agent) == DISCOVERY_OK);
  REQUIRE(discovery_agent_ready(agent, nullptr) == DISCOVERY_OK);
  REQUIRE(discovery_resolver_new(agent, "web", nullptr, &resolver) == DISCOVERY_OK);
}
