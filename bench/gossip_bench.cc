// Large pools under virtual time: how soon a death is known, how many are taken for dead who live, what a
// member sends, and what it costs to simulate.   gossip_bench [MEMBERS [MINUTES]]
//
// The figures to hold it against are those of the papers on SWIM (Das, Gupta, Motivala 2002: a failure is
// first noticed after e/(e-1) = 1.58 probe intervals in the mean, however many members there are, and the
// load on each stays the same) and on Lifeguard (Dadgar, Phillips, Currey 2017: with slow members, fifty
// times fewer false positives at about the same latency).
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <string>
#include <vector>

#include "tests/unit/cluster/gossip/simulator.h"

namespace {

using namespace discovery;          // NOLINT(google-build-using-namespace): a program of one file
using namespace discovery::gossip;  // NOLINT(google-build-using-namespace)
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

double in_seconds(Duration span) { return std::chrono::duration<double>(span).count(); }

double processor_seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

/// A pool whose members have known each other for long, and what they say of one another.
struct World {
  World(std::size_t members, std::uint64_t seed, const SwimOptions& like = {})
      : simulator(seed), options(like) {
    for (std::size_t i = 0; i < members; ++i) simulator.add(maker());
    simulator.introduce_all();
    simulator.on_event = [this](std::size_t by, const SwimEvent& event) {
      const auto* gone = std::get_if<NodeGone>(&event);
      if (gone == nullptr) return;
      const std::size_t whom = static_cast<std::size_t>(std::stoul(gone->node.name.str()));
      if (simulator.running(whom)) {
        ++(is_slow(by) || is_slow(whom) ? false_about_slow : false_deaths);
      } else {
        if (heard++ == 0) first_heard = simulator.now();
        last_heard = simulator.now();
      }
    };
  }
  std::function<std::unique_ptr<Swim>(const Address&, std::uint64_t)> maker() {
    return [this](const Address& address, std::uint64_t seed) {
      SwimOptions own = options;
      own.name = std::to_string(simulator.number(address));
      own.address = address;
      return std::make_unique<Swim>(own, seed, simulator.now());
    };
  }
  bool is_slow(std::size_t member) const { return member < slow; }

  Simulator<Swim> simulator;
  SwimOptions options;
  std::size_t slow = 0;  // the first so many members
  std::size_t heard = 0, false_deaths = 0, false_about_slow = 0;
  Time first_heard{}, last_heard{};
};

struct Spread {
  std::vector<double> values{};
  void add(Duration value) { values.push_back(in_seconds(value)); }
  double at(double part) {
    std::sort(values.begin(), values.end());
    return values.empty() ? 0
                          : values[static_cast<std::size_t>(part * static_cast<double>(values.size() - 1))];
  }
};

/// One after another is killed in a healthy pool.
void measure_detection(std::size_t members, std::size_t kills) {
  World world(members, 1);
  Spread first, everywhere;
  for (std::size_t i = 1; i <= kills; ++i) {
    world.simulator.run_for(seconds(40) + milliseconds(world.simulator.draw().below(1000)));
    world.heard = 0;
    const Time killed = world.simulator.now();
    world.simulator.kill(i);
    world.simulator.run_until([&] { return world.heard >= members - i; }, minutes(2));
    first.add(world.first_heard - killed);
    everywhere.add(world.last_heard - killed);
  }
  std::printf(
      "%5zu members, %2zu killed: dead to the first after %.1f s (median; %.1f at most), to all after %.1f s "
      "(%.1f)\n",
      members, kills, first.at(0.5), first.at(1), everywhere.at(0.5), everywhere.at(1));
}

/// One member in a hundred stands still again and again, for up to eight seconds at a time.
void measure_false_positives(std::size_t members) {
  World world(members, 2);
  world.slow = std::max<std::size_t>(1, members / 100);
  for (int second = 0; second < 600; ++second) {
    for (std::size_t i = 0; i < world.slow; ++i) {
      if (world.simulator.draw().below(10) == 0)
        world.simulator.pause(i, milliseconds(1000 + world.simulator.draw().below(7000)));
    }
    world.simulator.run_for(seconds(1));
  }
  std::printf(
      "%5zu members, %zu of them slow, 10 min: %zu false deaths among the others, %zu that a slow one was "
      "part of\n",
      members, world.slow, world.false_deaths, world.false_about_slow);
}

void measure_hour(std::size_t members, int length) {
  const double begin = processor_seconds();
  World world(members, 3);
  const double known = processor_seconds();
  const std::uint64_t bytes = world.simulator.traffic().bytes, packets = world.simulator.traffic().packets;
  std::size_t next = 0;
  for (int minute = 0; minute < length; ++minute) {
    world.simulator.kill(next++);  // and each minute one dies
    world.simulator.run_for(minutes(1));
  }
  const double span = 60.0 * length * static_cast<double>(members);
  std::printf(
      "%5zu members, %d min, a death each: %.0f s of processor and %.0f s to begin; %.0f bytes and %.1f "
      "packets a second and member; %zu false deaths\n",
      members, length, processor_seconds() - known, known - begin,
      static_cast<double>(world.simulator.traffic().bytes - bytes) / span,
      static_cast<double>(world.simulator.traffic().packets - packets) / span, world.false_deaths);
}

}  // namespace

int main(int count, char** arguments) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  const std::size_t members = count > 1 ? std::strtoul(arguments[1], nullptr, 10) : 5000;
  const int length = count > 2 ? std::atoi(arguments[2]) : 60;
  for (const std::size_t size : {std::size_t{20}, std::size_t{300}, std::size_t{1000}})
    measure_detection(size, 15);
  for (const std::size_t size : {std::size_t{100}, std::size_t{1000}}) measure_false_positives(size);
  measure_hour(members, length);
}
