// The bytes that a server sends to a gRPC client. The call ends exactly once, and no message exceeds the
// limit.

#include <cstdlib>

#include "lib/foundation/sim/sim_env.h"
#include "lib/net/grpc/client.h"

namespace {

using namespace discovery;  // NOLINT: a program of its own

constexpr std::size_t kLimit = 100;

struct Handler final : grpc::ClientHandler {
  void on_message(std::string_view message) override {
    if (ends > 0 || message.size() > kLimit) std::abort();
    call->send(message);
    call->set_paused(true);
    if (!message.empty()) call->set_paused(false);
  }
  void on_end(grpc::StatusCode, std::string_view) override { ++ends; }

  std::unique_ptr<grpc::ClientCall> call;
  int ends = 0;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2 || size > 4096) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  env::Simulation world(1);
  world.set_link({.segment_bytes = std::size_t{1} << (data[0] % 12U)});
  env::SimEnv &acceptor = world.add_env("acceptor"), &dialer = world.add_env("dialer");
  const auto listener = *acceptor.listen({acceptor.address(), 8503}, {});
  std::unique_ptr<env::Stream> accepted;
  listener->start([&](std::unique_ptr<env::Stream> stream) { accepted = std::move(stream); });
  Handler handler;
  dialer.connect(
      listener->local(), std::chrono::seconds(1), [&](Result<std::unique_ptr<env::Stream>> stream) {
        handler.call =
            grpc::start_call(dialer, *std::move(stream),
                             {.authority = "server", .path = "/", .max_message_bytes = kLimit}, handler);
      });
  world.run_for(std::chrono::seconds(1));
  accepted->write({&bytes, 1}, [](const Status&) {});
  for (std::size_t round = 0; round <= size && handler.ends == 0; ++round) {
    handler.call->set_paused(false);
    world.run_for(std::chrono::minutes(1));
  }
  if (handler.ends != 1) std::abort();
  return 0;
}
