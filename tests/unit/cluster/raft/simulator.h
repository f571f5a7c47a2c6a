#pragma once

/// \file
/// Whole clusters under virtual time, from one seed: the production's core, a network that loses, repeats,
/// delays and cuts, disks that stall, fill up and forget what was not synced, servers that crash and pause,
/// clocks that drift and jump, unequal timeouts, slow state machines, restores, rolling restarts, members
/// that come and go, and servers that transfer leadership as earlier releases do. What Raft promises is
/// checked after every event.

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "lib/cluster/raft/core.h"
#include "lib/cluster/raft/progress.h"
#include "lib/foundation/balance/policy.h"
#include "lib/foundation/base/draw.h"
#include "tests/unit/cluster/raft/machine.h"

namespace discovery::raft {

/// What a driver could do wrong: tests of the tests.
struct Lies {
  bool forget_promises = false;  ///< the term and the vote are not written
  bool sync_nothing = false;     ///< entries are called safe, and a crash takes them
  bool forget_cuts = false;      ///< entries that were taken back stay on the disk
  bool keep_old_log = false;     ///< a snapshot from a leader comes beside the old entries
  bool forget_restore = false;   ///< and does not become the state
  bool read_at_once = false;     ///< reads are answered from what this server knows
  bool lease_for_long = false;   ///< a leader trusts its lease for longer than it lasts
  bool snapshot_ahead = false;   ///< a snapshot says that it has more than it does
  bool trust_restores = false;   ///< a snapshot is installed before it is committed
  bool lease_of_own = false;     ///< a lease follows from the leader's own timeout
  bool forget_staged = false;    ///< a staged snapshot is not written
};

class Simulator {
 public:
  static constexpr std::size_t kMostServers = 7;

  /// Kinds of faults, and a set of them by their places here.
  static constexpr std::array kFaults = {
      "loss",    "duplicate", "late",     "spite",   "crash", "pause",   "cut",  "one-way", "stall", "fill",
      "members", "transfer",  "snapshot", "restore", "slow",  "unequal", "jump", "rolling", "older"};
  using FaultSet = std::uint32_t;

  /// Which faults there are, and how many, follows from the seed as well; but for those that are left out.
  explicit Simulator(std::uint64_t seed, Lies lies = {}, FaultSet without = 0) : lies_(lies), draw_(seed) {
    servers_ = std::array<std::size_t, 4>{1, 3, 3, 5}[draw_.below(4)];
    choose_faults();
    leave_out(without);
    Configuration members;
    for (std::size_t i = 0; i < servers_; ++i)
      members.servers.push_back({Server::kVoter, id(i), id(i) + ":1"});
    const Entry first{1, 1, EntryType::kConfiguration, encode(members)};
    machines_.resize(kMostServers);
    for (std::size_t i = 0; i < kMostServers; ++i) {
      machines_[i].id = id(i);
      machines_[i].drift = static_cast<std::int64_t>(draw_.below(2 * faults_.drift + 1)) - faults_.drift;
      machines_[i].timeout = millis(faults_.unequal && draw_.below(2) == 0 ? 4000 : 1000);
      machines_[i].known_new = i >= servers_;  // it may be made a voter without a log
      if (i >= servers_) continue;
      (void)machines_[i].disk.append(std::span(&first, 1));
      start(i);
    }
    schedule(kClient, 0, {});
    if (!quiet_) schedule(kNemesis, 0, millis(1000 + draw_.below(3000)));
  }

  /// Faults for a while, then none: everything must come to an end then. Returns what was wrong; empty if
  /// nothing was.
  std::string run(Duration safety) try {
    run_until(now_ + safety);
    if (!failure_.empty()) return failure_;
    heal();
    await_rest();
    if (failure_.empty() && lacks_leader_for_id()) {
      give_cluster_id();
      await_rest();
    }
    if (failure_.empty() && !settled()) fail("the cluster does not come to rest: " + unsettled_);
    // Nobody asks for anything any more: all that was accepted must be everywhere.
    std::erase_if(events_, [](const Event& event) { return event.what == kClient; });
    std::make_heap(events_.begin(), events_.end());
    run_until(now_ + std::chrono::seconds(10));  // a disk may stall for eight of them yet
    if (failure_.empty() && !settled(0)) fail("not all members have everything: " + unsettled_);
    return failure_;
  } catch (const std::logic_error& violated) {
    fail(violated.what());
    return failure_;
  }

