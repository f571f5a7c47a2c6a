// C++17: wins an election and observes the result, with std::unique_ptr owning the handles.
//
//   c++ -std=c++17 election.cc $(pkg-config --cflags --libs discovery-client) -o election
//   CONSUL_HTTP_ADDR=127.0.0.1:8500 ./election

#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include <discovery/c.h>

extern "C" char** environ;

namespace {

void check(discovery_code code) {
  if (code != DISCOVERY_OK)
    throw std::runtime_error(std::string(discovery_code_name(code)) + ": " + discovery_last_error());
}

/// Calls a function whose last parameter receives a handle, and owns that handle.
template <class Handle, class Function, class... Arguments>
auto own(void (*destroy)(Handle*), Function function, Arguments... arguments) {
  Handle* handle = nullptr;
  check(function(arguments..., &handle));
  return std::unique_ptr<Handle, void (*)(Handle*)>(handle, destroy);
}

void run() {
  const char* const key = "service/scheduler/leader";
  const std::string_view address = "127.0.0.1:9000";

  const auto agent = own(discovery_agent_free, discovery_agent_start, nullptr, environ, nullptr, nullptr);
  const auto call = own(discovery_call_free, discovery_call_new, 30'000U);
  check(discovery_agent_ready(agent.get(), call.get()));

  const auto session = own(discovery_session_free, discovery_session_open, agent.get(), nullptr, call.get());
  const auto lead = own(discovery_lock_free, discovery_election_campaign, session.get(), key, address.data(),
                        address.size(), call.get());

  const auto watch = own(discovery_watch_free, discovery_election_observe, agent.get(), key, nullptr);
  while (true) {
    const auto view = own(discovery_view_free, discovery_watch_next, watch.get(), call.get());
    const discovery_entry* leader = discovery_view_entry(view.get(), 0);
    if (leader == nullptr) continue;
    std::cout << "the leader is " << std::string_view(leader->value, leader->value_size) << ", with fence "
              << leader->modify_index << '\n';
    break;
  }
  check(discovery_lock_release(lead.get(), call.get()));
  check(discovery_session_close(session.get(), call.get()));
}

}  // namespace

int main() {
  try {
    run();
    return 0;
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
}
