// Closed-loop key-value load through the library, driven over standard input.
//
//     kv_load_bench remote                                  (the agent of CONSUL_HTTP_ADDR)
//     kv_load_bench client|server DATA_DIR OWN_ADDRESS PEER_ADDRESS
//
// It starts its agent after the first line. For each further line "put|get CALLS SECONDS" it prints "done",
// the number of operations and their p99 latency in microseconds. It exits with 1 if an operation fails.
// Puts write new values of 100 bytes to 100 keys per call in flight. Gets are consistent reads of one key.

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <future>
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/agent.h>

namespace {

using Clock = std::chrono::steady_clock;

/// Keeps a number of calls in flight. After start(), only the agent's thread touches it.
class Load {
 public:
  Load(const discovery::Agent& agent, bool puts, int calls, double seconds)
      : kv_(agent.kv()),
        puts_(puts),
        calls_(calls),
        in_flight_(calls),
        end_(Clock::now() + std::chrono::round<Clock::duration>(std::chrono::duration<double>(seconds))) {}

  std::future<discovery::Status> start() {
    std::future<discovery::Status> result = finished_.get_future();
    for (int i = 0; i < calls_; ++i) send(i, Clock::now());
    return result;
  }

  long completed() const { return completed_; }
  std::chrono::microseconds p99() const {
    std::size_t bucket = 0;
    for (long seen = 0; seen < completed_ * 99 / 100;) seen += latencies_[bucket++];
    return kBucket * bucket;
  }

 private:
  static constexpr std::chrono::microseconds kBucket{50};

  void send(long number, Clock::time_point began) {
    const auto next = [this, number, began](const auto& result) { finish(number, began, result.status()); };
    if (!puts_) return kv_.get("read", {.consistency = discovery::Consistency::kConsistent}).then(next);
    std::string value = std::to_string(began.time_since_epoch().count());
    value.resize(100, 'v');
    kv_.put("k" + std::to_string(number % (100L * calls_)), std::move(value)).then(next);
  }

  void finish(long number, Clock::time_point began, const discovery::Status& status) {
    const Clock::time_point now = Clock::now();
    if (!status.ok()) failure_ = status;
    ++completed_;
    ++latencies_[std::min(static_cast<std::size_t>((now - began) / kBucket), latencies_.size() - 1)];
    if (failure_.ok() && now < end_) return send(number + calls_, now);
    if (--in_flight_ == 0) std::promise(std::move(finished_)).set_value(failure_);
  }

  discovery::KVStore kv_;
  const bool puts_;
  const int calls_;
  int in_flight_;
  const Clock::time_point end_;
  long completed_ = 0;
  std::vector<int> latencies_ = std::vector<int>(20000);
  discovery::Status failure_;
  std::promise<discovery::Status> finished_;
};

discovery::Result<discovery::AgentOptions> parse_options(const std::vector<std::string>& arguments) {
  if (arguments.size() == 1 && arguments[0] == "remote")
    return discovery::options_from_environment(std::getenv);
  if (arguments.size() != 4 || (arguments[0] != "client" && arguments[0] != "server"))
    return discovery::invalid_argument(
        "usage: kv_load_bench remote | client|server DATA_DIR OWN_ADDRESS PEER_ADDRESS");
  discovery::AgentOptions options{.mode = discovery::Mode::kClient,
                                  .node = arguments[1],
                                  .data_dir = arguments[1],
                                  .http_listen = arguments[2] + ":8500",
                                  .advertise = arguments[2],
                                  .join = {arguments[3]}};
  if (arguments[0] == "server") {
    options.mode = discovery::Mode::kServer;
    options.bootstrap_expect = 3;
  }
  return options;
}

discovery::Status run(const std::vector<std::string>& arguments) {
  const auto options = parse_options(arguments);
  if (!options.ok()) return options.status();
  std::cout << "loaded" << std::endl;
  std::cin.get();
  const auto agent = discovery::Agent::start(*options);
  if (!agent.ok()) return agent.status();
  std::string operation;
  int calls = 0;
  for (double seconds = 0; std::cin >> operation >> calls >> seconds;) {
    if (const auto put = (*agent)->kv().put("read", std::string(100, 'v')).get(); !put.ok())
      return put.status();
    Load load(**agent, operation == "put", calls, seconds);
    if (discovery::Status status = load.start().get(); !status.ok()) return status;
    std::cout << "done " << load.completed() << ' ' << load.p99().count() << std::endl;
  }
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  const discovery::Status status = run({argv + 1, argv + argc});
  if (!status.ok()) std::cerr << status.to_string() << '\n';
  return status.ok() ? 0 : 1;
}
