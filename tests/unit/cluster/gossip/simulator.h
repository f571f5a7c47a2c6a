#pragma once

/// \file
/// Thousands of members in one heap of events: the production's objects under virtual time, with a network
/// that delays, loses and cuts, and members that stop for a while. The same seed gives the same run.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/gossip/serf.h"
#include "lib/foundation/base/draw.h"

namespace discovery::gossip {

/// \name What the simulator asks of a member, whatever it is made of
/// @{
inline std::string state_of(const Swim& member, bool join) { return member.local_state(join, {}); }
inline std::string state_of(const Serf& member, bool join) { return member.local_state(join); }
inline Swim& swim_of(Swim& member) { return member; }
inline Swim& swim_of(Serf& member) { return member.swim(); }
inline std::vector<SwimEvent>& events_of(Swim& member) { return member.output().events; }
inline std::vector<SerfEvent>& events_of(Serf& member) { return member.events(); }
inline void has_joined(Swim& /*member*/, Time /*now*/) {}
inline void has_joined(Serf& member, Time now) { member.joined(now); }
/// @}

template <class Member>
class Simulator {
 public:
  /// What lies between any two members.
  struct Network {
    Duration min_delay = std::chrono::microseconds(100), max_delay = std::chrono::milliseconds(1);
    double loss = 0;  ///< of packets
  };
  /// What a member has sent and received.
  struct Traffic {
    std::uint64_t packets = 0, bytes = 0;
  };

  explicit Simulator(std::uint64_t seed) : draw_(seed) {}

  /// Adds a member; `make` is given its address and its seed.
  template <class Make>
  std::size_t add(Make&& make) {
    const std::size_t number = machines_.size();
    machines_.emplace_back();
    start(number, std::forward<Make>(make));
    return number;
  }
  /// Puts a new member in the place of one that was killed.
  template <class Make>
  void start(std::size_t number, Make&& make) {
    Machine& machine = machines_[number];
    ++machine.life;
    machine.wake_at = kNever;
    machine.member = make(address(number), draw_.next());
    settle(number);
  }
  /// It is gone without a word.
  void kill(std::size_t number) {
    ++machines_[number].life;
    machines_[number].member.reset();
  }
  /// It does nothing for a while, and then what it has missed, late.
  void pause(std::size_t number, Duration span) { machines_[number].paused_until = now_ + span; }
  /// Members hear only those on the same side.
  void set_side(std::size_t number, int side) { machines_[number].side = side; }
  /// All are told of all, as if they had been together for long.
  void introduce_all();

  void run_for(Duration span) {
    const Time end = now_ + span;
    while (!events_.empty() && events_.front().at <= end) step();
    now_ = end;
  }
  /// Runs until `reached`, which is asked ten times a second; false if that takes longer than `limit`.
  bool run_until(const std::function<bool()>& reached, Duration limit) {
    for (const Time end = now_ + limit; now_ < end; run_for(std::chrono::milliseconds(100)))
      if (reached()) return true;
    return reached();
  }
  /// Calls a member, and sees to what comes of it.
  template <class Call>
  void with(std::size_t number, Call&& call) {
    call(*machines_[number].member);
    settle(number);
  }
  /// Whether all that run see the same pool, and suspect nobody.
  bool agreed() const;

  Time now() const { return now_; }
  std::size_t size() const { return machines_.size(); }
  bool running(std::size_t number) const { return machines_[number].member != nullptr; }
  Member& member(std::size_t number) { return *machines_[number].member; }
  const Traffic& traffic() const { return traffic_; }
  std::uint64_t steps() const { return steps_; }
  base::Draw& draw() { return draw_; }

  static Address address(std::size_t number) {
    const std::string ip = {10, static_cast<char>(number >> 16), static_cast<char>(number >> 8),
                            static_cast<char>(number)};
    return {ip, 7946};
  }