  std::uint64_t events() const noexcept { return events_run_; }
  /// Alike for two runs that are the same, event for event.
  std::uint64_t trace() const noexcept { return trace_; }
  Index accepted() const noexcept { return acknowledged_; }
  std::uint64_t elections() const noexcept { return elections_; }
  std::uint64_t faults() const noexcept { return faults_done_; }
  std::uint64_t reads() const noexcept { return reads_done_; }
  std::uint64_t restores() const noexcept { return restores_done_; }
  Duration time() const noexcept { return now_ - kStart; }
  /// Where all servers stand, for people.
  std::string report() const {
    std::string text;
    for (const Simulated& machine : machines_) {
      if (machine.life == 0) continue;
      text += machine.id;
      if (machine.core == nullptr) {
        text += " is down\n";
        continue;
      }
      const Core& core = *machine.core;
      static constexpr std::array kRoles = {"follows", "asks", "stands", "leads"};
      text += std::string(" ") + kRoles[static_cast<std::size_t>(core.role())] + " in term " +
              std::to_string(core.term()) + ", leader " + core.leader() + ", log " +
              std::to_string(core.log().base().index) + ".." + std::to_string(core.last().index) +
              " of term " + std::to_string(core.last().term) + ", committed " +
              std::to_string(core.commit()) + ", applied " + std::to_string(machine.applied) +
              (machine.writing ? ", writes" : "") + (core.staged() != nullptr ? ", staged" : "") +
              (core.recovering() ? ", recovering" : "") + "; members";
      for (const Server& server : core.configuration().servers)
        text += " " + server.id + (server.votes() ? "" : "-");
      for (const Progress& each : core.followers())
        text += "\n    " + each.id() + " " + std::to_string(static_cast<int>(each.state())) + " has " +
                std::to_string(each.match()) + ", next " + std::to_string(each.next()) +
                (each.loading ? ", loading" : "") + (each.paused ? ", paused" : "");
      text += "\n";
    }
    return text;
  }

 private:
  static constexpr Time kStart = std::chrono::hours(1);

  /// How often things go wrong, in thousandths where it is a chance.
  struct Faults {
    std::uint32_t loss = 0, duplicate = 0, late = 0;
    std::int64_t drift = 0;  ///< of clocks, in millionths
    bool crash = false, pause = false, cut = false, one_way = false, stall = false, fill = false;
    bool members = false, transfer = false, snapshot = false;
    bool restore = false, slow = false, unequal = false, jump = false, rolling = false, older = false;
    std::uint32_t spite = 0;  ///< servers fall just when they have got somewhere
  };
  enum What : std::uint8_t {
    kWake,
    kArrival,
    kWritten,
    kLoaded,
    kApply,
    kRestart,
    kClient,
    kNemesis,
    kMend,
    kFall,
    kRoll
  };
  struct Event {
    Time at{};
    std::uint64_t number = 0;
    std::uint32_t life = 0, cargo = 0;
    std::uint8_t machine = 0;
    What what = kWake;
    friend bool operator<(const Event& a, const Event& b) {  // the heap has its greatest in front
      return a.at != b.at ? a.at > b.at : a.number > b.number;
    }
  };
  struct Proposal {
    Index index = 0;
    std::uint64_t term = 0;
  };
  struct Simulated : Machine {
    std::uint32_t life = 0;
    std::int64_t drift = 0;
    Time wake_at = kNever, paused_until{}, stalls_until{}, full_until{};
    Duration timeout{}, jumped{};
    bool known_new = false;  ///< its peers confirm that it has lost no data
    bool older = false;      ///< see omit_transfer_fields()
    Time slow_until{}, crashed_at{};
    std::deque<std::variant<SnapshotRequest, Entry>> backlog{};  ///< committed, and not yet applied
    std::deque<Proposal> proposals{};
    Index unsafe = kSafe;  ///< with Lies::sync_nothing: what a crash takes from here on
    bool led = false;
    Index inherited = 0;  ///< what it knew to be committed when it began to lead
  };
  static constexpr Index kSafe = ~Index{0};
  struct Applied {
    std::uint64_t state = 0;
    std::uint64_t term = 0;  ///< the entry's
    std::uint64_t seen = 0;  ///< the term of the server that was the first to apply it
  };

  struct Restore {
    Index previous = 0;  ///< the last entry before it
    std::uint64_t state = 0;
  };

  static std::string id(std::size_t number) { return {'s', static_cast<char>('0' + number)}; }
  static std::size_t number(const std::string& id) { return static_cast<std::size_t>(id[1] - '0'); }
  static Duration millis(std::uint64_t count) { return std::chrono::milliseconds(count); }
  bool happens(std::uint32_t thousandths) { return thousandths > 0 && draw_.below(1000) < thousandths; }
  void fail(const std::string& what) {
    if (failure_.empty()) failure_ = what + ", after " + std::to_string(time().count() / 1'000'000) + " ms";
  }

  /// Each run has faults of some kinds only: all of them at once hide each other.
  void choose_faults() {
    const auto coin = [&] { return draw_.below(2) == 0; };
    quiet_ = draw_.below(16) == 0;
    if (quiet_) return;
    faults_.loss = coin() ? draw_.below(100) : 0;
    faults_.duplicate = coin() ? draw_.below(100) : 0;
    faults_.late = coin() ? draw_.below(100) : 0;
    faults_.drift = coin() ? 20'000 : 200;
    if (coin()) faults_.spite = std::array<std::uint32_t, 3>{10, 50, 200}[draw_.below(3)];
    for (bool* each :
         {&faults_.crash, &faults_.pause, &faults_.cut, &faults_.one_way, &faults_.stall, &faults_.fill,
          &faults_.members, &faults_.transfer, &faults_.snapshot, &faults_.restore, &faults_.slow,
          &faults_.unequal, &faults_.jump, &faults_.rolling, &faults_.older})
      *each = coin();
  }

  /// In the order of kFaults.
  void leave_out(FaultSet without) {
    const auto next = [&] { return (std::exchange(without, without >> 1) & 1) != 0; };
    for (std::uint32_t* each : {&faults_.loss, &faults_.duplicate, &faults_.late, &faults_.spite})
      if (next()) *each = 0;
    for (bool* each :
         {&faults_.crash, &faults_.pause, &faults_.cut, &faults_.one_way, &faults_.stall, &faults_.fill,
          &faults_.members, &faults_.transfer, &faults_.snapshot, &faults_.restore, &faults_.slow,
          &faults_.unequal, &faults_.jump, &faults_.rolling, &faults_.older})
      if (next()) *each = false;
  }

