#include "lib/cluster/gossip/swim.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <numeric>

#include "lib/foundation/base/invariant.h"

namespace discovery::gossip {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using State = Node::State;

constexpr std::size_t kMessageOverhead = 2;   // of each message in a compound: its length
constexpr std::size_t kCompoundOverhead = 2;  // type and number of messages
constexpr std::size_t kMaxQueued = 4096;
/// Nobody could refute what is said of this incarnation.
constexpr std::uint32_t kLastIncarnation = std::numeric_limits<std::uint32_t>::max();

/// The least time from a suspicion to a death: longer in large pools, where news takes longer.
Duration least_suspicion(const SwimOptions& options, std::size_t nodes) {
  const double digits = std::log10(static_cast<double>(std::max<std::size_t>(nodes, 10)));
  constexpr double kRounding = 1e-6;  // 1000 members have three
  return options.suspicion_mult * static_cast<std::int64_t>(digits * 1000 + kRounding) *
         options.probe_interval / 1000;
}

/// How much rarer large pools exchange states: each doubling beyond 32 members adds one interval.
std::int64_t push_pull_scale(std::size_t nodes) {
  constexpr std::size_t kThreshold = 32;
  return nodes <= kThreshold ? 1 : 1 + static_cast<std::int64_t>(std::bit_width((nodes - 1) / kThreshold));
}

Versions to_versions(std::string_view bytes) {
  Versions versions{};
  if (bytes.size() >= versions.size()) std::copy_n(bytes.begin(), versions.size(), versions.begin());
  return versions;
}

std::string_view to_bytes(const Versions& versions) {
  return {reinterpret_cast<const char*>(versions.data()), versions.size()};
}

}  // namespace

SwimOptions SwimOptions::wan() {
  SwimOptions options;
  options.probe_interval = seconds(5);
  options.probe_timeout = seconds(3);
  options.suspicion_mult = 6;
  options.gossip_interval = milliseconds(500);
  options.gossip_nodes = 4;
  options.gossip_to_the_dead = seconds(60);
  options.push_pull_interval = seconds(60);
  return options;
}

SwimOptions SwimOptions::local() {
  SwimOptions options;
  options.probe_timeout = milliseconds(200);
  options.indirect_checks = 1;
  options.suspicion_mult = 3;
  options.retransmit_mult = 2;
  options.gossip_interval = milliseconds(100);
  options.gossip_to_the_dead = seconds(15);
  options.push_pull_interval = seconds(15);
  return options;
}

Swim::Swim(SwimOptions options, std::uint64_t seed, Time now)
    : options_(std::move(options)),
      draw_(seed),
      now_(now),
      places_(0, ByName{&nodes_}, ByName{&nodes_}),
      push_pull_pause_(options_.push_pull_interval),
      sequence_(draw_.below(1U << 30)),  // so that nobody can guess which answer is waited for
      queues_{Broadcasts(options_.max_nodes), Broadcasts(kMaxQueued), Broadcasts(kMaxQueued),
              Broadcasts(kMaxQueued)} {
  const auto some_of = [this](Duration span) { return span * draw_.below(1000) / 1000; };
  probe_at_ = now + some_of(options_.probe_interval);
  gossip_phase_ = now + some_of(options_.gossip_interval);
  push_pull_at_ = now + options_.push_pull_interval + some_of(options_.push_pull_interval);
  Alive alive{.meta = options_.meta, .node = options_.name, .versions = to_bytes(options_.versions)};
  change(add(alive, options_.address), State::kAlive, options_.incarnation);
  spread(own_alive(), options_.name);
}

// --- members ------------------------------------------------------------------------------------------

const Node* Swim::find(std::string_view name) const {
  const auto place = places_.find(name);
  return place == places_.end() ? nullptr : &nodes_[*place];
}

/// Nothing comes of those that are gone: everybody forgets them in his own time.
std::uint64_t Swim::fingerprint(const Node& node) {
  if (node.gone()) return 0;
  const std::uint64_t life = std::uint64_t{node.incarnation} << 8 | static_cast<std::uint64_t>(node.state);
  return base::mix(absl::Hash<std::string_view>()(node.name) ^ base::mix(life));
}

