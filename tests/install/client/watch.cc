// Prints the healthy instances of "web" whenever they change. client.sh runs it, and bench/client_cost.py
// measures its build.
#include <iostream>

#include <discovery/agent.h>

int main() {
  auto agent = discovery::Agent::start({.mode = discovery::Mode::kRemote});  // 127.0.0.1:8500
  if (!agent.ok()) {
    std::cerr << agent.status().to_string() << '\n';
    return 1;
  }
  auto watch = (*agent)->registry().watch("web");
  while (true) {
    auto update = watch.next().get();
    if (!update.ok()) {
      std::cerr << update.status().to_string() << '\n';
      if (update.status().code() != discovery::Code::kUnavailable) return 1;
      continue;  // the watch reconnects
    }
    for (const auto& web : *update->view.value) std::cout << web->address << ':' << web->port << std::endl;
  }
}
