#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/posix_sockets.h"
#include "tests/unit/foundation/env/world.h"

namespace discovery::env {
namespace {

int option(int fd, int level, int name) {
  int value = -1;
  socklen_t size = sizeof value;
  REQUIRE(::getsockopt(fd, level, name, &value, &size) == 0);
  return value;
}

std::uint16_t port_of(const UniqueFd& listener) {
  sockaddr_in at{};
  socklen_t size = sizeof at;
  REQUIRE(::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&at), &size) == 0);
  return ntohs(at.sin_port);
}

UniqueFd accept_one(const UniqueFd& listener) {
  pollfd waiting{listener.get(), POLLIN, 0};
  REQUIRE(::poll(&waiting, 1, 5000) == 1);
  UniqueFd accepted(::accept(listener.get(), nullptr, nullptr));
  REQUIRE(accepted.valid());
  return accepted;
}

TEST_CASE("connections probe their idle peers") {
  const auto listener = open_listener({"127.0.0.1", 0}, {});
  REQUIRE(listener.ok());
  // The unspecified address leads here, too, but is not known to; of the loopback's own the kernel tells.
  const auto client = begin_connect(*to_socket_address({"0.0.0.0", port_of(*listener)}));
  REQUIRE(client.ok());
  const auto near = begin_connect(*to_socket_address({"127.0.0.1", port_of(*listener)}));
  REQUIRE(near.ok());
  CHECK(option(near->fd.get(), SOL_SOCKET, SO_KEEPALIVE) == 0);
  const UniqueFd taken = accept_one(*listener);
  for (const int fd : {taken.get(), client->fd.get()}) {
    CHECK(option(fd, SOL_SOCKET, SO_KEEPALIVE) == 1);
    CHECK(option(fd, IPPROTO_TCP, TCP_KEEPIDLE) == 15);
    CHECK(option(fd, IPPROTO_TCP, TCP_KEEPINTVL) == 15);
  }
}

TEMPLATE_TEST_CASE("a stream that discards undelivered data ends normally without any", "", RealWorld,
                   SimWorld) {
  Connected<TestType> link;
  link.client->discard_undelivered_on_close();
  Reader at_server;
  Reader at_client;
  at_server.read(link.server());
  at_client.read(*link.client);
  const std::array<std::string_view, 1> text = {"text"};
  link.client->write(text, [](Status) {});
  REQUIRE(link.world.run_until([&] { return at_server.text == "text"; }));
  link.server().write(text, [](Status) {});  // which carries the acknowledgement
  REQUIRE(link.world.run_until([&] { return at_client.text == "text"; }));
  link.client.reset();
  REQUIRE(link.world.run_until([&] { return at_server.ended; }));
  CHECK(at_server.failure.ok());
}

/// A connection whose server can drop every packet.
struct LossyConnection {
  LossyConnection() {
    const auto listener = open_listener({"127.0.0.1", 0}, {});
    REQUIRE(listener.ok());
    world.client().connect({"127.0.0.1", port_of(*listener)}, std::chrono::seconds(5),
                           [&](Result<std::unique_ptr<Stream>> result) { client = std::move(*result); });
    REQUIRE(world.run_until([&] { return client != nullptr; }));
    server = accept_one(*listener);
  }
  void begin_outage() const {
    sock_filter drop_all{.code = BPF_RET | BPF_K, .jt = 0, .jf = 0, .k = 0};
    const sock_fprog outage{.len = 1, .filter = &drop_all};
    REQUIRE(::setsockopt(server.get(), SOL_SOCKET, SO_ATTACH_FILTER, &outage, sizeof outage) == 0);
  }
  void end_outage() const {
    const int unused = 0;
    REQUIRE(::setsockopt(server.get(), SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused) == 0);
  }

  RealWorld world;
  std::unique_ptr<Stream> client;
  UniqueFd server;
};

TEST_CASE_METHOD(LossyConnection, "a stream that discards undelivered data still retransmits its end") {
  constexpr std::size_t kCloseNotify = 31, kRequest = 100;
  const std::size_t lost = GENERATE_COPY(std::size_t{0}, kCloseNotify, kRequest);
  CAPTURE(lost);
  begin_outage();
  const std::string bytes(lost, 'x');
  const std::array<std::string_view, 1> pieces = {bytes};
  if (lost > 0) client->write(pieces, [](Status) {});
  client->shutdown_send();
  world.settle();
  client->discard_undelivered_on_close();
  client.reset();
  world.settle();
  end_outage();

  const bool is_discarded = lost == kRequest;
  pollfd event{server.get(), static_cast<short>(is_discarded ? POLLIN : POLLRDHUP), 0};
  CHECK(::poll(&event, 1, is_discarded ? 1000 : 20000) == (is_discarded ? 0 : 1));
  CHECK((event.revents & POLLERR) == 0);
}

TEST_CASE_METHOD(LossyConnection, "the kernel limits retransmission while the loop does not run") {
  const bool restores_default = GENERATE(false, true);
  CAPTURE(restores_default);
  client->limit_retransmission(std::chrono::seconds(1));
  if (restores_default) client->limit_retransmission(Duration::zero());
  begin_outage();
  const std::array<std::string_view, 1> text = {"late"};
  client->write(text, [](Status) {});
  world.settle();
  std::this_thread::sleep_for(std::chrono::seconds(2));
  end_outage();

  pollfd event{server.get(), POLLIN, 0};
  CHECK(::poll(&event, 1, restores_default ? 20000 : 2000) == (restores_default ? 1 : 0));
}

}  // namespace
}  // namespace discovery::env
