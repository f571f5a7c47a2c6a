// The library's side of change_cost.py: watches a service in remote mode until standard input closes.
//   change_cost_bench URL SERVICE      prints the size of the first view, and at the end the changes it has
//   seen

#include <atomic>
#include <cstddef>
#include <iostream>
#include <limits>

#include <discovery/agent.h>

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: change_cost_bench URL SERVICE\n";
    return 2;
  }
  auto agent = discovery::Agent::start({.mode = discovery::Mode::kRemote, .remote_urls = {argv[1]}});
  if (!agent.ok()) {
    std::cerr << agent.status().to_string() << '\n';
    return 1;
  }
  std::atomic<std::size_t> changes = 0;
  auto watch = (*agent)->registry().watch(argv[2], {.passing_only = false});
  watch.on_change([&changes](const discovery::Result<discovery::Update<discovery::Instances>>& update) {
    if (!update.ok()) return;
    if (update->previous) {
      changes += update->changes().updated.size();
    } else {
      std::cout << update->view.value->size() << std::endl;
    }
  });
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  std::cout << changes << std::endl;
}
