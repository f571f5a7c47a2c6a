// Joins a cluster that has TLS, gossip encryption and ACLs, registers a service, finds it, and leaves.
//
//     export CONSUL_CACERT=ca.pem CONSUL_HTTP_TOKEN_FILE=web.token GOSSIP_KEY=...
//     export CONSUL_CLIENT_CERT=agent.pem CONSUL_CLIENT_KEY=agent-key.pem    # or none, for auto_encrypt
//     secure_client NODE OWN_ADDRESS SERVER_ADDRESS
//
// The token needs write permission for the node and for the service `web`.

#include <chrono>
#include <cstdlib>
#include <iostream>

#include <discovery/agent.h>

namespace {

int fail(const discovery::Status& status) {
  std::cerr << status.to_string() << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  using namespace std::chrono_literals;
  const char* const gossip_key = std::getenv("GOSSIP_KEY");  // NOLINT(concurrency-mt-unsafe): one thread
  if (argc != 4 || gossip_key == nullptr) {
    std::cerr << "usage: GOSSIP_KEY=... secure_client NODE OWN_ADDRESS SERVER_ADDRESS\n";
    return 2;
  }
  const discovery::AgentOptions client{.mode = discovery::Mode::kClient,
                                       .node = argv[1],
                                       .advertise = argv[2],
                                       .join = {argv[3]},
                                       .gossip_port = 0,
                                       .gossip_key = gossip_key};
  auto options = discovery::options_from_environment(std::getenv, client);
  if (!options.ok()) return fail(options.status());
  options->auto_encrypt = options->tls.cert_file.empty();

  const auto agent = discovery::Agent::start(*options);
  if (!agent.ok()) return fail(agent.status());
  if (const auto ready = (*agent)->ready({.timeout = 30s}).get(); !ready.ok()) return fail(ready.status());

  const auto registration = (*agent)->registry().add({.name = "web", .port = 8080}, {.timeout = 10s}).get();
  if (!registration.ok()) return fail(registration.status());
  const auto found = (*agent)->registry().find("web").get();
  if (!found.ok()) return fail(found.status());
  for (const auto& web : *found->value) std::cout << "web at " << web->address << ':' << web->port << '\n';

  const auto left = (*agent)->leave().get();
  return left.ok() ? 0 : fail(left.status());
}