  // --- time -----------------------------------------------------------------------------------------------

  void schedule(What what, std::size_t machine, Duration delay, std::uint32_t cargo = 0) {
    events_.push_back({now_ + delay, ++numbers_, machines_.empty() ? 0 : machines_[machine].life, cargo,
                       static_cast<std::uint8_t>(machine), what});
    std::push_heap(events_.begin(), events_.end());
  }
  /// What a machine's clock shows.
  Time clock(const Simulated& machine) const {
    return now_ + machine.jumped + Duration((now_ - kStart).count() / 1'000'000 * machine.drift);
  }
  void run_until(Time end) {
    while (failure_.empty() && !events_.empty() && events_.front().at <= end) {
      std::pop_heap(events_.begin(), events_.end());
      const Event event = events_.back();
      events_.pop_back();
      now_ = event.at;
      run(event);
    }
    now_ = end;
  }
  void run(const Event& event) {
    ++events_run_;
    trace_ = base::mix(trace_ ^ static_cast<std::uint64_t>(now_.count()) ^
                       (std::uint64_t{event.machine} << 56 | std::uint64_t{event.what} << 48));
    Simulated& machine = machines_[event.machine];
    const bool outside = event.what >= kRestart;
    if (!outside && event.what != kArrival && event.life != machine.life) return;
    if (!outside && now_ < machine.paused_until) {
      if (event.what == kWake && event.at == machine.wake_at) machine.wake_at = machine.paused_until;
      return schedule(event.what, event.machine, machine.paused_until - now_, event.cargo);
    }
    switch (event.what) {
      case kWake:
        if (event.at != machine.wake_at) return;
        machine.wake_at = kNever;
        machine.core->wake(clock(machine));
        return settle(event.machine);
      case kArrival:
        return arrive(event.machine, take_message(event.cargo));
      case kWritten:
        return finish_write(event.machine);
      case kLoaded:
        return load(event.machine, take_message(event.cargo));
      case kApply:
        return settle(event.machine);
      case kRoll:
        return roll(event.machine);
      case kRestart:
        return machine.core == nullptr ? start(event.machine) : void();
      case kClient:
        // Most of the time somebody wants something, and then for a while nobody does.
        if (event.cargo == 0) schedule(kClient, 0, millis(draw_.below(draw_.below(50) == 0 ? 5000 : 100)));
        return ask_something();
      case kNemesis:
        return do_harm();
      case kMend:
        return unblock();
      case kFall:
        return fell(event.machine);
    }
  }

  // --- machines -------------------------------------------------------------------------------------------

  void start(std::size_t at) {
    Simulated& machine = machines_[at];
    ++machine.life;
    machine.wake_at = kNever;
    machine.led = false;
    // Changing the release takes longer than a lease.
    if (faults_.older && now_ - machine.crashed_at > millis(1000)) machine.older = draw_.below(3) == 0;
    const CoreOptions options{
        .election_timeout = machine.timeout,
        .shortest_timeout = lies_.lease_of_own ? Duration() : millis(1000),
        // As in the daemon. Otherwise followers adapt to a slow leader, which hides a lease that is too long.
        .heartbeat = at % 2 == 0 ? millis(100) : Duration(),
        // Some propose no ID, like earlier releases, so that a cluster may get it late.
        .new_cluster_id = (at + machine.life) % 3 == 0 ? at * 1'000'000 + machine.life : 0};
    if (!machine.start(options, draw_.next(), clock(machine)))
      return fail(machine.id + " cannot start again");
    note_installed(machine, machine.disk.snapshot.last);
    if (machine.known_new) machine.core->set_origin(Origin::kNew);
    settle(at);
  }

  void crash(std::size_t at) {
    Simulated& machine = machines_[at];
    if (machine.core == nullptr) return;
    ++machine.life;
    machine.crash(draw_.below(8));
    machine.crashed_at = now_;
    if (machine.unsafe != kSafe) (void)machine.disk.cut_behind(machine.unsafe);
    machine.unsafe = kSafe;
    machine.proposals.clear();
    machine.backlog.clear();
    machine.paused_until = machine.stalls_until = {};
    // Their connections break, and with them all that was to be answered.
    for (const Simulated& other : machines_) {
      if (other.core == nullptr) continue;
      Message lost{machine.id, other.id, 0, {.last = 1}, AppendReply{AppendReply::Outcome::kLost}};
      deliver(std::move(lost), millis(1 + draw_.below(300)));
    }
  }

