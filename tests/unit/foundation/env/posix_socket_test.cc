#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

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
#include "lib/foundation/os/sockets.h"
#include "tests/unit/foundation/env/world.h"

namespace discovery::env {
namespace {

int option(int fd, int level, int name) {
  int value = -1;
  socklen_t size = sizeof value;
  REQUIRE(::getsockopt(fd, level, name, &value, &size) == 0);
  return value;
}

std::uint16_t port_of(int fd) {
  sockaddr_in at{};
  socklen_t size = sizeof at;
  REQUIRE(::getsockname(fd, reinterpret_cast<sockaddr*>(&at), &size) == 0);
  return ntohs(at.sin_port);
}

/// The bytes that getsockname() or getpeername() returns; empty if it fails.
std::string address_of(int fd, int (*get)(int, sockaddr*, socklen_t*)) {
  sockaddr_storage at{};
  socklen_t size = sizeof at;
  if (get(fd, reinterpret_cast<sockaddr*>(&at), &size) != 0) return {};
  return {reinterpret_cast<const char*>(&at), size};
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
  const auto client = begin_connect(*to_socket_address({"0.0.0.0", port_of(listener->get())}));
  REQUIRE(client.ok());
  const auto near = begin_connect(*to_socket_address({"127.0.0.1", port_of(listener->get())}));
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
  explicit LossyConnection(bool is_unix = false) {
    Endpoint at{is_unix ? world.directory() + "/socket" : "127.0.0.1", 0};
    const auto listener = open_listener(at, {});
    REQUIRE(listener.ok());
    if (!is_unix) at.port = port_of(listener->get());
    world.client().connect(at, std::chrono::seconds(5),
                           [&](Result<std::unique_ptr<Stream>> result) { client = std::move(*result); });
    REQUIRE(world.run_until([&] { return client != nullptr; }));
    server = accept_one(*listener);
  }
  void begin_outage() const { drop_packets(true); }
  void end_outage() const { drop_packets(false); }
  /// Demands a TTL that no packet has, because a filter may need CAP_NET_ADMIN. qemu-user supports only the
  /// filter.
  void drop_packets(bool drops) const {
    if (os::set_socket_option(server.get(), IPPROTO_IP, IP_MINTTL, drops ? 255 : 0)) return;
    sock_filter keep{.code = BPF_RET | BPF_K, .jt = 0, .jf = 0, .k = drops ? 0 : UINT32_MAX};
    const sock_fprog filter{.len = 1, .filter = &keep};
    REQUIRE(::setsockopt(server.get(), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) == 0);
  }
  /// A second descriptor of the client's socket, as a forked child has.
  UniqueFd duplicate_client() const {
    constexpr int kMaxDescriptor = 1024;
    const std::string server_address = address_of(server.get(), ::getsockname);
    for (int fd = 0; fd < kMaxDescriptor; ++fd) {
      if (address_of(fd, ::getpeername) == server_address) return UniqueFd(::dup(fd));
    }
    return {};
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

TEST_CASE_METHOD(LossyConnection, "closing discards the short tail of a request") {
  const std::string head(180, 'x'), tail(20, 'x');
  const std::array<std::string_view, 1> pieces = {head};
  client->write(pieces, [](Status) {});
  world.settle();
  std::this_thread::sleep_for(std::chrono::milliseconds(500));  // for the acknowledgement
  begin_outage();
  // Bypasses the stream, to which the tail then looks like the lost end of its last write.
  REQUIRE(::send(duplicate_client().get(), tail.data(), tail.size(), 0) == 20);
  client->shutdown_send();
  world.settle();
  client->discard_undelivered_on_close();
  client.reset();
  world.settle();
  end_outage();

  pollfd event{server.get(), POLLRDHUP, 0};
  ::poll(&event, 1, 2000);
  std::array<char, 256> buffer{};
  CHECK(::recv(server.get(), buffer.data(), buffer.size(), MSG_DONTWAIT) == 180);
}

TEST_CASE_METHOD(LossyConnection, "a discarding close takes effect while another descriptor is open") {
  const bool is_lost = GENERATE(false, true);
  CAPTURE(is_lost);
  const UniqueFd inherited = duplicate_client();
  REQUIRE(inherited.valid());
  if (is_lost) {
    begin_outage();
    const std::array<std::string_view, 1> text = {"late"};
    client->write(text, [](Status) {});
    world.settle();
  }
  client->discard_undelivered_on_close();
  client.reset();
  world.settle();
  if (is_lost) end_outage();

  pollfd event{server.get(), POLLIN | POLLRDHUP, 0};
  ::poll(&event, 1, is_lost ? 1000 : 5000);
  CHECK(event.revents == (is_lost ? 0 : POLLIN | POLLRDHUP));
}

TEST_CASE("a discarding close ends a Unix connection while another descriptor is open") {
  LossyConnection link(/*is_unix=*/true);
  const UniqueFd inherited = link.duplicate_client();
  REQUIRE(::send(inherited.get(), "unread", 6, 0) == 6);
  link.client->discard_undelivered_on_close();
  link.client.reset();

  pollfd event{link.server.get(), POLLRDHUP, 0};
  CHECK(::poll(&event, 1, 0) == 1);
}

TEST_CASE_METHOD(LossyConnection, "unanswered probes do not end a connection with a retransmission limit") {
  const UniqueFd socket = duplicate_client();
  REQUIRE(os::set_socket_option(socket.get(), SOL_SOCKET, SO_KEEPALIVE, 1));
  os::set_keep_alive_idle(socket.get(), std::chrono::seconds(1));
  REQUIRE(os::set_socket_option(socket.get(), IPPROTO_TCP, TCP_KEEPINTVL, 1));
  client->limit_retransmission(std::chrono::seconds(1));
  begin_outage();

  pollfd event{socket.get(), POLLIN, 0};
  CHECK(::poll(&event, 1, 3000) == 0);
  client->limit_retransmission(Duration::zero());
  CHECK(option(socket.get(), SOL_SOCKET, SO_KEEPALIVE) == 1);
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
  // The next retransmission is due in just over 2 s.
  CHECK(::poll(&event, 1, 6000) == (restores_default ? 1 : 0));
}

}  // namespace
}  // namespace discovery::env
