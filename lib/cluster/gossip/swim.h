#pragma once

/// \file
/// Who is in a pool and who is alive: SWIM
/// (https://www.cs.cornell.edu/projects/Quicksilver/public_pdfs/SWIM.pdf) with the refinements of Lifeguard
/// (https://arxiv.org/abs/1707.00788), message for message as memberlist has it.
///
/// Each member probes one other at a time: directly, then through a few helpers and over a stream. Who does
/// not answer is suspected, and everybody hears of it, the suspect first of all; it refutes by a higher
/// incarnation, or is dead after a while, which is the shorter the more others suspect it as well. A member
/// that hears little from anybody takes itself for slow, and others more time.

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <absl/container/flat_hash_set.h>
#include <absl/hash/hash.h>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/gossip/address.h"
#include "lib/cluster/gossip/broadcasts.h"
#include "lib/cluster/gossip/wire.h"
#include "lib/foundation/base/draw.h"
#include "lib/foundation/base/text.h"

namespace discovery::gossip {

/// A moment on a clock that never goes back.
using Time = Duration;
inline constexpr Time kNever = Time::max();

/// The least and the greatest protocol that a member speaks, and the one that it does: memberlist's, then
/// Serf's.
using Versions = std::array<std::uint8_t, 6>;

/// A member as SWIM knows it.
struct Node {
  enum class State : std::uint8_t { kAlive = 0, kSuspect = 1, kDead = 2, kLeft = 3 };

  base::Text name{}, meta{};
  Address address{};
  Versions versions{};
  State state = State::kDead;
  std::uint32_t incarnation = 0;
  Time changed{};  ///< its state

  bool gone() const noexcept { return state == State::kDead || state == State::kLeft; }
  bool speaks(std::uint8_t protocol) const noexcept { return versions[1] >= protocol; }
};

/// How a member behaves. The defaults are memberlist's for a local network.
struct SwimOptions {
  std::string name{};
  Address address{};   ///< where others reach it
  std::string meta{};  ///< what it says of itself, at most kMaxMeta bytes
  Versions versions{1, 5, 2, 2, 5, 4};
  /// Of its word for itself, to begin with. What is higher than in a former life needs no refutation, and
  /// what was said of that life cannot be repeated.
  std::uint32_t incarnation = 1;

  Duration probe_interval = std::chrono::seconds(1);
  Duration probe_timeout = std::chrono::milliseconds(500);
  unsigned indirect_checks = 3;  ///< helpers that ping for it
  bool stream_pings = true;
  unsigned suspicion_mult = 4;      ///< of the least time that a suspicion lasts
  unsigned suspicion_max_mult = 6;  ///< how many times that it lasts if nobody else has it
  unsigned max_health_score = 7;    ///< the worst that it thinks of itself

  Duration gossip_interval = std::chrono::milliseconds(200);
  unsigned gossip_nodes = 3;     ///< to how many it gossips each time
  unsigned retransmit_mult = 4;  ///< of how often each message is sent
  Duration gossip_to_the_dead = std::chrono::seconds(30);
  Duration push_pull_interval = std::chrono::seconds(30);  ///< longer in large pools
  Duration dead_node_reclaim{};  ///< after it somebody else may have a dead one's name; 0: never

  std::size_t packet_bytes = 1400;  ///< the most of a packet, without what encryption adds
  std::size_t max_nodes = 100'000;  ///< who comes when the pool has so many is not let in
  /// Whether these may be in the pool: one that is heard of, or all of somebody who joins or is joined.
  std::function<Status(std::span<const Node>)> admit{};

