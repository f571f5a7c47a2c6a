// A host that uses its own Asio or Boost.Asio, Beast, RapidJSON and Abseil, and makes an agent use the
// library's.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>
#include <utility>

#include <rapidjson/document.h>

#include <discovery/agent.h>

#ifndef HOST_WITHOUT_ABSEIL
#include <absl/container/flat_hash_map.h>
#include <absl/strings/escaping.h>
#endif

#ifdef HOST_USES_BOOST
#include <boost/asio.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include <discovery/boost_asio.h>
namespace net = boost::asio;
namespace adapter = discovery::boost_asio;
#else
#include <asio.hpp>

#include <discovery/asio.h>
namespace net = asio;
namespace adapter = discovery;
#endif

namespace {

void expect(bool condition, const char* what) {
  if (condition) return;
  std::fprintf(stderr, "failed: %s\n", what);
  std::abort();
}

void query_over_http(net::io_context& io, const std::string& address) {
  const std::string request =
      "GET /v1/catalog/nodes?filter=Node+matches+one HTTP/1.0\r\nHost: localhost\r\n\r\n";
#ifdef HOST_USES_BOOST
  boost::system::error_code error;
  boost::beast::http::request_parser<boost::beast::http::string_body> parser;
  parser.put(net::buffer(request), error);
  expect(parser.is_done(), "the host's Beast parses a request");
#else
  std::error_code error;
#endif
  net::ip::tcp::socket socket(io);
  const auto port = static_cast<unsigned short>(std::stoi(address.substr(address.rfind(':') + 1)));
  socket.async_connect({net::ip::address_v4::loopback(), port}, net::use_future).get();
  net::write(socket, net::buffer(request));
  std::string reply;
  net::read(socket, net::dynamic_buffer(reply), error);
  rapidjson::Document nodes;
  nodes.Parse(reply.substr(reply.find("\r\n\r\n")).c_str());
  expect(nodes.IsArray() && nodes.Size() == 1 && nodes[0]["Node"] == "one", "the agent answers over HTTP");
}

#if defined(ASIO_HAS_CO_AWAIT) || defined(BOOST_ASIO_HAS_CO_AWAIT)
net::awaitable<bool> read_key(discovery::KVStore kv) {
  auto get = kv.get("color");
  const auto read = co_await adapter::start(std::move(get), net::use_awaitable);
  co_return read.ok() && read->value->has_value();
}
#endif

void cancel_operation([[maybe_unused]] net::io_context& io) {
#if !defined(HOST_USES_BOOST) || BOOST_ASIO_VERSION >= 101900
  using Operation = discovery::Async<int>;
  static std::stop_source stop;  // a local one gives a false warning in libstdc++ 12
  Operation::Callback complete;
  net::cancellation_signal signal;
  adapter::start(Operation::stoppable([&](Operation::Callback done) { complete = std::move(done); }, stop),
                 net::bind_cancellation_slot(signal.slot(),
                                             net::bind_executor(io, [](const discovery::Result<int>&) {})));
  signal.emit(net::cancellation_type::terminal);
  expect(stop.stop_requested(), "cancellation reaches the operation");
  complete(0);
#endif
}

}  // namespace

int main() {
#ifndef HOST_WITHOUT_ABSEIL
  const absl::flat_hash_map<std::string, int> numbers{{absl::BytesToHexString("a"), 1}, {"b", 2}};
  expect(numbers.contains("61"), "the host's Abseil works");
#endif
  net::io_context io;
  auto work = net::make_work_guard(io);
  std::thread loop([&] { io.run(); });
  net::steady_timer(io, std::chrono::milliseconds(1)).async_wait(net::use_future).get();

  discovery::Environment environment;
  environment.executor = adapter::make_executor(net::make_strand(io));
  auto agent = discovery::Agent::start({.node = "one", .http_listen = "127.0.0.1:0"}, environment);
  expect(agent.ok(), "the agent starts");
  expect(adapter::start((*agent)->kv().put("color", "blue"), net::use_future).get().ok(),
         "a future completes");
#if defined(ASIO_HAS_CO_AWAIT) || defined(BOOST_ASIO_HAS_CO_AWAIT)
  expect(net::co_spawn(io, read_key((*agent)->kv()), net::use_future).get(), "a coroutine resumes");
#endif
  query_over_http(io, (*agent)->http_address());
  cancel_operation(io);
  agent->reset();
  work.reset();
  loop.join();
}
