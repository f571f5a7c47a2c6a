// The servers and the callers of calls.py, which describes the method.
//   calls_bench fleet                                  "drain" or "kill" on stdin restarts all in turn
//                                                      other words set a fault; see Server::set_fault()
//   calls_bench change|observer                        prints the CPU time of each variant
//   calls_bench asio|httplib ROUTE PATH RATE SECONDS   prints the results as JSON

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <csignal>
#include <ctime>
#include <iostream>
#include <random>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <asio/dispatch.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/read_until.hpp>
#include <asio/steady_timer.hpp>
#include <asio/use_future.hpp>
#include <asio/write.hpp>

#include <discovery/agent.h>
#include <discovery/connections.h>
#include <discovery/httplib.h>
#include <discovery/source.h>

namespace {

using namespace std::chrono_literals;
using asio::ip::tcp;
using discovery::Async;
using discovery::Duration;
using discovery::Unit;
using Steady = std::chrono::steady_clock;

constexpr std::uint16_t kFirstPort = 9000, kEnvoyPort = 8000, kInstances = 10;
constexpr Duration kWarmUp = 1s, kHedgeDelay = 9ms;
constexpr std::string_view kHeaderEnd = "\r\n\r\n";

tcp::endpoint loopback(std::uint16_t port) { return {asio::ip::address_v4::loopback(), port}; }

template <class T>
T checked(discovery::Result<T> result) {
  if (!result.ok()) throw std::runtime_error(result.status().to_string());
  return *std::move(result);
}

/// One instance. The path of a request selects its service time; requests and responses have no body.
class Server {
 public:
  Server(asio::io_context& io, std::uint16_t number) : number_(number), acceptor_(io), random_(number) {
    set_fault("none");
  }

  std::uint16_t port() const { return static_cast<std::uint16_t>(kFirstPort + number_); }
  void start() {
    acceptor_ = tcp::acceptor(acceptor_.get_executor(), loopback(port()));
    accept();
  }
  /// Breaks all connections, as the end of a process does.
  void stop() {
    acceptor_.close();
    for (const auto& weak : std::exchange(sessions_, {}))
      if (const auto session = weak.lock()) session->socket.close();
  }

  /// "overload" affects every instance; "429", "503", "drop", "hold" and "die" affect the first. Any other
  /// word ends the fault. Returns the requests since the previous call.
  std::size_t set_fault(const std::string& fault) {
    if (fault_ == "drop" || fault_ == "die") {
      queued_.reset();
      stop();
      start();
    }
    fault_ = fault == "overload" ? "503" : number_ == 0 ? fault : "";
    response_ = "HTTP/1.1 " + (refuses() ? fault_ + " Busy" : "200 OK") + "\r\nContent-Length: 0\r\n\r\n";
    if (fault_ == "drop" || fault_ == "die") stop();
    if (fault_ == "drop") {  // The kernel drops connection attempts while the accept queue is full.
      acceptor_ = tcp::acceptor(acceptor_.get_executor(), loopback(port()));
      acceptor_.listen(0);
      queued_.emplace(acceptor_.get_executor()).async_connect(loopback(port()), [](asio::error_code) {});
    }
    return std::exchange(requests_, 0);
  }

 private:
  struct Session {
    explicit Session(tcp::socket accepted) : socket(std::move(accepted)), timer(socket.get_executor()) {}
    tcp::socket socket;
    asio::steady_timer timer;
    std::string input;
  };

  bool refuses() const { return fault_ == "429" || fault_ == "503"; }

  void accept() {
    acceptor_.async_accept([this](asio::error_code error, tcp::socket socket) {
      if (error || fault_ == "drop" || fault_ == "die") return;
      socket.set_option(tcp::no_delay(true));
      const auto session = std::make_shared<Session>(std::move(socket));
      sessions_.push_back(session);
      serve(session);
      accept();
    });
  }

  void serve(const std::shared_ptr<Session>& session) {
    asio::async_read_until(session->socket, asio::dynamic_buffer(session->input), kHeaderEnd,
                           [this, session](asio::error_code error, std::size_t /*size*/) {
                             if (error) return;
                             session->timer.expires_at(completion(std::exchange(session->input, {})));
                             session->timer.async_wait([this, session](asio::error_code failed) {
                               asio::write(session->socket, asio::buffer(response_), failed);
                               if (!failed) serve(session);
                             });
                           });
  }