/// The one place where states change.
void Swim::change(Node& node, State state, std::uint32_t incarnation) {
  digest_ -= fingerprint(node);
  if (!node.gone()) --present_;
  if (node.state != state) node.changed = now_;
  node.state = state;
  node.incarnation = incarnation;
  if (!node.gone()) ++present_;
  digest_ += fingerprint(node);
  base::check_invariant(present_ <= nodes_.size(), "gossip counts each live member once");
}

/// A node that has not been heard of comes dead, and where it is probed is chance.
Node& Swim::add(const Alive& alive, const Address& address) {
  const auto place = static_cast<std::uint32_t>(nodes_.size());
  nodes_.push_back({.name = alive.node, .meta = alive.meta, .address = address, .changed = now_});
  nodes_.back().versions = to_versions(alive.versions);
  places_.insert(place);
  order_.push_back(place);
  std::swap(order_[draw_.below(order_.size())], order_.back());
  if (probe_at_ == kNever) probe_at_ = now_ + options_.probe_interval * draw_.below(1000) / 1000;
  arm_gossip();
  return nodes_.back();
}

/// Begins a new round of probes in another order, without those that are long gone.
void Swim::renew_order() {
  const std::size_t before = nodes_.size();
  std::erase_if(nodes_, [this](const Node& node) {
    return node.gone() && !is_self(node) && now_ - node.changed > options_.gossip_to_the_dead;
  });
  if (nodes_.size() != before) {
    order_.resize(nodes_.size());
    std::iota(order_.begin(), order_.end(), 0U);
    places_.clear();
    places_.insert(order_.begin(), order_.end());
  }
  for (std::size_t left = order_.size(); left > 1; --left)
    std::swap(order_[draw_.below(left)], order_[left - 1]);
  next_in_order_ = 0;
}

Node* Swim::next_target() {
  for (std::size_t tries = 0; tries <= order_.size(); ++tries) {
    if (next_in_order_ >= order_.size()) renew_order();
    Node& node = nodes_[order_[next_in_order_++]];
    if (!node.gone() && !is_self(node)) return &node;
  }
  return nullptr;
}

std::vector<const Node*> Swim::pick(std::size_t count, const std::function<bool(const Node&)>& wanted) {
  constexpr std::size_t kSmall = 32;
  std::vector<const Node*> picked;
  const auto take = [&](const Node& node) {
    if (!is_self(node) && wanted(node) && std::find(picked.begin(), picked.end(), &node) == picked.end())
      picked.push_back(&node);
  };
  if (nodes_.size() > kSmall) {
    for (std::size_t tries = 3 * nodes_.size(); tries > 0 && picked.size() < count; --tries)
      take(nodes_[draw_.below(nodes_.size())]);
    return picked;
  }
  std::array<std::uint8_t, kSmall> left{};
  std::iota(left.begin(), left.end(), std::uint8_t{0});
  for (std::size_t size = nodes_.size(); size > 0 && picked.size() < count; --size) {
    std::swap(left[draw_.below(size)], left[size - 1]);
    take(nodes_[left[size - 1]]);
  }
  return picked;
}

// --- messages -----------------------------------------------------------------------------------------

void Swim::receive(Time now, const Address& from, std::string_view packet) {
  now_ = now;
  each_message(packet, [&](std::string_view message) { handle(from, message); });
}

void Swim::handle(const Address& from, std::string_view message) {
  const std::string_view body = message.substr(1);
  const auto read = [&](auto record, auto act) {
    if (decode(body, record)) act(record);
  };
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::kPing:
      return read(Ping(), [&](const Ping& ping) { answer_ping(from, ping); });
    case MessageType::kIndirectPing:
      return read(IndirectPing(), [&](const IndirectPing& request) { relay_ping(from, request); });
    case MessageType::kAck:
      return read(Ack(), [&](const Ack& ack) { take_ack(ack); });
    case MessageType::kNack:
      return read(Nack(), [&](const Nack& nack) {
        if (probe_.stage == Probe::Stage::kIndirect && nack.seq_no == probe_.seq_no) ++probe_.nacks;
      });
    case MessageType::kAlive:
      return read(Alive(), [&](const Alive& alive) { take_alive(alive); });
    case MessageType::kSuspect:
      return read(Accusation(), [&](const Accusation& accusation) {
        take_suspect(accusation);
        answer_accusation(from, accusation);
      });
    case MessageType::kDead:
      return read(Accusation(), [&](const Accusation& accusation) {
        take_dead(accusation);
        answer_accusation(from, accusation);
      });
    case MessageType::kUser:
      output_.events.emplace_back(UserMessage{std::string(body)});
      return;
    default:
      return;  // what belongs on streams, or is not known
  }
}

