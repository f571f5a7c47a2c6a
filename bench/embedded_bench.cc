// One of three embedded servers, driven by embedded.py over standard input.
//
//     embedded_bench DATA_DIR OWN_ADDRESS PEER_ADDRESS
//
// It starts its agent after the first line. For each further line "CONCURRENCY SECONDS" it prints puts per
// second.

#include <chrono>
#include <future>
#include <iostream>
#include <string>

#include <discovery/agent.h>

namespace {

using Clock = std::chrono::steady_clock;

/// Keeps a number of puts in flight. After start(), only the agent's thread touches it.
class Load {
 public:
  Load(const discovery::Agent& agent, int concurrency, int seconds)
      : kv_(agent.kv()),
        concurrency_(concurrency),
        in_flight_(concurrency),
        end_(Clock::now() + std::chrono::seconds(seconds)) {}

  /// Yields the number of acknowledged puts, or -1 after a failure.
  std::future<long> start() {
    std::future<long> result = finished_.get_future();
    for (int i = 0; i < concurrency_; ++i) put(i);
    return result;
  }

 private:
  void put(long number) {
    kv_.put("k/" + std::to_string(number % 1000), std::to_string(number) + padding_)
        .then([this, number](const discovery::Result<discovery::Index>& result) {
          failed_ = failed_ || !result.ok();
          ++completed_;
          if (!failed_ && Clock::now() < end_) return put(number + concurrency_);
          if (--in_flight_ == 0) std::promise(std::move(finished_)).set_value(failed_ ? -1 : completed_);
        });
  }

  discovery::KVStore kv_;
  const std::string padding_ = std::string(95, ' ');
  const int concurrency_;
  int in_flight_;
  const Clock::time_point end_;
  long completed_ = 0;
  bool failed_ = false;
  std::promise<long> finished_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  std::cout << "loaded" << std::endl;
  std::cin.get();
  const auto agent = discovery::Agent::start({.mode = discovery::Mode::kServer,
                                              .node = argv[1],
                                              .data_dir = argv[1],
                                              .http_listen = std::string(argv[2]) + ":8500",
                                              .advertise = argv[2],
                                              .join = {argv[3]},
                                              .bootstrap_expect = 3});
  if (!agent.ok()) {
    std::cerr << agent.status().to_string() << '\n';
    return 1;
  }
  for (int concurrency = 0, seconds = 0; std::cin >> concurrency >> seconds;) {
    const Clock::time_point began = Clock::now();
    const long puts = Load(**agent, concurrency, seconds).start().get();
    if (puts < 0) return 1;
    std::cout << static_cast<double>(puts) / std::chrono::duration<double>(Clock::now() - began).count()
              << std::endl;
  }
}