  /// Whose address it is.
  static std::size_t number(const Address& of) {
    const auto byte = [&](std::size_t at) {
      return static_cast<std::size_t>(static_cast<unsigned char>(of.bytes[at]));
    };
    return byte(1) << 16 | byte(2) << 8 | byte(3);
  }

  /// While it is set all packets are kept.
  bool recording = false;
  std::vector<std::pair<std::size_t, std::string>> recorded{};  ///< for whom, and what
  /// Somebody sends a packet to a member, from nowhere.
  void send(std::size_t to, std::string_view packet) {
    with(to, [&](Member& member) { member.receive(now_, Address("9.9.", 9), packet); });
  }

  Network network{};
  /// Hears of everything that members report.
  using Event = typename std::decay_t<decltype(events_of(std::declval<Member&>()))>::value_type;
  std::function<void(std::size_t, const Event&)> on_event;

 private:
  struct Machine {
    std::unique_ptr<Member> member{};
    std::uint32_t life = 0;
    int side = 0;
    Time wake_at = kNever;  // the event that is in the heap
    Time paused_until{};
  };
  /// A packet's arrival, a stream's, or a member's time.
  struct Due {
    Time at{};
    std::uint64_t number = 0;
    std::uint32_t to = 0, life = 0;
    std::int32_t cargo = kWake;                          // place in packets_, or below kWake in exchanges_
    friend bool operator<(const Due& a, const Due& b) {  // the heap has its greatest in front
      return a.at != b.at ? a.at > b.at : a.number > b.number;
    }
  };
  struct Cargo {
    std::uint32_t from = 0;
    std::string message{};
    std::optional<Exchange> exchange{};
  };
  static constexpr std::int32_t kWake = -1;

  void step();
  void settle(std::size_t number);
  void push(Due event) {
    event.number = ++pushed_;
    events_.push_back(event);
    std::push_heap(events_.begin(), events_.end());
  }
  void carry(std::size_t from, const Address& to, Cargo cargo);
  void exchange(std::size_t from, std::size_t to, const Exchange& exchange);
  Duration delay() {
    const auto spread = static_cast<std::uint64_t>((network.max_delay - network.min_delay).count());
    return network.min_delay + Duration(static_cast<std::int64_t>(draw_.below(spread + 1)));
  }

