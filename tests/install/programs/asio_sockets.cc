// The host's and the agent's sockets on one io_context. Each side runs its own copy of Asio's code.
#include <cstdio>
#include <string>
#include <thread>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/use_future.hpp>
#include <asio/write.hpp>

#include <discovery/agent.h>
#include <discovery/asio.h>

int main() {
  constexpr int kRequests = 20;
  asio::io_context io;
  discovery::Environment environment;
  discovery::run_on(io, environment);
  auto agent = discovery::Agent::start({.http_listen = "127.0.0.1:0"}, environment);
  if (!agent.ok()) return 1;
  const std::string address = (*agent)->http_address();
  const auto port = static_cast<unsigned short>(std::stoi(address.substr(address.rfind(':') + 1)));
  std::thread loop([&] { io.run(); });
  int answered = 0;
  for (int i = 0; i < kRequests; ++i) {
    asio::ip::tcp::socket socket(io);
    socket.async_connect({asio::ip::address_v4::loopback(), port}, asio::use_future).get();
    // A write that reaches the loop first lets it see the connection while there is nothing to read.
    if (!(*agent)->kv().put("key", "value").get().ok()) break;
    const std::string request = "GET /v1/kv/key HTTP/1.1\r\nHost: localhost\r\n\r\n",
                      expected = "HTTP/1.1 200";
    asio::write(socket, asio::buffer(request));
    std::string reply(expected.size(), ' ');
    asio::async_read(socket, asio::buffer(reply), asio::use_future).get();
    if (reply == expected) ++answered;
  }
  asio::post(io, [&] { agent->reset(); });
  loop.join();
  std::printf("%d requests answered\n", answered);
  return answered == kRequests ? 0 : 1;
}
