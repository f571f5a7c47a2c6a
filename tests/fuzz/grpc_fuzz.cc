// A client of the gRPC server. The first byte chooses the size of the pieces, and whether the rest is the
// body of a call or raw HTTP/2 frames. Complete messages are echoed, and all memory is released in the end.

#include <cstdlib>
#include <string>

#include "lib/net/grpc/server.h"
#include "lib/net/http2/handler_connection.h"
#include "tests/unit/net/grpc/echo.h"
#include "tests/unit/net/http1/server_world.h"
#include "tests/unit/net/http2/duplex_client.h"

namespace {

using namespace discovery;  // NOLINT: a program of its own

void require(bool condition) {
  if (!condition) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 1 || size > 4096) return 0;
  const std::string bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  http1::ServerWorld it;
  it.world.set_link({.segment_bytes = std::size_t{1} << (data[0] / 2U % 12)});
  const env::Endpoint https{it.machine.address(), 8501}, rpc{it.machine.address(), 8502};
  it.server->serve(*it.machine.listen(https, {}),
                   {[](const env::Stream&) { return true; }, http2::serve_handler});
  grpc::Server server(it.machine, {.max_message_bytes = 1000});
  server.serve(*it.machine.listen(rpc, {}));
  server.add_method("/", [](grpc::ServerCall& call) { return std::make_unique<grpc::Echo>(call); });
  if (data[0] % 2 == 0) {
    http2::DuplexClient client(it.clients, rpc);
    auto& stream = client.open("POST", "/", {{"content-type", "application/grpc"}});
    client.send(stream, bytes, true);
    it.run(std::chrono::seconds(5));
    require(stream.closed && bytes.starts_with(stream.received));
    require((stream.fields["grpc-status"] == "0") == (stream.received == bytes));
  } else {
    for (const env::Endpoint& port : {https, rpc}) {
      http1::RawClient client(it.clients, port);
      client.send(NGHTTP2_CLIENT_MAGIC + bytes);
      it.run(std::chrono::seconds(5));
    }
  }
  it.run(std::chrono::seconds(2));
  require(server.usage().connections + server.usage().calls + server.usage().bytes == 0);
  const http1::ServerCounters& http = it.server->counters();
  require(http.open + http.waiting + http.incoming_bytes + http.outgoing_bytes == 0);
  return 0;
}