Ping Swim::own_ping(std::uint32_t seq_no, std::string_view node) const {
  return {.node = node,
          .seq_no = seq_no,
          .source_address = options_.address.ip(),
          .source_node = options_.name,
          .source_port = options_.address.port};
}

void Swim::answer_ping(const Address& from, const Ping& ping) {
  if (!ping.node.empty() && ping.node != options_.name) return;  // for whoever was here before
  const Address source(ping.source_address, ping.source_port);
  send_with_news(source.valid() ? source : from,
                 encode(MessageType::kAck, Ack{.payload = ack_payload_, .seq_no = ping.seq_no}));
}

void Swim::relay_ping(const Address& from, const IndirectPing& request) {
  const Address target(request.target, request.port != 0 ? request.port : options_.address.port);
  if (!target.valid() || relays_.size() >= kMaxRelays) return;
  const Address source(request.source_address, request.source_port);
  relays_[++sequence_] = {.requester = source.valid() ? source : from,
                          .seq_no = request.seq_no,
                          .nack = request.nack,
                          .expires = now_ + options_.probe_timeout};
  send_with_news(target, ping(sequence_, request.node));
}

void Swim::take_ack(const Ack& ack) {
  if (probe_.stage != Probe::Stage::kIdle && ack.seq_no == probe_.seq_no) {
    if (probe_.stage == Probe::Stage::kDirect && !ack.payload.empty())
      output_.events.emplace_back(Acked{probe_.node, now_ - probe_.sent, std::string(ack.payload)});
    return finish_probe(-1);
  }
  const auto relay = relays_.find(ack.seq_no);
  if (relay == relays_.end()) return;
  send_with_news(relay->second.requester, encode(MessageType::kAck, Ack{.seq_no = relay->second.seq_no}));
  relays_.erase(relay);
}

void Swim::take_alive(const Alive& alive) {
  const bool about_self = alive.node == options_.name;
  if (alive.node.empty() || alive.incarnation == kLastIncarnation || (about_self && leaving_)) return;
  if (alive.node.size() > SwimOptions::kMaxName || alive.meta.size() > SwimOptions::kMaxMeta) return;
  if (alive.versions.size() < Versions().size() || alive.versions[0] == 0 ||
      alive.versions[0] > alive.versions[1])
    return;
  const Address address(alive.address, alive.port != 0 ? alive.port : options_.address.port);
  Node* known = node(alive.node);
  const bool moved = known != nullptr && known->address != address;
  const bool is_news = known == nullptr ? alive.incarnation > 0 : alive.incarnation > known->incarnation;
  if (!moved && !is_news && !about_self) {  // nearly all of them end here
    if (known != nullptr && known->state == State::kAlive && alive.incarnation == known->incarnation)
      queue(Queue::kMembership).note_heard(alive.node, transmits());
    return;
  }
  if (options_.admit) {
    const Node claimed{.name = alive.node,
                       .meta = alive.meta,
                       .address = address,
                       .versions = to_versions(alive.versions),
                       .state = State::kAlive};
    if (!options_.admit({&claimed, 1}).ok()) return;
  }
  if (moved) {
    // The same tags, which include the node ID, with a newer incarnation: the dead node itself has moved.
    const bool same_node = is_news && !alive.meta.empty() && known->meta == alive.meta;
    const bool reclaimed = options_.dead_node_reclaim > Duration::zero() && known->state == State::kDead &&
                           (same_node || now_ - known->changed > options_.dead_node_reclaim);
    if (known->state != State::kLeft && !reclaimed) {
      output_.events.emplace_back(NameConflict{*known, address});
      return;
    }
  }
  if (about_self) {
    if (alive.incarnation < known->incarnation) return;
    const bool same = alive.incarnation == known->incarnation && known->meta == alive.meta &&
                      to_bytes(known->versions) == alive.versions;
    if (!same) refute(alive.incarnation, alive.node);
    return;
  }
  const bool is_new = known == nullptr;
  if (is_new) {
    if (nodes_.size() >= options_.max_nodes || !address.valid()) return;
    known = &add(alive, address);
  }
  drop_suspicion(alive.node);
  if (!is_new || !hearsay_) spread(encode(MessageType::kAlive, alive), known->name, !is_new);
  const bool was_gone = known->gone();
  const bool new_meta = known->meta != alive.meta;
  if (new_meta) known->meta = alive.meta;
  known->address = address;
  known->versions = to_versions(alive.versions);
  change(*known, State::kAlive, alive.incarnation);
  if (was_gone) {
    output_.events.emplace_back(NodeJoined{*known});
  } else if (new_meta) {
    output_.events.emplace_back(NodeUpdated{*known});
  }
}

