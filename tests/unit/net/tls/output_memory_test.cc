// The memory that an idle TLS connection holds.

#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/net/tls/connection.h"
#include "tests/support/count_allocations.h"
#include "tests/unit/foundation/env/world.h"
#include "tests/unit/net/tls/test_server.h"

#ifdef DISCOVERY_COUNT_ALLOCATIONS

namespace discovery::tls {
namespace {

TEST_CASE("a connection frees the buffer of a large write", "[tls]") {
  const TestIdentity own("db.example");
  env::Connected<env::SimWorld> link;
  TestServer server(link.server(), own);
  std::unique_ptr<env::Stream> stream;
  const auto handshake =
      connect(link.world.client(), std::move(link.client), *Context::create({.ca_text = own.pem()}),
              {"db.example"}, std::chrono::seconds(5), [&](Result<std::unique_ptr<env::Stream>> result) {
                if (result.ok()) stream = *std::move(result);
              });
  REQUIRE(link.world.run_until([&] { return stream != nullptr; }));
  env::Reader reader;
  reader.read(*stream);
  const auto echo = [&](std::size_t bytes) {
    const std::string text(bytes, 'x');
    stream->write(std::array<std::string_view, 1>{text}, [](const Status&) {});
    REQUIRE(link.world.run_until([&] { return reader.text.size() == bytes; }));
    std::string().swap(reader.text);
  };

  echo(std::size_t{2} << 20);
  echo(10);
  const std::ptrdiff_t held = count.bytes;
  stream.reset();
  CHECK(held - count.bytes < 512 << 10);
}

}  // namespace
}  // namespace discovery::tls

#endif