  void finish_write(std::size_t at) {
    Simulated& machine = machines_[at];
    if (now_ < machine.full_until) {
      machine.writing.reset();
      machine.core->not_written(clock(machine));
      while (!machine.proposals.empty() && machine.proposals.back().index > machine.core->last().index)
        machine.proposals.pop_back();
      return settle(at);
    }
    Write write = *std::exchange(machine.writing, std::nullopt);
    for (const Entry& entry : write.entries) check_entry(entry);
    if (lies_.forget_staged) write.staged.reset();
    if (lies_.forget_promises) write.hard_state.reset();
    if (lies_.forget_cuts && write.cut_behind) {
      write.cut_behind.reset();
      const Index there = machine.disk.last_index();
      std::erase_if(write.entries, [&](const Entry& entry) { return entry.index <= there; });
    }
    if (lies_.sync_nothing && !write.entries.empty())
      machine.unsafe = std::min(machine.unsafe, write.entries.front().index - 1);
    if (lies_.keep_old_log && write.snapshot) {
      machine.disk.write({.snapshot = write.snapshot}, 1);
      write.snapshot.reset();
    }
    machine.disk.write(write);
    machine.core->written(clock(machine));
    settle(at);
  }

  /// Does what a core says, and looks whether it may say so.
  void settle(std::size_t at) {
    Simulated& machine = machines_[at];
    Core& core = *machine.core;
    Output output = core.take();
    if (output.write) {
      machine.writing = std::move(output.write);
      Duration takes = std::chrono::microseconds(50 + draw_.below(500));
      if (now_ < machine.stalls_until) takes = machine.stalls_until - now_;
      schedule(kWritten, at, takes);
    }
    for (Message& message : output.messages) send(at, std::move(message));
    if (output.restore) machine.backlog.emplace_back(*std::move(output.restore));
    machine.backlog.insert(machine.backlog.end(), output.committed.begin(), output.committed.end());
    if (now_ >= machine.slow_until) apply_backlog(machine);
    if (output.forsaken) fail(machine.id + " has diverged from its leader");
    if (cluster_id_ == 0) cluster_id_ = core.cluster_id();
    if (core.cluster_id() != 0 && core.cluster_id() != cluster_id_)
      fail(machine.id + " has another cluster ID");
    for (const ReadAnswer& answer : output.reads) check_read(answer);
    for (Load& wanted : output.loads) {
      Message note{{}, wanted.to, wanted.from, {.last = wanted.bytes}, {}};
      schedule(kLoaded, at, std::chrono::microseconds(100), keep(std::move(note)));
    }
    if (output.changed) check_role(machine);
    const bool moved = output.changed || !output.committed.empty();
    if (moved && happens(faults_.spite)) schedule(kFall, at, std::chrono::microseconds(draw_.below(3000)));
    if (core.role() == Role::kLeader) check_leader(machine);
    const Time wake = std::max(core.next_wake(), clock(machine));
    const Time when = now_ + (wake - clock(machine)) + std::chrono::microseconds(1);
    if (core.next_wake() != kNever && when < machine.wake_at) {
      machine.wake_at = when;
      schedule(kWake, at, when - now_);
    }
  }

  void apply_backlog(Simulated& machine) {
    if (machine.backlog.empty()) return;
    for (const auto& step : std::exchange(machine.backlog, {})) {
      if (const auto* entry = std::get_if<Entry>(&step)) {
        apply(machine, *entry);
      } else {
        restore(machine, std::get<SnapshotRequest>(step));
      }
    }
    machine.core->applied(machine.applied);
  }

  void load(std::size_t at, const Message& note) {
    Simulated& machine = machines_[at];
    machine.core->loaded(clock(machine), note.to, machine.disk.load({note.to, note.term, note.ticket.last}));
    settle(at);
  }

  void take_snapshot(std::size_t at) {
    Simulated& machine = machines_[at];
    if (machine.core == nullptr || machine.applied <= machine.disk.snapshot.last.index) return;
    if (machine.writing && machine.writing->snapshot) return;
    if (machine.applied < machine.core->log().base().index) return;
    SnapshotMark mark = machine.core->log().mark(machine.applied);
    if (lies_.snapshot_ahead) ++mark.last.index;
    machine.disk.snapshot = mark;
    machine.disk.state = machine.state;
    machine.core->snapshot_saved(mark);
    const Index left = draw_.below(30);  // some entries stay for those who are late
    if (machine.writing || mark.last.index <= left) return;
    const Index until = std::min(mark.last.index - left, machine.disk.last_index());
    if (until < machine.disk.first_index()) return;
    (void)machine.disk.drop_until(until);
    machine.core->dropped(until);
  }

  // --- network --------------------------------------------------------------------------------------------

  std::uint32_t keep(Message message) {
    if (free_.empty()) {
      messages_.push_back(std::move(message));
      return static_cast<std::uint32_t>(messages_.size() - 1);
    }
    const std::uint32_t at = free_.back();
    free_.pop_back();
    messages_[at] = std::move(message);
    return at;
  }
  Message take_message(std::uint32_t at) {
    free_.push_back(at);
    return std::move(messages_[at]);
  }
  void deliver(Message message, Duration delay) {
    const std::size_t to = number(message.to);
    schedule(kArrival, to, delay, keep(std::move(message)));
  }