void Swim::take_suspect(const Accusation& accusation) {
  Node* accused = node(accusation.node);
  if (accused == nullptr || accusation.incarnation < accused->incarnation) return;
  if (accusation.incarnation == kLastIncarnation) return;
  if (const auto known = suspicions_.find(accusation.node); known != suspicions_.end()) {
    if (confirm(known->first, known->second, accusation.from))
      spread(encode(MessageType::kSuspect, accusation), accused->name);
    return;
  }
  if (accused->state != State::kAlive) return;
  if (is_self(*accused)) return refute(accusation.incarnation, accusation.from);
  spread(encode(MessageType::kSuspect, accusation), accused->name);
  change(*accused, State::kSuspect, accusation.incarnation);
  start_suspicion(accusation);
}

void Swim::take_dead(const Accusation& accusation) {
  Node* accused = node(accusation.node);
  if (accused == nullptr || accusation.incarnation < accused->incarnation || accused->gone()) return;
  if (accusation.incarnation == kLastIncarnation) return;
  if (is_self(*accused) && !leaving_) return refute(accusation.incarnation, accusation.from);
  drop_suspicion(accusation.node);
  spread(encode(MessageType::kDead, accusation), accused->name);
  change(*accused, accusation.from == accusation.node ? State::kLeft : State::kDead, accusation.incarnation);
  output_.events.emplace_back(NodeGone{*accused});
}

/// Who still spreads it has missed what this member says, and may hear it too late from others.
void Swim::answer_accusation(const Address& from, const Accusation& accusation) {
  if (accusation.node == options_.name && !leaving_) send(from, own_alive());
}

// --- suspicions ---------------------------------------------------------------------------------------

void Swim::start_suspicion(const Accusation& accusation) {
  Suspicion suspicion{.started = now_, .min = least_suspicion(options_, nodes_.size())};
  // Its own machine says that nobody listens there: a further witness, and hardly one that is only slow.
  const bool refused =
      probe_.stream_refused && accusation.from == options_.name && accusation.node == probe_.node;
  if (refused) suspicion.min /= 2;
  suspicion.max = options_.suspicion_max_mult * suspicion.min;
  // Where too few are left to confirm it, none is waited for. memberlist counts the dead as well.
  const std::size_t wanted = options_.suspicion_mult - std::min(options_.suspicion_mult, 2U);
  if (present_ >= wanted + 2) suspicion.wanted = refused && wanted > 1 ? wanted - 1 : wanted;
  suspicion.accusers.emplace_back(accusation.from);
  suspicion.expires = now_ + (suspicion.wanted > 0 ? suspicion.max : suspicion.min);
  const base::Text name = accusation.node;
  expiries_.emplace(suspicion.expires, name);
  suspicions_.emplace(name, std::move(suspicion));
}