  Steady::time_point completion(std::string_view request) {
    const auto is = [&](std::string_view path) {
      return request.substr(request.find(' ') + 1).starts_with(path);
    };
    ++requests_;
    if (is("/instant") || refuses()) return {};
    if (fault_ == "hold") return Steady::now() + 1s;
    double ms = std::lognormal_distribution(std::log(5.0), 0.25)(random_);
    if (is("/slow") && number_ == 0) ms *= 10;
    if (is("/tail") && std::bernoulli_distribution(0.01)(random_)) ms += 50;
    Steady::time_point& worker = *std::min_element(busy_until_.begin(), busy_until_.end());
    worker = std::max(worker, Steady::now());
    if (const Duration phase = worker.time_since_epoch() % 2s; is("/stall") && number_ == 0 && phase < 400ms)
      worker += 400ms - phase;
    return worker += Duration(std::llround(ms * 1e6));
  }

  std::uint16_t number_;
  tcp::acceptor acceptor_;
  std::mt19937_64 random_;
  std::array<Steady::time_point, 8> busy_until_{};  // of each simulated worker
  std::vector<std::weak_ptr<Session>> sessions_;
  std::string fault_, response_;
  std::optional<tcp::socket> queued_;
  std::size_t requests_ = 0;
};

void run_fleet() {
  const auto agent = checked(discovery::Agent::start({.http_listen = "127.0.0.1:8500"}));
  asio::io_context io;
  std::vector<std::unique_ptr<Server>> servers;
  std::vector<discovery::Registration> registrations;
  const auto add = [&](const Server& server) {
    return checked(agent->registry()
                       .add({.name = "web",
                             .id = std::to_string(server.port()),
                             .address = "127.0.0.1",
                             .port = server.port()})
                       .get());
  };
  for (std::uint16_t i = 0; i < kInstances; ++i) {
    servers.emplace_back(std::make_unique<Server>(io, i))->start();
    registrations.push_back(add(*servers.back()));
  }
  const std::jthread loop([&] { io.run(); });
  const auto on_loop = [&](const auto& task) { asio::post(io, asio::use_future(task)).get(); };
  std::cout << "ready" << std::endl;
  for (std::string command; std::getline(std::cin, command);) {
    if (command != "drain" && command != "kill") {
      std::size_t requests = 0;
      on_loop([&] {
        for (const auto& server : servers) requests += server->set_fault(command);
      });
      std::cout << requests << std::endl;
      continue;
    }
    for (std::size_t i = 0; i < kInstances; ++i) {
      if (command == "drain") checked(registrations[i].drain(300ms).get());
      on_loop([&] { servers[i]->stop(); });
      if (command != "drain") checked(registrations[i].deregister().get());
      std::this_thread::sleep_for(100ms);
      on_loop([&] { servers[i]->start(); });
      registrations[i] = add(*servers[i]);
    }
    std::cout << "restarted" << std::endl;
  }
  io.stop();
}

/// An asynchronous HTTP client with keep-alive connections to one port.
class AsioPool : public std::enable_shared_from_this<AsioPool> {
 public:
  AsioPool(asio::io_context& io, std::uint16_t port) : io_(io), port_(port) {}

  Async<Unit> send(const std::string& request) {
    const std::stop_source stop;
    const auto start = [self = shared_from_this(), &request,
                        token = stop.get_token()](Async<Unit>::Callback done) {
      const auto exchange = std::make_shared<Exchange>(self, std::move(done));
      asio::dispatch(self->io_, [exchange, &request, token] { exchange->begin(request, token); });
    };
    return Async<Unit>::stoppable(start, stop);
  }

 private:
  struct Exchange : std::enable_shared_from_this<Exchange> {
    Exchange(std::shared_ptr<AsioPool> of, Async<Unit>::Callback then)
        : pool(std::move(of)), socket(pool->io_), done(std::move(then)) {}

    void begin(const std::string& request, const std::stop_token& stop) {
      asio::error_code error;
      if (pool->idle_.empty()) {
        socket.connect(loopback(pool->port_), error);  // immediate on loopback
        if (!error) socket.set_option(tcp::no_delay(true));
      } else {
        socket = std::move(pool->idle_.back());
        pool->idle_.pop_back();
      }
      if (!error) asio::write(socket, asio::buffer(request), error);
      if (error) return end(error);
      asio::async_read_until(
          socket, asio::dynamic_buffer(input), kHeaderEnd,
          [self = shared_from_this()](asio::error_code failed, std::size_t) { self->end(failed); });
      on_stop.emplace(stop, [&io = pool->io_, weak = weak_from_this()] {
        asio::post(io, [weak] {
          if (const auto self = weak.lock()) self->socket.close();
        });
      });
    }

    void end(asio::error_code error) {
      if (error == asio::error::operation_aborted)
        return done(discovery::Status(discovery::Code::kCancelled, "stopped"));
      if (error || !input.starts_with("HTTP/1.1 200"))
        return done(discovery::Status(discovery::Code::kUnavailable, "failed"));
      if (socket.is_open()) pool->idle_.push_back(std::move(socket));
      done(Unit());
    }

