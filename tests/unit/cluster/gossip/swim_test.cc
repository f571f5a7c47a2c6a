#include "lib/cluster/gossip/swim.h"

#include <deque>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/gossip/captures.h"

namespace discovery::gossip {
namespace {

using namespace std::chrono_literals;
using State = Node::State;

constexpr std::string_view kVersions("\1\5\2\2\5\4", 6);

/// One member, whose others are this test: those in `answering` answer its pings.
struct Subject {
  explicit Subject(SwimOptions options = {}) : swim(named(std::move(options)), 3, 1h) {}
  static SwimOptions named(SwimOptions options) {
    options.name = "me";
    options.address = {"1.1.", 7946};
    return options;
  }

  template <class T>
  void hear(MessageType type, const T& record) {
    swim.receive(now, {"9.9.", 7946}, encode(type, record));
    look();
  }
  void hear_alive(const std::string& name, std::uint32_t incarnation = 1, std::string_view meta = "",
                  Address at = {}) {
    if (at.size == 0) at = {name.substr(0, 4), 7946};
    hear(MessageType::kAlive, Alive{.address = at.ip(),
                                    .incarnation = incarnation,
                                    .meta = meta,
                                    .node = name,
                                    .port = at.port,
                                    .versions = kVersions});
  }
  void accuse(MessageType type, const std::string& node, std::uint32_t incarnation, const std::string& from) {
    hear(type, Accusation{.from = from, .incarnation = incarnation, .node = node});
  }
  /// Lets time go on, with everybody answering who does.
  void pass(Duration span) {
    const Time end = now + span;
    for (; swim.next_wake() <= end; look()) {
      now = std::max(now, swim.next_wake());
      swim.wake(now);
    }
    now = end;
  }
  /// Takes out what it has sent and reported, and answers pings.
  void look() {
    std::vector<std::uint32_t> acks;
    for (Packet& packet : std::exchange(swim.output().packets, {})) {
      sent.push_back(std::move(packet));
      each_message(sent.back().message, [&](std::string_view message) {
        Ping ping;
        if (message.front() == static_cast<char>(MessageType::kPing) && decode(message.substr(1), ping) &&
            silent.count(std::string(ping.node)) == 0)
          acks.push_back(ping.seq_no);
      });
    }
    for (SwimEvent& event : std::exchange(swim.output().events, {})) events.push_back(std::move(event));
    for (const std::uint32_t seq_no : acks) hear(MessageType::kAck, Ack{.seq_no = seq_no});
  }
  /// Everything of one kind that it has sent since it was asked last.
  template <class T>
  std::vector<std::pair<Address, T>> said(MessageType type) {
    std::vector<std::pair<Address, T>> found;
    for (const Packet& packet : sent) {
      each_message(packet.message, [&](std::string_view message) {
        T record;
        if (message.front() == static_cast<char>(type) && decode(message.substr(1), record))
          found.emplace_back(packet.to, record);
      });
    }
    return found;
  }
  State state(const std::string& name) const { return swim.find(name)->state; }
  template <class Event>
  std::size_t count() const {
    return static_cast<std::size_t>(std::count_if(events.begin(), events.end(), [](const SwimEvent& event) {
      return std::holds_alternative<Event>(event);
    }));
  }