  static constexpr std::size_t kMaxMeta = 512;
  static constexpr std::size_t kMaxName = 255;
  static SwimOptions lan() { return {}; }
  static SwimOptions wan();    ///< between data centres
  static SwimOptions local();  ///< within one machine
};

/// \name What comes out of Swim
/// @{

/// A packet to send.
struct Packet {
  Address to{};
  std::string message{};
  bool checksum = false;  ///< the receiver is known to read one
};

/// A stream to open: to exchange states with somebody, or to ping one that does not answer to packets.
struct Exchange {
  Address to{};
  base::Text node{};         ///< empty if it is not known yet
  bool join = false;         ///< the first exchange with a pool
  std::uint32_t seq_no = 0;  ///< of the ping; 0: exchange states
  Time deadline = kNever;    ///< of the ping
};

struct NodeJoined {
  Node node;
};
struct NodeGone {  ///< its state says whether it left or died
  Node node;
};
struct NodeUpdated {  ///< its meta
  Node node;
};
struct NameConflict {  ///< somebody at another address has the name of one that is there
  Node node;
  Address other;
};
struct UserMessage {
  std::string bytes;
};
struct Acked {  ///< a direct ping was answered with a payload
  base::Text node;
  Duration rtt;
  std::string payload;
};
struct Refuted {  ///< somebody thinks this member dead, suspect or another than it is
  base::Text accuser;
};
using SwimEvent = std::variant<NodeJoined, NodeGone, NodeUpdated, NameConflict, UserMessage, Acked, Refuted>;

/// Whoever drives a Swim takes out what is in these after each call.
struct SwimOutput {
  std::vector<Packet> packets{};
  std::vector<Exchange> exchanges{};
  std::vector<SwimEvent> events{};
};
/// @}

/// What is to be spread, by how much it matters.
enum class Queue : std::uint8_t { kMembership, kIntents, kQueries, kEvents };

/// One member's view of its pool. Pure: it is told the time, which never goes back, and its random numbers
/// follow from a seed. Threads: not shared.
class Swim {
 public:
  Swim(SwimOptions options, std::uint64_t seed, Time now);
  Swim(const Swim&) = delete;
  Swim& operator=(const Swim&) = delete;

  /// \name What happens
  /// @{
  /// A packet has come, without what encryption, checksum and compression put around it.
  void receive(Time now, const Address& from, std::string_view packet);
  /// It is next_wake(), or later.
  void wake(Time now);
  Time next_wake() const;
  /// The state of another member has come, on a stream that either side opened. kFailedPrecondition if their
  /// versions do not get along, or what `admit` says: then nothing of it is taken.
  Status merge(Time now, const PushPull& remote);
  /// What `admit` says of all that are in a state.
  Status admits(const PushPull& remote) const;
  /// A ping over a stream was answered.
  void stream_acked(std::uint32_t seq_no);
  /// A ping over a stream found its machine, but nobody who listens there.
  void stream_refused(std::uint32_t seq_no);
  /// @}

  /// What to send to whom merge() is to be called at: the pool as it is seen here, and `user_state`.
  std::string local_state(bool join, std::string_view user_state) const;
  /// What to ask for over a stream where somebody does not answer to packets.
  std::string ping(std::uint32_t seq_no, std::string_view node) const {
    return encode(MessageType::kPing, own_ping(seq_no, node));
  }
  /// Exchanges states with somebody, to become a member of a pool.
  void join(const Address& at, base::Text node = {});
  /// Says something new of itself to all.
  void set_meta(Time now, std::string_view meta);
  /// Says to all that it leaves. Accusations are not refuted any more.
  void leave(Time now);
  /// Whether others have still to hear what was spread with this key.
  bool pending(Queue in, std::string_view key) const { return queue(in).contains(key) && has_company(); }

  /// Spreads a message, a user message as a rule; see Broadcasts::add(). What fits in no packet is dropped.
  void broadcast(Queue to, base::Text message, base::Text key = {}, bool urgent = false);
  /// Sends a message to one, by itself.
  void send(const Address& to, std::string message) { output_.packets.push_back({to, std::move(message)}); }
  /// What is said in answer to pings.
  void set_ack_payload(std::string payload) { ack_payload_ = std::move(payload); }

  SwimOutput& output() noexcept { return output_; }
  const Broadcasts& queue(Queue which) const { return queues_[static_cast<std::size_t>(which)]; }
  Broadcasts& queue(Queue which) { return queues_[static_cast<std::size_t>(which)]; }
  const SwimOptions& options() const noexcept { return options_; }
  /// All that are known, itself and the recently dead among them. Valid until the next call.
  std::span<const Node> nodes() const noexcept { return nodes_; }
  /// Null if nobody has this name. Valid until the next call.
  const Node* find(std::string_view name) const;
  /// Whether anybody else is alive, as far as is known.
  bool has_company() const noexcept { return present_ > (leaving_ ? 0U : 1U); }
  /// 0 is healthy; the higher, the less it trusts what it does not hear.
  unsigned health_score() const noexcept { return health_score_; }
  /// Alike for two members that see the same pool: unless one of them waits for a suspicion to be confirmed,
  /// they have nothing to exchange.
  std::uint64_t digest() const noexcept { return digest_; }
  bool suspects_anybody() const noexcept { return !suspicions_.empty(); }
  bool awaits_confirmation() const;
  /// Up to `count` others by chance. Valid until the next call. In large pools it tries three times as often
  /// as there are nodes, and then has what it has.
  std::vector<const Node*> pick(std::size_t count, const std::function<bool(const Node&)>& wanted);
  /// A random number, uniform in [0, bound).
  std::uint32_t draw(std::uint64_t bound) { return draw_.below(bound); }