    std::shared_ptr<AsioPool> pool;
    tcp::socket socket;
    Async<Unit>::Callback done;
    std::string input;
    std::optional<std::stop_callback<std::function<void()>>> on_stop;
  };

  asio::io_context& io_;
  std::uint16_t port_;
  std::vector<tcp::socket> idle_;
};

/// Poisson arrivals, and the outcome of each. Latency counts from the scheduled time.
class Load {
 public:
  Load(double rate, double seconds) : began_(Steady::now()) {
    std::mt19937_64 random(1);
    std::exponential_distribution<double> gap(rate / 1e9);
    for (Duration at{}; at < kWarmUp + seconds * 1s; at += Duration(std::llround(gap(random))))
      due_.push_back(began_ + at);
    latencies_.resize(due_.size());
  }

  std::size_t size() const { return due_.size(); }
  Steady::time_point due(std::size_t call) const { return due_[call]; }
  /// Returns whether this was the last call to end.
  bool record(std::size_t call, bool ok) {
    latencies_[call] = Steady::now() - due_[call];
    failed_ += ok ? 0 : 1;
    return ++ended_ == size();
  }

  void print(const discovery::ResolverStats& stats) const {
    const double cpu_seconds = static_cast<double>(std::clock() - cpu_before_) / CLOCKS_PER_SEC;
    std::cout << R"({"calls": )" << size() << R"(, "failed": )" << failed_ << R"(, "extra": )"
              << stats.hedges + stats.retries << R"(, "cpu": )" << cpu_seconds << R"(, "ms": [)";
    const char* separator = "";
    for (std::size_t i = 0; i < size(); ++i)
      if (due_[i] >= began_ + kWarmUp) std::cout << std::exchange(separator, ",") << latencies_[i] / 1.0ms;
    std::cout << "]}\n";
  }

 private:
  Steady::time_point began_;
  std::clock_t cpu_before_ = std::clock();
  std::vector<Steady::time_point> due_;
  std::vector<Duration> latencies_;
  std::atomic<std::size_t> failed_ = 0, ended_ = 0;
};

struct Run {
  std::string route, path;
  double rate = 0, seconds = 0;
};

/// How calls find their instance. The route "envoy" uses nothing of the library.
struct Route {
  explicit Route(const std::string& name) {
    if (name == "envoy") return;
    if (name != "default" && name != "hedged" && name != "round-robin" && name != "no-retries")
      throw std::runtime_error("unknown route: " + name);
    agent = checked(discovery::Agent::start(
        {.mode = discovery::Mode::kRemote, .remote_urls = {"http://127.0.0.1:8500"}}));
    auto watch = agent->registry().watch("web");
    checked(watch.first().get());
    discovery::ResolverOptions options;
    if (name == "no-retries") options.attempts = 1;
    const bool in_turn = name == "round-robin" || name == "no-retries";
    resolver.emplace(std::move(watch), in_turn ? discovery::round_robin() : nullptr, options);
  }
  std::unique_ptr<discovery::Agent> agent;
  std::optional<discovery::Resolver> resolver;
};

void call_with_asio(const Run& run) {
  asio::io_context io;
  const auto work = asio::make_work_guard(io);
  Route route(run.route);
  const auto envoy = std::make_shared<AsioPool>(io, kEnvoyPort);
  std::optional<discovery::Connections<AsioPool>> pools;
  if (route.resolver) {
    pools.emplace(*std::move(route.resolver), [&](const discovery::Instance& instance) {
      return std::make_shared<AsioPool>(io, instance.port);
    });
  }
  const std::string request = "GET " + run.path + " HTTP/1.1\r\nHost: web\r\n\r\n";
  const auto send = [&](AsioPool& pool) { return pool.send(request); };
  const bool hedged = run.route == "hedged";
  Load load(run.rate, run.seconds);
  asio::steady_timer timer(io);
  std::function<void(std::size_t)> schedule = [&](std::size_t call) {
    timer.expires_at(load.due(call));
    timer.async_wait([&, call](asio::error_code /*error*/) {
      Async<Unit> operation = !pools   ? send(*envoy)
                              : hedged ? pools->call_hedged(send, kHedgeDelay)
                                       : pools->call_async(send);
      operation.then([&, call](const discovery::Result<Unit>& result) {
        if (load.record(call, result.ok())) io.stop();
      });
      if (call + 1 < load.size()) schedule(call + 1);
    });
  };
  schedule(0);
  io.run();
  load.print(pools ? pools->resolver().stats() : discovery::ResolverStats());
}

void call_with_httplib(const Run& run) {
  Route route(run.route);
  std::optional<discovery::HttpClient> balanced;
  if (route.resolver) balanced.emplace(*std::move(route.resolver));
  Load load(run.rate, run.seconds);
  std::atomic<std::size_t> next = 0;
  const bool faulty = run.path == "/faulty";
  const discovery::Routing routing{.timeout = faulty ? 1s : 0s};
  std::vector<std::jthread> threads(faulty ? 128 : 16);  // enough that stuck calls delay no others
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      httplib::Client envoy("127.0.0.1", kEnvoyPort);
      envoy.set_keep_alive(true);
      envoy.set_tcp_nodelay(true);
      const auto is_ok = [](const auto& response) { return response && response->status == 200; };
      for (std::size_t call = next++; call < load.size(); call = next++) {
        std::this_thread::sleep_until(load.due(call));
        load.record(call, balanced ? is_ok(balanced->get(run.path, routing)) : is_ok(envoy.Get(run.path)));
      }
    });
  }
  threads.clear();
  load.print(balanced ? balanced->resolver().stats() : discovery::ResolverStats());
}

