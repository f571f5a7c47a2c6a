// Three copies of this program form a replicated registry, without any daemon. Run them in three terminals:
//
//     embedded_cluster 1 /tmp/cluster
//     embedded_cluster 2 /tmp/cluster
//     embedded_cluster 3 /tmp/cluster
//
// Each prints the leader and the instances of `web`. Kill any of them, and the others go on.

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <discovery/agent.h>

namespace {

int fail(const discovery::Status& status) {
  std::cerr << status.to_string() << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  using namespace std::chrono_literals;
  const std::string number = argc > 1 ? argv[1] : "";
  if (number != "1" && number != "2" && number != "3") {
    std::cerr << "usage: embedded_cluster 1|2|3 [DATA_DIR]\n";
    return 2;
  }
  const auto agent = discovery::Agent::start({
      .mode = discovery::Mode::kServer,
      .node = "node-" + number,
      .data_dir = std::string(argc > 2 ? argv[2] : "cluster-data") + "/" + number,
      .advertise = "127.0.1." + number,
      .join = {"127.0.1.1", "127.0.1.2", "127.0.1.3"},
      .bootstrap_expect = 3,
  });
  if (!agent.ok()) return fail(agent.status());
  while (true) {
    const auto ready = (*agent)->ready({.timeout = 5s}).get();
    if (ready.ok()) break;
    std::cout << "waiting: " << ready.status().message() << std::endl;
  }

  const auto registration = (*agent)->registry().add({.name = "web", .port = 8080}, {.timeout = 30s}).get();
  if (!registration.ok()) return fail(registration.status());

  auto cluster = (*agent)->watch_cluster();
  auto web = (*agent)->registry().watch("web");
  for (std::string previous;;) {
    std::this_thread::sleep_for(100ms);
    const std::string leader = cluster.latest().value->leader;
    std::string line = "leader: " + (leader.empty() ? "none" : leader) + ", web:";
    const auto instances = web.latest();
    for (const auto& instance : *instances.value) line += " " + instance->node;
    if (!instances.meta.live) line += " (stale)";
    if (line != previous) std::cout << line << std::endl;
    previous = line;
  }
}