/// Somebody else suspects it as well, which makes the time shorter: by much at first, then by less and less.
/// True if this was not known yet and still counts.
bool Swim::confirm(const base::Text& node, Suspicion& suspicion, std::string_view from) {
  auto& accusers = suspicion.accusers;
  if (accusers.size() > suspicion.wanted) return false;
  if (std::find(accusers.begin(), accusers.end(), from) != accusers.end()) return false;
  accusers.emplace_back(from);
  const double progress =
      std::log(static_cast<double>(accusers.size())) / std::log(static_cast<double>(suspicion.wanted + 1));
  const auto spared = Duration(
      static_cast<std::int64_t>(progress * static_cast<double>((suspicion.max - suspicion.min).count())));
  const Duration lasts = std::chrono::floor<milliseconds>(suspicion.max - spared);
  expiries_.erase({suspicion.expires, node});
  suspicion.expires = suspicion.started + std::max<Duration>(lasts, suspicion.min);
  expiries_.emplace(suspicion.expires, node);
  return true;
}

bool Swim::awaits_confirmation() const {
  return std::any_of(suspicions_.begin(), suspicions_.end(), [](const auto& suspicion) {
    return suspicion.second.accusers.size() <= suspicion.second.wanted;
  });
}

void Swim::drop_suspicion(std::string_view node) {
  const auto known = suspicions_.find(node);
  if (known == suspicions_.end()) return;
  expiries_.erase({known->second.expires, known->first});
  suspicions_.erase(known);
}

void Swim::expire_suspicions() {
  while (!expiries_.empty() && expiries_.begin()->first <= now_) {
    const base::Text name = expiries_.begin()->second;
    const Node* suspect = find(name);
    const std::uint32_t incarnation = suspect != nullptr ? suspect->incarnation : 0;
    drop_suspicion(name);
    take_dead({.from = options_.name, .incarnation = incarnation, .node = name});
  }
}

void Swim::refute(std::uint32_t accused, std::string_view accuser) {
  Node& me = self();
  change(me, me.state, std::max(me.incarnation, accused) + 1);
  adjust_health(1);
  output_.events.emplace_back(Refuted{accuser});
  spread(own_alive(), options_.name);
}

std::string Swim::own_alive() const {
  const Node& me = *find(options_.name);
  const Alive alive{.address = me.address.ip(),
                    .incarnation = me.incarnation,
                    .meta = me.meta,
                    .node = me.name,
                    .port = me.address.port,
                    .versions = to_bytes(me.versions)};
  return encode(MessageType::kAlive, alive);
}

void Swim::set_meta(Time now, std::string_view meta) {
  now_ = now;
  Node& me = self();
  me.meta = meta;
  change(me, me.state, me.incarnation + 1);
  spread(own_alive(), options_.name);
  output_.events.emplace_back(NodeUpdated{me});
}

void Swim::leave(Time now) {
  now_ = now;
  leaving_ = true;
  const std::uint32_t incarnation = self().incarnation;
  take_dead({.from = options_.name, .incarnation = incarnation, .node = options_.name});
}

void Swim::adjust_health(int change) {
  const int score = static_cast<int>(health_score_) + change;
  health_score_ = static_cast<unsigned>(std::clamp(score, 0, static_cast<int>(options_.max_health_score)));
}

// --- time ---------------------------------------------------------------------------------------------

Time Swim::next_wake() const {
  Time next = std::min({probe_at_, gossip_at_, push_pull_at_});
  if (!expiries_.empty()) next = std::min(next, expiries_.begin()->first);
  if (!relays_.empty()) next = std::min(next, relays_.begin()->second.expires);
  return next;
}

void Swim::wake(Time now) {
  now_ = now;
  if (const Duration late = now - next_wake(); late > options_.probe_timeout / 2) excuse_others(late);
  if (now >= probe_at_) probe();
  expire_suspicions();
  expire_relays();
  if (now >= gossip_at_) gossip();
  if (now >= push_pull_at_) push_pull();
}

/// This member itself stood still, for want of a processor or by a signal. Answers may lie unread, and so may
/// refutations: the time that was missed does not count against anybody.
void Swim::excuse_others(Duration late) {
  adjust_health(1);
  if (probe_.stage != Probe::Stage::kIdle) {
    probe_.deadline += late;
    probe_at_ += late;
  }
  expiries_.clear();
  for (auto& [name, suspicion] : suspicions_) {
    suspicion.started += late;
    suspicion.expires += late;
    expiries_.emplace(suspicion.expires, name);
  }
}