  base::Draw draw_;
  Time now_ = std::chrono::hours(1);  // a clock does not begin with its programs
  std::uint64_t pushed_ = 0, steps_ = 0;
  std::vector<Machine> machines_;
  std::vector<Due> events_;
  std::vector<Cargo> cargos_;
  std::vector<std::int32_t> free_;
  Traffic traffic_;
};

template <class Member>
void Simulator<Member>::carry(std::size_t from, const Address& to, Cargo cargo) {
  const std::size_t target = number(to);
  const bool stream = cargo.exchange.has_value();
  if (target >= machines_.size() || machines_[target].side != machines_[from].side) return;
  if (!stream && recording) recorded.emplace_back(target, cargo.message);
  if (!stream && network.loss > 0 && draw_.below(1'000'000) < network.loss * 1e6) return;
  cargo.from = static_cast<std::uint32_t>(from);
  if (free_.empty()) {
    free_.push_back(static_cast<std::int32_t>(cargos_.size()));
    cargos_.emplace_back();
  }
  const std::int32_t place = free_.back();
  free_.pop_back();
  cargos_[static_cast<std::size_t>(place)] = std::move(cargo);
  push({.at = now_ + delay(),
        .to = static_cast<std::uint32_t>(target),
        .life = machines_[target].life,
        .cargo = place});
}

template <class Member>
void Simulator<Member>::step() {
  std::pop_heap(events_.begin(), events_.end());
  const Due event = events_.back();
  events_.pop_back();
  now_ = event.at;
  ++steps_;
  Machine& machine = machines_[event.to];
  const bool there = machine.member != nullptr && machine.life == event.life;
  if (there && machine.paused_until > now_) {
    Due later = event;
    later.at = machine.paused_until;
    if (event.cargo == kWake) machine.wake_at = later.at;
    return push(later);
  }
  if (event.cargo == kWake) {
    if (!there || machine.wake_at != event.at) return;
    machine.wake_at = kNever;
    if (machine.member->next_wake() <= now_) machine.member->wake(now_);
    return settle(event.to);
  }
  Cargo cargo = std::move(cargos_[static_cast<std::size_t>(event.cargo)]);
  free_.push_back(event.cargo);
  if (!there) return;
  if (cargo.exchange) return exchange(cargo.from, event.to, *cargo.exchange);
  machine.member->receive(now_, address(cargo.from), cargo.message);
  settle(event.to);
}

template <class Member>
void Simulator<Member>::settle(std::size_t number) {
  Machine& machine = machines_[number];
  SwimOutput& output = swim_of(*machine.member).output();
  for (Packet& packet : std::exchange(output.packets, {})) {
    ++traffic_.packets;
    traffic_.bytes += packet.message.size();
    carry(number, packet.to, {.message = std::move(packet.message)});
  }
  for (Exchange& exchange : std::exchange(output.exchanges, {}))
    carry(number, Address(exchange.to), {.exchange = std::move(exchange)});
  for (const Event& event : std::exchange(events_of(*machine.member), {}))
    if (on_event) on_event(number, event);
  const Time wake = std::max(machine.member->next_wake(), now_);
  if (wake >= machine.wake_at || wake == kNever) return;
  machine.wake_at = wake;
  push({.at = wake, .to = static_cast<std::uint32_t>(number), .life = machine.life});
}

template <class Member>
void Simulator<Member>::exchange(std::size_t from, std::size_t to, const Exchange& exchange) {
  Machine& initiator = machines_[from];
  if (initiator.member == nullptr) return;
  if (exchange.seq_no != 0) {
    if (now_ <= exchange.deadline) with(from, [&](Member& member) { member.stream_acked(exchange.seq_no); });
    return;
  }
  Swim& a = swim_of(*initiator.member);
  Swim& b = swim_of(*machines_[to].member);
  if constexpr (std::is_same_v<Member, Swim>) {  // nothing would come of it
    if (a.digest() == b.digest() && !a.awaits_confirmation() && !b.awaits_confirmation()) return;
  }
  const std::string said = state_of(*initiator.member, exchange.join);
  const std::string answer = state_of(*machines_[to].member, exchange.join);
  traffic_.bytes += said.size() + answer.size();
  with(to,
       [&](Member& member) { (void)member.merge(now_, *read_push_pull(std::string_view(said).substr(1))); });
  with(from, [&](Member& member) {
    const bool merged = member.merge(now_, *read_push_pull(std::string_view(answer).substr(1))).ok();
    if (merged && exchange.join) has_joined(member, now_);
  });
}

template <class Member>
void Simulator<Member>::introduce_all() {
  std::string states;
  PushPull all;
  for (const Machine& machine : machines_) {
    const std::string state = state_of(*machine.member, false);
    const auto one = read_push_pull(std::string_view(state).substr(1));
    states += one->states.substr(0, one->states.size() - one->user_state.size());
    all.nodes += one->nodes;
  }
  all.states = states;
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    with(i, [&](Member& member) {
      (void)member.merge(now_, all);
      swim_of(member).queue(Queue::kMembership).clear();
    });
  }
}

template <class Member>
bool Simulator<Member>::agreed() const {
  std::optional<std::uint64_t> digest;
  return std::all_of(machines_.begin(), machines_.end(), [&](const Machine& machine) {
    if (machine.member == nullptr) return true;
    Swim& swim = swim_of(*machine.member);
    if (!digest) digest = swim.digest();
    return swim.digest() == *digest && !swim.suspects_anybody();
  });
}

}  // namespace discovery::gossip