  /// Pings of others that one member forwards at a time; more are dropped.
  static constexpr std::size_t kMaxRelays = 1024;

 private:
  /// Looks nodes up by their names, where only their places are kept.
  struct ByName {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): the standard's name
    const std::vector<Node>* nodes;
    std::string_view name(std::uint32_t place) const { return (*nodes)[place].name; }
    static std::string_view name(std::string_view text) { return text; }
    template <class Key>
    std::size_t operator()(const Key& key) const {
      return absl::Hash<std::string_view>()(name(key));
    }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return name(a) == name(b);
    }
  };
  struct Probe {
    enum class Stage : std::uint8_t { kIdle, kDirect, kIndirect };
    Stage stage = Stage::kIdle;
    bool stream_acked = false, stream_refused = false;
    std::uint32_t seq_no = 0, incarnation = 0;
    unsigned expected_nacks = 0, nacks = 0;
    Time sent{}, deadline{};
    Time next{};  // when the next one may begin
    base::Text node{};
  };
  struct Suspicion {
    Time started{}, expires{};
    Duration min{}, max{};
    std::size_t wanted = 0;              // confirmations that make it as short as it gets
    std::vector<base::Text> accusers{};  // the first one is no confirmation
  };
  struct Relay {
    Address requester{};
    std::uint32_t seq_no = 0;  // the requester's
    bool nack = false;
    Time expires{};
  };

  void handle(const Address& from, std::string_view message);
  void answer_ping(const Address& from, const Ping& ping);
  void relay_ping(const Address& from, const IndirectPing& request);
  void take_ack(const Ack& ack);
  void take_alive(const Alive& alive);
  void take_suspect(const Accusation& accusation);
  void take_dead(const Accusation& accusation);
  void answer_accusation(const Address& from, const Accusation& accusation);

  void probe();
  void start_probe();
  void probe_indirectly();
  void finish_probe(int health_change);
  void gossip();
  void push_pull();
  void follow_up();
  void expire_suspicions();
  void expire_relays();
  void excuse_others(Duration late);

  Node* node(std::string_view name) { return const_cast<Node*>(std::as_const(*this).find(name)); }
  Node& self() { return *node(options_.name); }
  bool is_self(const Node& node) const { return node.name == options_.name; }
  Node& add(const Alive& alive, const Address& address);
  void change(Node& node, Node::State state, std::uint32_t incarnation);
  static std::uint64_t fingerprint(const Node& node);
  void renew_order();
  Node* next_target();

  void start_suspicion(const Accusation& accusation);
  bool confirm(const base::Text& node, Suspicion& suspicion, std::string_view from);
  void drop_suspicion(std::string_view node);
  void refute(std::uint32_t accused, std::string_view accuser);
  std::string own_alive() const;
  void adjust_health(int change);
  Status check_versions(const PushPull& remote) const;

  Ping own_ping(std::uint32_t seq_no, std::string_view node) const;
  void send_with_news(const Address& to, std::string message);
  void spread(base::Text message, base::Text about, bool urgent = true);
  void take_news(std::size_t room, std::vector<base::Text>& out);
  void arm_gossip();
  unsigned transmits() const;

  const SwimOptions options_;
  base::Draw draw_;
  Time now_;
  SwimOutput output_;
  std::vector<Node> nodes_;
  absl::flat_hash_set<std::uint32_t, ByName, ByName> places_;
  std::vector<std::uint32_t> order_;  // in which nodes are probed
  std::size_t next_in_order_ = 0;
  std::uint64_t digest_ = 0;
  std::size_t present_ = 0;  // of them are not gone

  Probe probe_;
  Time probe_at_, gossip_at_ = kNever, gossip_phase_, push_pull_at_;
  Duration push_pull_pause_;
  std::uint32_t sequence_;
  std::map<std::uint32_t, Relay> relays_;  // by the numbers of our own pings, hence by age
  std::map<base::Text, Suspicion, std::less<>> suspicions_;
  std::set<std::pair<Time, base::Text>> expiries_;  // of suspicions_
  unsigned health_score_ = 0;
  bool leaving_ = false;
  bool hearsay_ = false;  // while it takes in what others have spread already
  std::string ack_payload_;
  std::array<Broadcasts, 4> queues_;
};

}  // namespace discovery::gossip