void Swim::probe() {
  if (probe_.stage == Probe::Stage::kIdle) return start_probe();
  if (probe_.stage == Probe::Stage::kDirect) return probe_indirectly();
  if (probe_.stream_acked) return finish_probe(-1);  // packets are lost on the way, the node is alive
  const Accusation accusation{.from = options_.name, .incarnation = probe_.incarnation, .node = probe_.node};
  take_suspect(accusation);
  if (const Node* target = find(probe_.node); target != nullptr)  // it can refute before others hear of it
    send(target->address, encode(MessageType::kSuspect, accusation));
  // Helpers that do not even say that they got no answer speak for trouble on this side.
  finish_probe(probe_.expected_nacks == 0
                   ? 1
                   : static_cast<int>(probe_.expected_nacks - std::min(probe_.nacks, probe_.expected_nacks)));
}

void Swim::start_probe() {
  if (nodes_.size() < 2) {  // until somebody comes
    probe_at_ = kNever;
    return;
  }
  probe_.next = probe_at_ = now_ + options_.probe_interval;
  const Node* target = next_target();
  if (target == nullptr) return;
  probe_ = {.stage = Probe::Stage::kDirect,
            .seq_no = ++sequence_,
            .incarnation = target->incarnation,
            .sent = now_,
            .deadline = now_ + options_.probe_interval * (health_score_ + 1),
            .next = probe_.next,
            .node = target->name};
  probe_at_ = std::min(now_ + options_.probe_timeout, probe_.deadline);
  std::string question = ping(probe_.seq_no, target->name);
  if (target->state == State::kAlive) return send_with_news(target->address, std::move(question));
  // The suspect hears of it before anybody else, and can refute at once.
  const Accusation accusation{
      .from = options_.name, .incarnation = target->incarnation, .node = target->name};
  const std::string suspect = encode(MessageType::kSuspect, accusation);
  const std::array<std::string_view, 2> both = {question, suspect};
  output_.packets.push_back({target->address, make_compound(both), target->speaks(5)});
}

void Swim::probe_indirectly() {
  probe_.stage = Probe::Stage::kIndirect;
  probe_at_ = probe_.deadline;
  const Node* target = find(probe_.node);
  if (target == nullptr) return finish_probe(0);
  const Ping own = own_ping(probe_.seq_no, target->name);
  IndirectPing request{.node = own.node,
                       .port = target->address.port,
                       .seq_no = own.seq_no,
                       .source_address = own.source_address,
                       .source_node = own.source_node,
                       .source_port = own.source_port,
                       .target = target->address.ip()};
  const auto is_helper = [&](const Node& node) { return node.state == State::kAlive && &node != target; };
  for (const Node* helper : pick(options_.indirect_checks, is_helper)) {
    request.nack = helper->speaks(4);
    if (request.nack) ++probe_.expected_nacks;
    send_with_news(helper->address, encode(MessageType::kIndirectPing, request));
  }
  if (options_.stream_pings && target->speaks(3)) {
    output_.exchanges.push_back(
        {.to = target->address, .node = target->name, .seq_no = probe_.seq_no, .deadline = probe_.deadline});
  }
}

void Swim::finish_probe(int health_change) {
  adjust_health(health_change);
  probe_.stage = Probe::Stage::kIdle;
  probe_.stream_refused = false;
  probe_at_ = std::max(now_, probe_.next);
}

void Swim::stream_acked(std::uint32_t seq_no) {
  if (probe_.stage == Probe::Stage::kIndirect && seq_no == probe_.seq_no) probe_.stream_acked = true;
}

void Swim::stream_refused(std::uint32_t seq_no) {
  if (probe_.stage == Probe::Stage::kIndirect && seq_no == probe_.seq_no) probe_.stream_refused = true;
}

void Swim::expire_relays() {
  while (!relays_.empty() && relays_.begin()->second.expires <= now_) {
    const Relay relay = relays_.begin()->second;
    relays_.erase(relays_.begin());
    if (relay.nack) send_with_news(relay.requester, encode(MessageType::kNack, Nack{relay.seq_no}));
  }
}

