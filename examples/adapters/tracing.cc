// Passes a W3C trace context to the instances, and records a span for each attempt. The same observer works
// with GrpcClient.

#include <atomic>
#include <csignal>
#include <iomanip>
#include <iostream>
#include <random>
#include <sstream>
#include <thread>

#include <discovery/httplib.h>
#include <discovery/source.h>

namespace {

/// Stands in for the span of your tracing library.
struct Span {
  std::string trace, id, parent;
};

std::string random_id() {
  thread_local std::mt19937_64 random(std::random_device{}());
  std::ostringstream text;
  text << std::hex << std::setfill('0') << std::setw(16) << random();
  return text.str();
}

class Tracer : public discovery::Observer {
 public:
  void attempt_started(discovery::CallAttempt& attempt) override {
    const auto* parent = std::any_cast<Span>(&attempt.context);
    if (parent == nullptr) return;
    const Span span{parent->trace, random_id(), parent->id};
    attempt.headers["traceparent"] = "00-" + span.trace + "-" + span.id + "-01";
    attempt.context = span;
  }

  void attempt_ended(const discovery::CallAttempt& attempt) override {
    const auto* span = std::any_cast<Span>(&attempt.context);
    if (span == nullptr) return;
    std::cout << "span " << span->id << " of " << span->parent << ": attempt " << attempt.number << " at "
              << attempt.instance->id << ", status " << attempt.response_code << ", "
              << attempt.latency / std::chrono::microseconds(1) << " us\n";
  }
};

}  // namespace

int main() {
  std::signal(SIGPIPE, SIG_IGN);
  httplib::Server server;
  std::atomic<int> requests = 0;
  server.Get("/", [&](const httplib::Request& request, httplib::Response& response) {
    response.status = ++requests == 1 ? 503 : 200;
    response.set_content(request.get_header_value("traceparent"), "text/plain");
  });
  const int port = server.bind_to_any_port("127.0.0.1");
  if (port < 0) return 2;
  const std::jthread serving([&] { server.listen_after_bind(); });

  discovery::InstancePublisher registry;  // stands in for agent->registry().watch("web")
  const discovery::HttpClient web(
      discovery::Resolver(registry.watch(), nullptr, {.observer = std::make_shared<Tracer>()}));
  registry.publish({std::make_shared<discovery::Instance>(
      discovery::Instance{.id = "web-1", .address = "127.0.0.1", .port = static_cast<std::uint16_t>(port)})});

  const Span root{random_id() + random_id(), random_id(), ""};
  const auto response = web.get("/", {.context = root});
  std::cout << (response.ok() ? "the server got " + response->body : response.status().to_string()) << '\n';
  server.stop();
  return response.ok() && response->body.starts_with("00-" + root.trace) ? 0 : 1;
}
