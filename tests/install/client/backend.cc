// Starts an agent with the URL that is its argument, and prints the status.

#include <cstdio>

#include <discovery/agent.h>

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  discovery::AgentOptions options;
  options.mode = discovery::Mode::kRemote;
  options.remote_urls = {argv[1]};
  const auto agent = discovery::Agent::start(options);
  std::puts(agent.ok() ? "started" : agent.status().to_string().c_str());
}