// --- spreading ----------------------------------------------------------------------------------------

/// Of members who each pass a message on n times, one in e^n never hears of it. memberlist's n is a power of
/// ten less, and leaves the rest to exchanges of states; when hundreds join at once, that would be somebody.
unsigned Swim::transmits() const {
  if (nodes_.size() <= options_.gossip_nodes + 1) return options_.retransmit_mult;  // all hear it each time
  unsigned digits = 0;
  for (std::size_t nodes = nodes_.size(); nodes > 0; nodes /= 10) ++digits;
  return options_.retransmit_mult * (digits + 1);
}

void Swim::broadcast(Queue to, base::Text message, base::Text key, bool urgent) {
  if (message.size() + kCompoundOverhead + kMessageOverhead > options_.packet_bytes) return;  // fits in none
  if (to != Queue::kMembership && nodes_.size() < 2) return;  // who comes gets it with the state
  queue(to).add(std::move(message), std::move(key), urgent);
  arm_gossip();
}

/// A refutation must not wait for hundreds that have just joined.
void Swim::spread(base::Text message, base::Text about, bool urgent) {
  broadcast(Queue::kMembership, std::move(message), std::move(about), urgent);
}

/// Who has nothing to say, or is alone, sleeps.
void Swim::arm_gossip() {
  if (gossip_at_ != kNever || nodes_.size() < 2) return;
  if (std::all_of(queues_.begin(), queues_.end(), [](const Broadcasts& queue) { return queue.empty(); }))
    return;
  const Duration since = now_ - gossip_phase_;
  gossip_at_ = since < Duration::zero()
                   ? gossip_phase_
                   : gossip_phase_ + (since / options_.gossip_interval + 1) * options_.gossip_interval;
}

void Swim::take_news(std::size_t room, std::vector<base::Text>& out) {
  for (Broadcasts& queue : queues_) {
    if (!queue.empty()) queue.take(kMessageOverhead, room, transmits(), kMaxCompound - 1, out);
  }
}

/// Sends a message, and as much of what all should know as finds room beside it.
void Swim::send_with_news(const Address& to, std::string message) {
  std::vector<base::Text> news;
  const std::size_t taken = message.size() + kCompoundOverhead + kMessageOverhead;
  if (gossip_at_ != kNever && taken < options_.packet_bytes) take_news(options_.packet_bytes - taken, news);
  if (news.empty()) return send(to, std::move(message));
  std::vector<std::string_view> all = {message};
  all.insert(all.end(), news.begin(), news.end());
  send(to, make_compound(all));
}

void Swim::gossip() {
  gossip_at_ = kNever;
  const auto listens = [this](const Node& node) {
    return !node.gone() || (node.state == State::kDead && now_ - node.changed <= options_.gossip_to_the_dead);
  };
  for (const Node* node : pick(options_.gossip_nodes, listens)) {
    std::vector<base::Text> news;
    take_news(options_.packet_bytes - kCompoundOverhead, news);
    if (news.empty()) break;
    const std::vector<std::string_view> all(news.begin(), news.end());
    output_.packets.push_back(
        {node->address, all.size() == 1 ? std::string(all.front()) : make_compound(all), node->speaks(5)});
  }
  arm_gossip();
}

void Swim::push_pull() {
  push_pull_pause_ =
      std::min(2 * push_pull_pause_, options_.push_pull_interval * push_pull_scale(nodes_.size()));
  push_pull_at_ = now_ + push_pull_pause_;
  const auto is_alive = [](const Node& node) { return node.state == State::kAlive; };
  for (const Node* node : pick(1, is_alive))
    output_.exchanges.push_back({.to = node->address, .node = node->name});
}

/// While gossip cannot keep up, as when hundreds join at once, exchanges do: they go on until they bring
/// nothing new, and then become rarer and rarer, as with Trickle (RFC 6206). They begin at the pace of
/// probes, which slackens where a machine is overloaded.
void Swim::follow_up() {
  push_pull_pause_ = options_.probe_interval * (health_score_ + 1);
  push_pull_at_ = std::min(push_pull_at_, now_ + push_pull_pause_ * (1000 + draw_.below(1000)) / 1000);
}

