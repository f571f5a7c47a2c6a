// Requests to the public gRPC services; the first byte selects the method. Each gets a message or a status.

#include <cstdint>
#include <cstdlib>

#include "lib/frontend/dataplane/methods.h"
#include "tests/unit/frontend/dataplane/simulated_server.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace dataplane = discovery::dataplane;
  if (size == 0) return 0;
  const auto methods = dataplane::server_methods();
  const std::size_t selected = data[0] % (methods.size() + 1);
  dataplane::testing::SimulatedServer server;
  if (!server.start()) std::abort();
  const auto& stream =
      server.call(selected < methods.size() ? methods[selected].path : dataplane::testing::kDns,
                  {reinterpret_cast<const char*>(data) + 1, size - 1});
  const auto answered = [&] { return stream.fields.contains("grpc-status") || !stream.received.empty(); };
  if (!server.world.run_until(answered, std::chrono::minutes(1))) std::abort();
  return 0;
}