/// Runs two variants in turns, and prints the median CPU time of each.
void compare_cpu(const char* title, int batch, const std::function<bool(bool second)>& run) {
  constexpr std::size_t kTurns = 101;
  std::array<std::vector<double>, 2> us;
  for (std::size_t turn = 0; turn < 2 * kTurns; ++turn) {
    const std::clock_t before = std::clock();
    for (int i = 0; i < batch; ++i)
      if (!run(turn % 2 == 1)) throw std::runtime_error("a call failed");
    us[turn % 2].push_back(static_cast<double>(std::clock() - before) * 1e6 / CLOCKS_PER_SEC / batch);
  }
  // Adjacent turns are compared, because the machine's speed drifts.
  std::vector<double> ratios(us[0].size());
  std::ranges::transform(us[1], us[0], ratios.begin(), std::divides());
  std::ranges::sort(ratios);
  for (auto& each : us) std::ranges::sort(each);
  const double without = us[0][kTurns / 2], with = us[1][kTurns / 2];
  std::cout << title << ": " << with << " us with, " << without << " us without, ratio " << ratios[kTurns / 2]
            << '\n';
}

discovery::Status no_work(const discovery::Instance& /*instance*/) { return {}; }

void measure_change() {
  std::size_t next_id = 0;
  const auto make = [&] {
    return std::make_shared<discovery::Instance>(
        discovery::Instance{.id = std::to_string(next_id++), .address = "127.0.0.1"});
  };
  discovery::Instances all(10'000);
  std::ranges::generate(all, make);
  discovery::InstancePublisher for_resolver, for_pools;
  discovery::Resolver resolver(for_resolver.watch());
  const discovery::Connections<discovery::Instance> pools(
      discovery::Resolver(for_pools.watch()),
      [](const discovery::Instance& instance) { return std::make_shared<discovery::Instance>(instance); });
  for_pools.publish(all);
  for (const auto& instance : all) checked(pools.get(*instance));
  std::mt19937_64 random(1);
  compare_cpu("change   Connections", 1, [&](bool pooled) {
    if (!pooled) all[random() % all.size()] = make();
    (pooled ? for_pools : for_resolver).publish(all);
    return (pooled ? pools.call(no_work) : resolver.call(no_work)).ok();
  });
}

void measure_observer() {
  struct Counter : discovery::Observer {
    void attempt_started(discovery::CallAttempt& /*attempt*/) override { ++started; }
    void attempt_ended(const discovery::CallAttempt& /*attempt*/) override { ++ended; }
    std::atomic<std::uint64_t> started = 0, ended = 0;
  };
  const Route route("default");
  const auto watch = route.agent->registry().watch("web");
  const discovery::HttpClient plain{discovery::Resolver(watch)};
  const discovery::HttpClient observed(
      discovery::Resolver(watch, nullptr, {.observer = std::make_shared<Counter>()}));
  compare_cpu("observer HTTP request", 200,
              [&](bool counts) { return (counts ? observed : plain).get("/instant").ok(); });
  compare_cpu("observer empty function", 2000,
              [&](bool counts) { return (counts ? observed : plain).resolver().call(no_work).ok(); });
}

}  // namespace

int main(int argc, char** argv) try {
  std::signal(SIGPIPE, SIG_IGN);
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 1 && words[0] == "fleet") {
    run_fleet();
  } else if (words.size() == 1 && (words[0] == "change" || words[0] == "observer")) {
    words[0] == "change" ? measure_change() : measure_observer();
  } else if (words.size() == 5 && (words[0] == "asio" || words[0] == "httplib")) {
    (words[0] == "asio" ? call_with_asio
                        : call_with_httplib)({words[1], words[2], std::stod(words[3]), std::stod(words[4])});
  } else {
    throw std::runtime_error("run bench/calls.py");
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << "calls_bench: " << error.what() << '\n';
  return 1;
}