void Swim::join(const Address& at, base::Text node) {
  output_.exchanges.push_back({.to = at, .node = std::move(node), .join = true});
}

std::string Swim::local_state(bool join, std::string_view user_state) const {
  std::string out = encode(MessageType::kPushPull,
                           PushPullHeader{.join = join,
                                          .nodes = static_cast<std::uint32_t>(nodes_.size()),
                                          .user_state_size = static_cast<std::uint32_t>(user_state.size())});
  RecordWriter writer(out);
  for (const Node& node : nodes_) {
    writer.write(NodeState{.address = node.address.ip(),
                           .incarnation = node.incarnation,
                           .meta = node.meta,
                           .name = node.name,
                           .port = node.address.port,
                           .state = static_cast<std::uint8_t>(node.state),
                           .versions = to_bytes(node.versions)});
  }
  out += user_state;
  return out;
}

Status Swim::merge(Time now, const PushPull& remote) {
  now_ = now;
  if (Status status = check_versions(remote); !status.ok()) return status;
  if (Status status = remote.join ? admits(remote) : Status(); !status.ok()) return status;
  const std::size_t before = present_;
  hearsay_ = before == 1 || !remote.join;  // else somebody comes, or two pools meet
  remote.each_node([this](const NodeState& node) {
    switch (static_cast<State>(node.state)) {
      case State::kAlive:
        return take_alive({.address = node.address,
                           .incarnation = node.incarnation,
                           .meta = node.meta,
                           .node = node.name,
                           .port = node.port,
                           .versions = node.versions});
      case State::kLeft:
        return take_dead({.from = node.name, .incarnation = node.incarnation, .node = node.name});
      default:  // it can still refute
        return take_suspect({.from = options_.name, .incarnation = node.incarnation, .node = node.name});
    }
  });
  hearsay_ = false;
  if (present_ > before) follow_up();
  return {};
}

Status Swim::admits(const PushPull& remote) const {
  if (!options_.admit) return {};
  std::vector<Node> all;
  remote.each_node([&](const NodeState& node) {
    all.push_back({.name = node.name,
                   .meta = node.meta,
                   .address = Address(node.address, node.port),
                   .versions = to_versions(node.versions),
                   .state = static_cast<State>(node.state)});
  });
  return options_.admit(all);
}

/// All must speak a version of both protocols that all others understand. Most members speak the same.
Status Swim::check_versions(const PushPull& remote) const {
  struct Range {
    std::uint8_t min = 0, max = 255;
    void narrow(std::uint8_t least, std::uint8_t most) {
      min = std::max(min, least);
      max = std::min(max, most);
    }
    bool contains(std::uint8_t version) const { return version >= min && version <= max; }
  };
  Range protocol, delegate;
  std::map<Versions, std::string> spoken;  // and by whom
  const auto look = [&](std::string_view name, State state, const Versions& versions) {
    spoken.try_emplace(versions, name);
    if (state != State::kAlive || versions[1] == 0) return;  // it has not said them
    protocol.narrow(versions[0], versions[1]);
    delegate.narrow(versions[3], versions[4]);
  };
  remote.each_node([&](const NodeState& node) {
    look(node.name, static_cast<State>(node.state), to_versions(node.versions));
  });
  for (const Node& node : nodes_) look(node.name, node.state, node.versions);
  const auto refuse = [](const std::string& name, const char* what, unsigned version, const Range& range) {
    return Status(Code::kFailedPrecondition, "Node '" + name + "' " + what + " version (" +
                                                 std::to_string(version) + ") is incompatible: [" +
                                                 std::to_string(range.min) + ", " +
                                                 std::to_string(range.max) + "]");
  };
  for (const auto& [versions, name] : spoken) {
    if (!protocol.contains(versions[2])) return refuse(name, "protocol", versions[2], protocol);
    if (!delegate.contains(versions[5])) return refuse(name, "delegate protocol", versions[5], delegate);
  }
  return {};
}

}  // namespace discovery::gossip