  void send(std::size_t from, Message message) {
    check_message(machines_[from], message);
    if (auto* request = std::get_if<SnapshotRequest>(&message.body))
      machines_[from].load_snapshot(message, *request);
    const std::size_t to = number(message.to);
    if (machines_[from].older) omit_transfer_fields(message);
    if (blocked_[from][to] || happens(faults_.loss)) return lose(std::move(message));
    Duration delay = std::chrono::microseconds(50 + draw_.below(1000));
    if (happens(faults_.late)) delay += millis(draw_.below(2000));
    // These are rare, and dangerous only if they arrive in a later term.
    if (std::holds_alternative<TimeoutNow>(message.body) && faults_.late > 0 && happens(500))
      delay += millis(draw_.below(20'000));
    if (happens(faults_.duplicate)) deliver(message, delay + millis(draw_.below(100)));
    deliver(std::move(message), delay);
  }

  /// Releases before 0.4 neither send nor read these fields.
  static void omit_transfer_fields(Message& message) {
    if (std::holds_alternative<TimeoutNow>(message.body)) message.term = 0;
    if (std::holds_alternative<VoteRequest>(message.body)) message.cluster = {};
    if (auto* request = std::get_if<AppendRequest>(&message.body)) request->echo = 0;
    if (auto* reply = std::get_if<AppendReply>(&message.body)) reply->stamp = 0;
  }

  /// Whoever waits for an answer hears that there is none.
  void lose(Message message) {
    const Duration late = millis(20 + draw_.below(1000));
    if (auto answer = lost_answer(message)) return deliver(*std::move(answer), late);
    if (auto* append = std::get_if<AppendReply>(&message.body)) {
      append->outcome = AppendReply::Outcome::kLost;
    } else if (auto* snapshot = std::get_if<SnapshotReply>(&message.body)) {
      snapshot->outcome = AppendReply::Outcome::kLost;
    } else if (auto* read = std::get_if<ReadReply>(&message.body)) {
      read->index = 0;
    } else {
      return;
    }
    message.term = 0;
    deliver(std::move(message), late);
  }

  void arrive(std::size_t at, Message message) {
    Simulated& machine = machines_[at];
    if (machine.core == nullptr) {
      if (auto answer = lost_answer(message)) deliver(*std::move(answer), millis(1 + draw_.below(20)));
      return;
    }
    if (auto* snapshot = std::get_if<SnapshotRequest>(&message.body))
      snapshot->committed = lies_.trust_restores;
    if (machine.older) omit_transfer_fields(message);
    if (!machine.core->admits(message)) return lose(std::move(message));
    const bool must_ignore = is_disruptive(machine, message);
    const std::uint64_t term = machine.core->term();
    machine.core->receive(clock(machine), std::move(message));
    if (must_ignore && machine.core->term() != term)
      fail(machine.id + " leaves a leader that it has just heard");
    settle(at);
  }

  void unblock() {
    for (auto& row : blocked_) row.fill(false);
  }

  // --- clients --------------------------------------------------------------------------------------------

  void ask_something() {
    const std::size_t at = draw_.below(2) == 0 ? leader_or_any() : draw_.below(kMostServers);
    Simulated& machine = machines_[at];
    if (machine.core == nullptr || now_ < machine.paused_until) return;
    if (draw_.below(4) == 0) {
      reads_.push_back(acknowledged_);
      if (lies_.read_at_once) {
        check_read({reads_.size() - 1, std::max<Index>(1, machine.core->commit())});
        return;
      }
      machine.core->read(clock(machine), reads_.size() - 1);
      return settle(at);
    }
    propose(at);
  }

  /// Forgets proposals that were dropped with a staged snapshot, at indexes that may never be reached.
  static void await(Simulated& machine, Index index) {
    while (!machine.proposals.empty() && machine.proposals.back().index >= index)
      machine.proposals.pop_back();
    machine.proposals.push_back({index, machine.core->term()});
  }

  bool propose(std::size_t at) {
    Simulated& machine = machines_[at];
    if (machine.core == nullptr || machine.core->role() != Role::kLeader) return false;
    const std::string data = std::to_string(++operations_);
    const Result<Index> index = machine.core->propose(clock(machine), EntryType::kCommand, data);
    if (index.ok()) await(machine, *index);
    settle(at);
    return index.ok();
  }

  // --- faults ---------------------------------------------------------------------------------------------

  /// Somebody, who may be down if all are.
  std::size_t any_running() {
    const std::size_t first = draw_.below(kMostServers);
    for (std::size_t i = 0; i < kMostServers; ++i)
      if (machines_[(first + i) % kMostServers].core) return (first + i) % kMostServers;
    return 0;
  }
  /// The leader of the highest term, or anybody.
  std::size_t leader_or_any() {
    std::size_t best = any_running();
    if (machines_[best].core == nullptr) return best;
    for (std::size_t i = 0; i < kMostServers; ++i) {
      const Core* core = machines_[i].core.get();
      if (core != nullptr && core->role() == Role::kLeader &&
          (machines_[best].core->role() != Role::kLeader || core->term() > machines_[best].core->term()))
        best = i;
    }
    return best;
  }

  void do_harm() {
    schedule(kNemesis, 0, millis(50 + draw_.below(draw_.below(4) == 0 ? 300 : 5000)));
    const std::size_t at = draw_.below(2) == 0 ? leader_or_any() : any_running();
    Simulated& machine = machines_[at];
    if (machine.core == nullptr) return;
    ++faults_done_;
    const std::uint32_t choice = draw_.below(14);
    if (choice == 0 && faults_.crash) return fell(at);
    if (choice == 1 && faults_.pause) machine.paused_until = now_ + millis(draw_.below(6000));
    if (choice == 2 && faults_.cut) return cut();
    if (choice == 3 && faults_.one_way) {
      for (std::size_t other = 0; other < kMostServers; ++other) blocked_[at][other] = other != at;
      return schedule(kMend, 0, millis(draw_.below(8000)));
    }
    if (choice == 4 && faults_.stall) machine.stalls_until = now_ + millis(draw_.below(8000));
    if (choice == 5 && faults_.fill) machine.full_until = now_ + millis(draw_.below(3000));
    if (choice == 9 && faults_.slow) {
      machine.slow_until = now_ + millis(draw_.below(4000));
      schedule(kApply, at, machine.slow_until - now_);
    }
    if (choice == 10 && faults_.rolling) return roll(0);
    if (now_ < machine.paused_until) return;
    // A follower's promise rests on its clock, as the lease does. A leader's clock may jump.
    if (choice == 11 && faults_.jump && machine.core->role() == Role::kLeader) {
      machine.jumped += millis(draw_.below(10'000));
      return settle(at);
    }
    if (choice >= 12 && faults_.restore) return begin_restore(at);
    if (choice == 6 && faults_.members) return change_members(at);
    if (choice == 7 && faults_.transfer) {
      (void)machine.core->transfer(clock(machine));
      return settle(at);
    }
    if (choice == 8 && faults_.snapshot) take_snapshot(at);
  }

  /// Often followed at once by another fault, which meets the snapshot on its way.
  void begin_restore(std::size_t at) {
    Simulated& machine = machines_[at];
    if (machine.core->staged() != nullptr) {
      machine.core->abandon_staged(clock(machine), draw_.below(2) == 0);
      return settle(at);
    }
    const Restore begun{machine.core->last().index, draw_.next()};
    const Index from = begun.previous + (draw_.below(2) == 0 ? 0 : draw_.below(300));
    const Result<Position> position =
        machine.replace(clock(machine), from, begun.state, lies_.trust_restores);
    if (!position.ok()) return;
    restores_[position->term << 32 | position->index] = begun;
    await(machine, position->index + 1);
    const std::uint32_t next = draw_.below(6);
    if (next == 0 && faults_.crash) schedule(kFall, at, std::chrono::microseconds(draw_.below(3000)));
    if (next == 1 && faults_.cut) cut();
    if (next == 2 && faults_.pause) machine.paused_until = now_ + millis(draw_.below(6000));
    settle(at);
  }

  /// Restarts the machines from `at` on, one after another.
  void roll(std::size_t at) {
    while (at < kMostServers && machines_[at].core == nullptr) ++at;
    if (at == kMostServers) return;
    crash(at);
    const Duration down = millis(draw_.below(1000));
    schedule(kRestart, at, down);
    if (at + 1 < kMostServers) schedule(kRoll, at + 1, down + millis(draw_.below(2000)));
  }

  /// One, or all at once.
  void fell(std::size_t at) {
    const bool all = draw_.below(8) == 0;
    for (std::size_t i = 0; i < kMostServers; ++i) {
      if (!all && i != at) continue;
      crash(i);
      schedule(kRestart, i, millis(draw_.below(draw_.below(2) == 0 ? 100 : 8000)));
    }
  }

  /// Two sides; or some links only, so that servers see different parts of the cluster.
  void cut() {
    const bool sides = draw_.below(2) == 0;
    std::array<bool, kMostServers> side{};
    for (bool& each : side) each = draw_.below(2) == 0;
    for (std::size_t a = 0; a < kMostServers; ++a)
      for (std::size_t b = 0; b < a; ++b)
        blocked_[a][b] = blocked_[b][a] = sides ? side[a] != side[b] : draw_.below(3) == 0;
    schedule(kMend, 0, millis(draw_.below(10'000)));
  }

  void change_members(std::size_t at) {
    Core& core = *machines_[at].core;
    const std::size_t whom = draw_.below(kMostServers);
    const auto kind = static_cast<Change::Kind>(draw_.below(4));
    const Configuration& members = core.configuration();
    if (kind == Change::Kind::kRemove && members.voters() <= 2 && members.votes(id(whom))) return;
    const bool settled = core.log().configuration_index() <= core.commit();
    const bool own = core.log().term(core.commit()) == core.term();
    const Index before = core.last().index;
    const Result<Index> index = core.change(clock(machines_[at]), {kind, id(whom), id(whom) + ":1"});
    if (index.ok() && *index > before && !settled) fail("two changes of members at once");
    if (index.ok() && *index > before && !own) fail("a change of members before an entry of the own term");
    if (index.ok()) confirm_late_founders(core.configuration());
    settle(at);
    if (index.ok() && machines_[whom].core == nullptr && machines_[whom].life == 0) start(whom);
    if (draw_.below(4) == 0) change_members(at);
  }

  /// A founder that has never caught up abstains, so a change can leave no quorum that votes; see
  /// transcripts/late_founder.txt. Only in that case do its peers confirm that it is new, as in RaftNode.
  void confirm_late_founders(const Configuration& members) {
    const auto takes_part = [&](const Server& server) {
      const Simulated& machine = machines_[number(server.id)];
      return machine.known_new || (machine.disk.hard.term > 0 && !machine.disk.hard.recovering);
    };
    if (members.quorum(takes_part)) return;
    for (const Server& server : members.servers) {
      if (takes_part(server)) continue;
      Simulated& founder = machines_[number(server.id)];
      founder.known_new = true;
      if (founder.core) founder.core->set_origin(Origin::kNew);
    }
  }

  // --- the end --------------------------------------------------------------------------------------------

  void heal() {
    unblock();
    faults_ = {};
    std::erase_if(events_, [](const Event& event) { return event.what >= kNemesis; });
    std::make_heap(events_.begin(), events_.end());
    for (std::size_t i = 0; i < kMostServers; ++i) {
      machines_[i].paused_until = machines_[i].stalls_until = machines_[i].full_until = {};
      machines_[i].older = false;
      if (machines_[i].core == nullptr && machines_[i].life > 0) start(i);
    }
    goal_ = acknowledged_ + 5;
    reads_lost_ = reads_.size() - reads_done_;  // with servers that have fallen
  }

  void await_rest() {
    const Time patience = now_ + std::chrono::seconds(60);
    while (failure_.empty() && now_ < patience && !settled()) run_until(now_ + millis(250));
  }

  /// Without the cluster ID, a server refuses a candidate whose addition it has missed. An operator then
  /// recovers the cluster; see "Cluster identity" in docs/operators/cluster.md.
  bool lacks_leader_for_id() {
    if (machines_[leader_or_any()].core->role() == Role::kLeader) return false;
    return std::ranges::any_of(machines_, [&](const Simulated& candidate) {
      if (!candidate.core || !candidate.core->configuration().votes(candidate.id)) return false;
      return std::ranges::any_of(machines_, [&](const Simulated& voter) {
        return voter.core && voter.core->cluster_id() == 0 &&
               candidate.core->configuration().votes(voter.id) &&
               !voter.core->configuration().votes(candidate.id) &&
               candidate.core->last() > voter.core->last();
      });
    });
  }

  /// Restarts the servers with an ID and otherwise the same disks.
  void give_cluster_id() {
    if (cluster_id_ == 0) cluster_id_ = 1;
    for (std::size_t i = 0; i < kMostServers; ++i) {
      if (machines_[i].core == nullptr) continue;
      crash(i);
      machines_[i].disk.hard.cluster = cluster_id_;
      start(i);
    }
    reads_lost_ = reads_.size() - reads_done_;
  }

  /// Whether somebody leads, new entries are accepted, and all members have the same state.
  bool settled(Index late = 20) {
    const std::size_t at = leader_or_any();
    const Core& leader = *machines_[at].core;
    unsettled_ = "nobody leads";
    if (!leader.ready()) return false;
    unsettled_ = "nothing new is accepted";
    if (acknowledged_ < goal_) return false;
    for (const Server& server : leader.configuration().servers) {
      const Simulated& member = machines_[number(server.id)];
      unsettled_ = server.id + " lags behind";
      if (member.core == nullptr || member.applied + late < leader.commit()) return false;
    }
    unsettled_ = "reads are not answered";
    return reads_done_ + reads_lost_ + late >= reads_.size();
  }

  // --- what must always hold ------------------------------------------------------------------------------

  /// All servers come to the same state behind the same entry.
  void check_state(const Machine& machine, std::uint64_t term) {
    if (machine.applied == history_.size()) {
      history_.push_back({machine.state, term, machine.core->term()});
    } else if (machine.applied > history_.size() || history_[machine.applied].state != machine.state) {
      fail(machine.id + " has another state than others behind entry " + std::to_string(machine.applied));
    }
  }

  /// A restore takes effect after the entry that it followed in its leader's log, or never.
  void note_installed(const Machine& machine, const Position& last) {
    const auto begun = restores_.find(last.term << 32 | last.index);
    if (begun != restores_.end() && begun->second.previous + 1 == history_.size()) {
      history_.resize(last.index);
      history_.push_back({begun->second.state, last.term, machine.core->term()});
      ++restores_done_;
    }
  }

  void restore(Simulated& machine, const SnapshotRequest& snapshot) {
    note_installed(machine, snapshot.mark.last);
    if (snapshot.mark.last.index >= history_.size())
      return fail(machine.id + " installs a restore that the others have dropped");
    const std::uint64_t before = machine.state;
    machine.restore(snapshot);
    if (lies_.forget_restore) machine.state = before;
    check_state(machine, 0);
  }

  void apply(Simulated& machine, const Entry& entry) {
    if (entry.index != machine.applied + 1) return fail(machine.id + " applies out of order");
    machine.apply(entry);
    check_state(machine, entry.term);
    auto& proposals = machine.proposals;
    for (; !proposals.empty() && proposals.front().index <= entry.index; proposals.pop_front()) {
      if (proposals.front().index == entry.index && proposals.front().term == entry.term)
        acknowledged_ = std::max(acknowledged_, entry.index);
    }
    if (entry.type != EntryType::kConfiguration || entry.index != history_.size() - 1) return;
    const Configuration next = *decode_configuration(entry.data);
    int moved = 0;
    for (std::size_t i = 0; i < kMostServers; ++i) moved += members_.votes(id(i)) != next.votes(id(i));
    if (entry.index > 1 && moved > 1) fail("two voters change at once");
    members_ = next;
  }

  /// The same index and term mean the same entry, on all disks.
  void check_entry(const Entry& entry) {
    const std::uint64_t bytes = balance::hash_bytes(entry.data, static_cast<std::uint64_t>(entry.type));
    const auto [known, is_new] = entries_.try_emplace(entry.term << 32 | entry.index, bytes);
    if (!is_new && known->second != bytes)
      fail("there are two entries " + std::to_string(entry.index) + " of term " + std::to_string(entry.term));
  }

  void check_role(Simulated& machine) {
    const Core& core = *machine.core;
    const bool leads = core.role() == Role::kLeader;
    if (!std::exchange(machine.led, leads) && leads) {
      ++elections_;
      machine.inherited = core.commit();
      schedule(kClient, 0, millis(draw_.below(10)), 1);  // who has waited for a leader comes at once
      const auto [other, first] = leaders_.try_emplace(core.term(), machine.id);
      if (!first) fail("term " + std::to_string(core.term()) + " has two leaders");
      Index last = history_.size() - 1;
      // It may have been elected late. The indexes that a restore skips have no term.
      while (last > 0 && (history_[last].seen >= core.term() || history_[last].term == 0)) --last;
      const Position& base = core.log().base();
      const auto staged =
          core.staged() != nullptr ? restores_.find(base.term << 32 | base.index) : restores_.end();
      const Index covered = staged != restores_.end() ? staged->second.previous : base.index;
      const bool complete = last <= covered || core.log().term(last) == history_[last].term;
      if (!complete)
        fail(machine.id + " leads without entry " + std::to_string(last) + ", which is committed");
    }
  }

  void check_leader(const Simulated& machine) {
    const Core& core = *machine.core;
    if (core.commit() > proven_ && core.staged() == nullptr) {
      proven_ = core.commit();
      const Position entry{core.log().term(proven_).value_or(0), proven_};
      const bool safe = core.configuration().quorum(
          [&](const Server& server) { return machines_[number(server.id)].disk.has(entry); });
      if (proven_ > machine.inherited && entry.term != core.term())
        fail("an entry of a former term is committed by counting");
      if (!safe)
        fail("entry " + std::to_string(proven_) + " is committed, but not on the disks of a majority");
    }
    const Duration more = lies_.lease_for_long ? std::chrono::seconds(2) : Duration();
    if (const Time lease = core.lease_until(); lease == Time{} || lease + more <= clock(machine)) return;
    if (machine.backlog.empty() && machine.applied < acknowledged_)
      fail(machine.id + " would read the state at " + std::to_string(machine.applied) +
           " by its lease, but " + std::to_string(acknowledged_) + " was acknowledged");
    // A stale read also needs a quick write by the successor, which is rare.
    const bool is_abandoned = core.configuration().quorum([&](const Server& server) {
      const auto& voter = machines_[number(server.id)].core;
      return voter && (voter->role() == Role::kPreCandidate || voter->term() > core.term());
    });
    if (is_abandoned) fail(machine.id + " has a lease, but a majority has given up on it");
  }

  /// Whether a message asks for a vote against a leader that the recipient has heard within its timeout.
  bool is_disruptive(const Simulated& recipient, const Message& message) const {
    const Core& core = *recipient.core;
    const auto* request = std::get_if<VoteRequest>(&message.body);
    return request != nullptr && !request->transfer && !core.leader().empty() &&
           core.leader() != message.from && clock(recipient) - core.last_contact() < recipient.timeout;
  }

  /// Nobody votes twice in a term, not even when it has crashed between.
  void check_message(const Machine& sender, const Message& message) {
    const auto* request = std::get_if<VoteRequest>(&message.body);
    const auto* reply = std::get_if<VoteReply>(&message.body);
    const bool votes = (request != nullptr && !request->pre_vote) ||
                       (reply != nullptr && !reply->pre_vote && reply->granted);
    if (!votes) return;
    const std::string& whom = request != nullptr ? sender.id : message.to;
    const auto [vote, first] = votes_.try_emplace(message.term << 8 | number(sender.id), whom);
    if (!first && vote->second != whom)
      fail(sender.id + " votes for " + vote->second + " and " + whom + " in term " +
           std::to_string(message.term));
  }

  /// A read sees all that was acknowledged before it was asked for.
  void check_read(const ReadAnswer& answer) {
    ++reads_done_;
    if (answer.index > 0 && answer.index < reads_[answer.id])
      fail("a read is answered as of " + std::to_string(answer.index) + ", but " +
           std::to_string(reads_[answer.id]) + " was acknowledged before it");
  }

  const Lies lies_;
  base::Draw draw_;
  Faults faults_{};
  bool quiet_ = false;
  std::size_t servers_ = 0;
  Time now_ = kStart;
  std::vector<Event> events_;
  std::uint64_t numbers_ = 0, events_run_ = 0, trace_ = 0;
  std::vector<Simulated> machines_;
  ClusterId cluster_id_ = 0;
  std::vector<Message> messages_;
  std::vector<std::uint32_t> free_;
  std::array<std::array<bool, kMostServers>, kMostServers> blocked_{};

  std::uint64_t operations_ = 0, elections_ = 0, faults_done_ = 0, reads_done_ = 0, reads_lost_ = 0;
  std::uint64_t restores_done_ = 0;
  absl::flat_hash_map<std::uint64_t, Restore> restores_;  ///< by term and index
  Index acknowledged_ = 0, goal_ = 0, proven_ = 0;
  std::vector<Applied> history_{Applied{}};
  Configuration members_;
  std::vector<Index> reads_;  ///< what was acknowledged when each was asked for
  absl::flat_hash_map<std::uint64_t, std::uint64_t> entries_;
  absl::flat_hash_map<std::uint64_t, std::string> leaders_, votes_;
  std::string failure_, unsettled_;
};

}  // namespace discovery::raft