  Time now = 1h;
  Swim swim;
  std::deque<Packet> sent;  // what said() returns refers to it
  std::vector<SwimEvent> events;
  std::set<std::string> silent;
};

TEST_CASE("A suspicion lasts the shorter the more share it", "[gossip][swim]") {
  // The figures of Lifeguard with memberlist's defaults: 4 s at least, 24 s at most, two confirmations.
  const auto [accusers, lasts] = GENERATE(table<std::vector<std::string>, Duration>({
      {{"a001"}, 24s},
      {{"a001", "a001", "a001"}, 24s},
      {{"a001", "a002"}, 11381ms},
      {{"a001", "a002", "a003"}, 4s},
      {{"a001", "a002", "a003", "a004"}, 4s},
  }));
  Subject subject;
  for (const char* name : {"a001", "a002", "a003", "a004", "a005", "a006"}) subject.hear_alive(name);
  const Time begin = subject.now;
  for (const std::string& accuser : accusers) subject.accuse(MessageType::kSuspect, "a005", 1, accuser);
  CHECK(subject.state("a005") == State::kSuspect);
  subject.pass(lasts - 2ms);
  CHECK(subject.state("a005") == State::kSuspect);
  subject.pass(4ms);
  CHECK(subject.state("a005") == State::kDead);
  CHECK(subject.now - begin == lasts + 2ms);
  CHECK(subject.count<NodeGone>() == 1);
}

TEST_CASE("What is said of somebody counts by its incarnation", "[gossip][swim]") {
  Subject subject;
  subject.hear_alive("a001", 3);
  subject.accuse(MessageType::kDead, "a001", 2, "a002");
  CHECK(subject.state("a001") == State::kAlive);
  subject.accuse(MessageType::kSuspect, "a001", 3, "a002");
  CHECK(subject.state("a001") == State::kSuspect);
  subject.hear_alive("a001", 3);
  CHECK(subject.state("a001") == State::kSuspect);
  subject.hear_alive("a001", 4);
  CHECK(subject.state("a001") == State::kAlive);
  subject.accuse(MessageType::kDead, "a001", 4, "a002");
  CHECK(subject.state("a001") == State::kDead);
  subject.accuse(MessageType::kSuspect, "a001", 9, "a002");
  CHECK(subject.state("a001") == State::kDead);
  subject.hear_alive("a001", 5);
  subject.accuse(MessageType::kDead, "a001", 5, "a001");
  CHECK(subject.state("a001") == State::kLeft);
  CHECK(subject.count<NodeJoined>() == 2);
  CHECK(subject.count<NodeGone>() == 2);
  // Of this one nobody could say anything new.
  subject.hear_alive("a001", 0xFFFFFFFF);
  CHECK(subject.state("a001") == State::kLeft);
}

TEST_CASE("It refutes what is said of itself, and thinks less of its health", "[gossip][swim]") {
  Subject subject;
  subject.hear_alive("a001");
  const auto type = GENERATE(MessageType::kSuspect, MessageType::kDead);
  subject.accuse(type, "me", 7, "a001");
  CHECK(subject.state("me") == State::kAlive);
  CHECK(subject.swim.find("me")->incarnation == 8);
  CHECK(subject.swim.health_score() == 1);
  subject.pass(1s);
  const auto said = subject.said<Alive>(MessageType::kAlive);
  CHECK(std::any_of(said.begin(), said.end(), [](const auto& each) {
    return each.second.node == "me" && each.second.incarnation == 8;
  }));
  subject.accuse(type, "me", 0xFFFFFFFF, "a001");
  CHECK(subject.swim.find("me")->incarnation == 8);

  SECTION("and tells at once who repeats what is refuted already") {
    subject.sent.clear();
    subject.accuse(type, "me", 7, "a001");
    const auto answer = subject.said<Alive>(MessageType::kAlive);
    REQUIRE(answer.size() == 1);
    CHECK(answer.front().first == Address("9.9.", 7946));
    CHECK(answer.front().second.incarnation == 8);
  }
  SECTION("until it leaves") {
    subject.swim.leave(subject.now);
    subject.look();
    CHECK(subject.state("me") == State::kLeft);
    CHECK(subject.swim.pending(Queue::kMembership, "me"));
    subject.pass(2s);
    CHECK_FALSE(subject.swim.pending(Queue::kMembership, "me"));
    subject.hear_alive("me", 20);
    CHECK(subject.state("me") == State::kLeft);
  }
}

TEST_CASE("Who does not answer is asked through others, then suspected, and hears of it first",
          "[gossip][swim]") {
  Subject subject;
  for (const char* name : {"a001", "a002", "a003", "a004", "a005"}) subject.hear_alive(name);
  subject.silent = {"a003"};
  while (subject.said<IndirectPing>(MessageType::kIndirectPing).empty()) subject.pass(100ms);
  const auto asked = subject.said<IndirectPing>(MessageType::kIndirectPing);
  CHECK(asked.size() == 3);
  for (const auto& [to, request] : asked) {
    CHECK(request.node == "a003");
    CHECK(request.nack);
    CHECK(to != subject.swim.find("a003")->address);
  }
  REQUIRE(subject.swim.output().exchanges.size() == 1);
  const Exchange over_stream = subject.swim.output().exchanges.front();
  CHECK(over_stream.node == "a003");

  SECTION("unless a stream reaches it") {
    subject.swim.stream_acked(over_stream.seq_no);
    subject.pass(1s);
    CHECK(subject.state("a003") == State::kAlive);
  }
  SECTION("and is dead in half the time if its machine says that nobody listens") {
    const bool refused = GENERATE(false, true);
    if (refused) subject.swim.stream_refused(over_stream.seq_no);
    while (subject.state("a003") == State::kAlive) subject.pass(10ms);
    const Time begin = subject.now;
    for (const char* name : {"a001", "a002"}) subject.accuse(MessageType::kSuspect, "a003", 1, name);
    while (subject.state("a003") == State::kSuspect) subject.pass(10ms);
    CHECK(subject.now - begin <= (refused ? 2s : 4s));
    CHECK(subject.now - begin > (refused ? 1900ms : 3900ms));
  }
  SECTION("or a helper does") {
    subject.hear(MessageType::kAck, Ack{.seq_no = asked.front().second.seq_no});
    subject.pass(1s);
    CHECK(subject.state("a003") == State::kAlive);
  }
  SECTION("and helpers that keep silent speak against this side") {
    const int nacks = GENERATE(0, 1, 3);
    subject.silent = {"a001", "a002", "a003", "a004", "a005"};  // whoever is next does not make up for it
    for (int i = 0; i < nacks; ++i) subject.hear(MessageType::kNack, Nack{over_stream.seq_no});
    while (subject.state("a003") == State::kAlive) subject.pass(10ms);
    CHECK(subject.swim.health_score() == static_cast<unsigned>(3 - nacks));
    subject.sent.clear();
    // The next probe of the suspect tells it so.
    const auto told = [&] {
      for (const auto& [to, accusation] : subject.said<Accusation>(MessageType::kSuspect))
        if (to == subject.swim.find("a003")->address && accusation.from == "me") return true;
      return false;
    };
    for (int i = 0; i < 100 && !told(); ++i) subject.pass(100ms);
    CHECK(told());
  }
}

TEST_CASE("It pings for others, and says so if nobody answers", "[gossip][swim]") {
  Subject subject;
  subject.silent = {"a002"};
  const auto request = [&](const std::string& node) {
    subject.hear(MessageType::kIndirectPing, IndirectPing{.nack = true,
                                                          .node = node,
                                                          .port = 7946,
                                                          .seq_no = 77,
                                                          .source_address = "8.8.",
                                                          .source_port = 1,
                                                          .target = "7.7."});
  };
  request("a001");
  const auto acks = subject.said<Ack>(MessageType::kAck);
  REQUIRE(acks.size() == 1);
  CHECK(acks.front().first == Address("8.8.", 1));
  CHECK(acks.front().second.seq_no == 77);
  CHECK(acks.front().second.payload.empty());
  request("a002");
  subject.pass(499ms);
  CHECK(subject.said<Nack>(MessageType::kNack).empty());
  subject.pass(2ms);
  CHECK(subject.said<Nack>(MessageType::kNack).size() == 1);

  SECTION("but for a limited number at a time") {
    subject.sent.clear();
    for (int i = 0; i < 5000; ++i) request("a002");
    CHECK(subject.said<Ping>(MessageType::kPing).size() == Swim::kMaxRelays);
  }
}

TEST_CASE("A name belongs to who has it, until he is gone", "[gossip][swim]") {
  Subject subject({.dead_node_reclaim = 30s});
  const Address other("5.5.", 7946);
  subject.hear_alive("a001", 1);
  subject.hear_alive("a001", 9, "", other);
  CHECK(subject.count<NameConflict>() == 1);
  CHECK(subject.swim.find("a001")->address != other);
  subject.accuse(MessageType::kDead, "a001", 1, "a002");
  subject.hear_alive("a001", 9, "", other);
  CHECK(subject.count<NameConflict>() == 2);
  SECTION("or dead for long") {
    // Nobody else is there, so that it is not forgotten by a new round of probes.
    subject.now += 31s;
    subject.hear_alive("a001", 1, "", other);
  }
  SECTION("or has left") {
    subject.hear_alive("a001", 2);
    subject.accuse(MessageType::kDead, "a001", 2, "a001");
    subject.hear_alive("a001", 1, "", other);
  }
  CHECK(subject.state("a001") == State::kAlive);
  CHECK(subject.swim.find("a001")->address == other);
  subject.hear_alive("me", 1, "", other);
  CHECK(subject.count<NameConflict>() == 3);
}

TEST_CASE("Members that do not understand one another do not mix", "[gossip][swim]") {
  Subject subject;
  const auto merge = [&](std::string_view versions, bool join = false) {
    std::string body;
    RecordWriter writer(body);
    writer.write(PushPullHeader{.join = join, .nodes = 1});
    writer.write(
        NodeState{.address = "4.4.", .incarnation = 1, .name = "new", .port = 1, .versions = versions});
    const Status status = subject.swim.merge(subject.now, *read_push_pull(body));
    subject.look();
    return status;
  };
  using namespace std::string_view_literals;
  CHECK(merge("\3\5\3\2\5\4"sv).message() == "Node 'me' protocol version (2) is incompatible: [3, 5]");
  CHECK(merge("\1\5\2\2\3\3"sv).message() ==
        "Node 'me' delegate protocol version (4) is incompatible: [2, 3]");
  CHECK(merge("\1\5").message() == "Node 'new' protocol version (0) is incompatible: [1, 5]");
  CHECK(subject.swim.find("new") == nullptr);
  CHECK(merge(kVersions).ok());
  CHECK(subject.swim.find("new") != nullptr);

  SECTION("nor those whom somebody does not want") {
    Subject strict({.admit = [](std::span<const Node> nodes) {
      return nodes.front().name == "new" ? Status(Code::kPermissionDenied, "not you") : Status();
    }});
    strict.hear_alive("new");
    strict.hear_alive("a001");
    CHECK(strict.swim.nodes().size() == 2);
  }
}

TEST_CASE("A member that stood still does not hold it against others", "[gossip][swim]") {
  Subject subject;
  for (const char* name : {"a001", "a002", "a003", "a004"}) subject.hear_alive(name);
  subject.accuse(MessageType::kSuspect, "a001", 1, "a002");
  subject.pass(1s);
  subject.now += 1min;  // and no timer has fired
  subject.swim.wake(subject.now);
  CHECK(subject.swim.health_score() == 1);
  subject.look();
  CHECK(subject.state("a001") == State::kSuspect);
  subject.hear_alive("a001", 2);  // lay unread
  subject.pass(1min);
  CHECK(subject.state("a001") == State::kAlive);
  CHECK(subject.count<NodeGone>() == 0);
}

TEST_CASE("News goes out as often as the pool's size asks for, in packets that fit", "[gossip][swim]") {
  Subject subject;
  for (int i = 1000; i < 1050; ++i) subject.hear_alive(std::to_string(i), 1, std::string(200, 'm'));
  subject.pass(1min);
  std::map<std::string, int> times;
  for (const auto& [to, alive] : subject.said<Alive>(MessageType::kAlive)) ++times[std::string(alive.node)];
  CHECK(times.size() == 51);
  for (const auto& [name, count] : times) CHECK(count == 12);
  for (const Packet& packet : subject.sent) CHECK(packet.message.size() <= 1400);
  CHECK(subject.swim.queue(Queue::kMembership).empty());
}

TEST_CASE("A refutation does not wait for hundreds that have joined", "[gossip][swim]") {
  Subject subject({.meta = std::string(300, 'm')});
  for (int i = 1000; i < 1300; ++i) subject.hear_alive(std::to_string(i), 1, std::string(300, 'm'));
  subject.accuse(MessageType::kSuspect, "me", 1, "1000");
  subject.sent.clear();
  subject.pass(400ms);
  const auto said = subject.said<Alive>(MessageType::kAlive);
  CHECK(std::count_if(said.begin(), said.end(), [](const auto& each) { return each.second.node == "me"; }) >=
        6);
}

TEST_CASE("Whatever comes, a member keeps to its limits", "[gossip][swim][flood]") {
  Subject subject({.max_nodes = 200});
  base::Draw draw(11);
  std::vector<std::string> seeds;
  for (const Capture& capture : captures())
    if (capture.way == "udp" && capture.key.empty() && capture.bytes.front() != '\x0c')
      seeds.push_back(capture.bytes);
  REQUIRE(seeds.size() >= 2);
  for (int i = 0; i < 100'000; ++i) {
    if (i % 2 == 0) {
      subject.hear_alive("a" + std::to_string(i), 1 + draw.below(5), "x");
    } else {
      std::string bytes = seeds[draw.below(seeds.size())];
      for (std::uint32_t changes = draw.below(4); changes > 0; --changes)
        bytes[draw.below(bytes.size())] = static_cast<char>(draw.below(256));
      subject.swim.receive(subject.now, {"9.9.", 1}, bytes);
      subject.look();
    }
    subject.sent.clear();
    subject.events.clear();
    if (i % 100 == 0) subject.pass(50ms);
  }
  CHECK(subject.swim.nodes().size() <= 200);
  CHECK(subject.swim.queue(Queue::kMembership).size() <= 200);
  CHECK(subject.state("me") == State::kAlive);
}

}  // namespace
}  // namespace discovery::gossip
