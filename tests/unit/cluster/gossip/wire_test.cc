#include "lib/cluster/gossip/wire.h"

#include <catch2/catch.hpp>

#include "lib/cluster/gossip/envelope.h"
#include "lib/foundation/base/draw.h"
#include "lib/foundation/env/random.h"
#include "tests/unit/cluster/gossip/captures.h"

namespace discovery::gossip {
namespace {

template <class T, class Type>
std::string written_again(Type type, std::string_view body) {
  T record;
  REQUIRE(decode(body, record));
  return encode(type, record);
}

/// Reads a message of Serf's and writes it anew.
std::string serf_again(std::string_view message) {
  const auto type = static_cast<SerfType>(message.front());
  const std::string_view body = message.substr(1);
  switch (type) {
    case SerfType::kLeave:
      return written_again<LeaveIntent>(type, body);
    case SerfType::kJoin:
      return written_again<JoinIntent>(type, body);
    case SerfType::kPushPull:
      return written_again<SerfState>(type, body);
    case SerfType::kUserEvent:
      return written_again<UserEventMessage>(type, body);
    case SerfType::kQuery:
      return written_again<QueryMessage>(type, body);
    case SerfType::kQueryResponse: {
      QueryResponse response;
      REQUIRE(decode(body, response));
      if (response.payload.size() > 1 &&
          response.payload.front() == static_cast<char>(SerfType::kKeyResponse))
        CHECK(written_again<KeyResponse>(SerfType::kKeyResponse, response.payload.substr(1)) ==
              response.payload);
      return encode(type, response);
    }
    case SerfType::kRelay: {
      RecordReader reader(body);
      RelayHeader header;
      REQUIRE(reader.read(header));
      return encode(type, header) + serf_again(reader.rest());
    }
    default:
      FAIL("a type that was not captured");
      return {};
  }
}

std::string push_pull_again(std::string_view body) {
  const auto state = read_push_pull(body);
  REQUIRE(state);
  const std::string user = serf_again(state->user_state);
  std::string out = encode(MessageType::kPushPull,
                           PushPullHeader{.join = state->join,
                                          .nodes = state->nodes,
                                          .user_state_size = static_cast<std::uint32_t>(user.size())});
  state->each_node([&](const NodeState& node) { RecordWriter(out).write(node); });
  return out + user;
}

/// Reads a message of memberlist's and writes it anew.
std::string again(std::string_view message) {
  const auto type = static_cast<MessageType>(message.front());
  const std::string_view body = message.substr(1);
  switch (type) {
    case MessageType::kPing:
      return written_again<Ping>(type, body);
    case MessageType::kIndirectPing:
      return written_again<IndirectPing>(type, body);
    case MessageType::kAck: {
      Ack ack;
      REQUIRE(decode(body, ack));
      if (!ack.payload.empty())
        CHECK(written_again<CoordinateRecord>('\1', ack.payload.substr(1)) == ack.payload);
      return encode(type, ack);
    }
    case MessageType::kNack:
      return written_again<Nack>(type, body);
    case MessageType::kAlive:
      return written_again<Alive>(type, body);
    case MessageType::kSuspect:
    case MessageType::kDead:
      return written_again<Accusation>(type, body);
    case MessageType::kUser:
      return std::string(1, message.front()) + serf_again(body);
    case MessageType::kPushPull:
      return push_pull_again(body);
    case MessageType::kCompound: {
      std::vector<std::string> parts;
      each_message(message, [&](std::string_view part) { parts.push_back(again(part)); });
      return make_compound(std::vector<std::string_view>(parts.begin(), parts.end()));
    }
    default:
      FAIL("a type that was not captured");
      return {};
  }
}

TEST_CASE("What real members have sent is read, and written again byte for byte", "[gossip][wire]") {
  const auto all = captures();
  REQUIRE(all.size() == 26);
  env::SeededRandom random(1);
  for (const Capture& capture : all) {
    INFO(capture.name);
    const Keyring keyring = *Keyring::create(capture.key.empty() ? std::vector<std::string>()
                                                                 : std::vector<std::string>{capture.key});
    Envelope envelope = *Envelope::create({}, keyring, random);
    if (capture.way == "tcp") {
      StreamReader reader(envelope, true);
      const auto whole = reader.add(capture.bytes);
      REQUIRE(whole.ok());
      REQUIRE(*whole);
      CHECK(again(reader.message()) == reader.message());
      if (capture.key.empty()) CHECK(envelope.seal_stream(reader.message(), true) == capture.bytes);
      continue;
    }
    const auto message = envelope.open_packet(capture.bytes);
    REQUIRE(message);
    const std::string written = again(*message);
    CHECK(written == *message);
    const bool checksum = capture.bytes.front() == static_cast<char>(MessageType::kHasCrc);
    if (capture.key.empty()) CHECK(envelope.seal_packet(written, checksum) == capture.bytes);
  }
}

TEST_CASE("Records are read in any order, with what nobody knows, and without what is missing",
          "[gossip][wire]") {
  // {"Zone": [1, {"a": nil}], "Node": str8 "n1", "Incarnation": int8 7, "From": bin8 "x", "Node": "n2"}
  const std::string body = from_hex(
      "85a45a6f6e659201"
      "81a161c0"
      "a44e6f6465d9026e31"
      "ab496e6361726e6174696f6ed007"
      "a446726f6dc40178"
      "a44e6f6465a26e32");
  Accusation accusation;
  REQUIRE(decode(body, accusation));
  CHECK(accusation.node == "n2");
  CHECK(accusation.from == "x");
  CHECK(accusation.incarnation == 7);

  SECTION("but not if it is cut off, and then it is known how much is missing") {
    for (std::size_t size = 0; size < body.size(); ++size) {
      RecordReader reader(std::string_view(body).substr(0, size));
      Accusation partial;
      CHECK_FALSE(reader.read(partial));
      CHECK(reader.missing() > 0);
      CHECK(size + reader.missing() <= body.size());
    }
  }
  SECTION("nor if a field is of another kind, or does not fit") {
    Nack nack;
    CHECK(decode(from_hex("81a55365714e6fceffffffff"), nack));
    CHECK(nack.seq_no == 0xFFFFFFFF);
    CHECK_FALSE(decode(from_hex("81a55365714e6fcf0000000100000000"), nack));
    CHECK_FALSE(decode(from_hex("81a55365714e6fff"), nack));
    CHECK_FALSE(decode(from_hex("81a55365714e6fa131"), nack));
    CHECK_FALSE(decode(from_hex("91a55365714e6f01"), nack));
    CHECK(decode(from_hex("c0"), nack));
  }
}

TEST_CASE("Nothing that claims to be large takes time or memory", "[gossip][wire]") {
  SerfState state;
  CHECK_FALSE(decode(from_hex("81a64576656e7473ddffffffff"), state));  // four billion events
  CHECK_FALSE(decode(from_hex("81ac5374617475734c54696d6573dfffffffff"), state));
  CHECK_FALSE(read_push_pull(from_hex("81a54e6f646573ceffffffff")));
  // Arrays within arrays, to any depth: they are passed over without a stack.
  std::string deep = from_hex("82a47879787a");
  deep += std::string(1'000'000, '\x91');
  deep += from_hex("c0a55365714e6f05");
  Nack nack;
  REQUIRE(decode(deep, nack));
  CHECK(nack.seq_no == 5);
}

TEST_CASE("A compound that is cut off gives what is whole", "[gossip][wire]") {
  const std::vector<std::string_view> parts = {"one", "two", "three"};
  const std::string packet = make_compound(parts);
  for (std::size_t size = 0; size <= packet.size(); ++size) {
    std::vector<std::string_view> found;
    each_message(std::string_view(packet).substr(0, size),
                 [&](std::string_view part) { found.push_back(part); });
    REQUIRE(found.size() <= parts.size());
    CHECK(std::equal(found.begin(), found.end(), parts.begin()));
    CHECK((found.size() == parts.size()) == (size == packet.size()));
  }
  const std::vector<std::string_view> nested = {packet, "x"};
  std::size_t calls = 0;
  each_message(make_compound(nested), [&](std::string_view part) {
    ++calls;
    CHECK(part == "x");
  });
  CHECK(calls == 1);
}

TEST_CASE("What is compressed comes back", "[gossip][lzw]") {
  base::Draw draw(7);
  for (int round = 0; round < 300; ++round) {
    const std::size_t size = draw.below(round < 290 ? 3000 : 300'000);
    const std::uint32_t letters = 1 + draw.below(round % 3 == 0 ? 256 : 4);
    std::string text;
    while (text.size() < size) text += static_cast<char>(draw.below(letters));
    const std::string compressed = lzw_compress(text);
    const auto back = lzw_decompress(compressed, text.size());
    REQUIRE(back);
    REQUIRE(*back == text);
    if (!text.empty()) CHECK_FALSE(lzw_decompress(compressed, text.size() - 1));
  }
  SECTION("and damage is no harm") {
    std::string text;
    for (int i = 0; i < 20'000; ++i) text += static_cast<char>(draw.below(7));
    const std::string compressed = lzw_compress(text);
    for (int round = 0; round < 2000; ++round) {
      std::string damaged = compressed.substr(0, 1 + draw.below(compressed.size()));
      for (int i = 0; i < 3; ++i) damaged[draw.below(damaged.size())] = static_cast<char>(draw.below(256));
      const auto back = lzw_decompress(damaged, 65536);
      if (back) CHECK(back->size() <= 65536);
    }
  }
}

}  // namespace
}  // namespace discovery::gossip
