#include "lib/cluster/gossip/envelope.h"

#include <catch2/catch.hpp>

#include "lib/foundation/env/random.h"
#include "tests/unit/cluster/gossip/captures.h"

namespace discovery::gossip {
namespace {

const std::string kOne(16, '1'), kTwo(32, '2'), kThree(24, '3');

/// A pool's member: its keys, and what it puts around messages.
struct Side {
  explicit Side(const std::vector<std::string>& keys, EnvelopeOptions options = {})
      : keyring(*Keyring::create(keys)), envelope(*Envelope::create(std::move(options), keyring, random)) {}

  env::SeededRandom random{5};
  Keyring keyring;
  Envelope envelope;
};

/// Feeds a stream in pieces; the message that comes of it.
Result<std::string> read_in_pieces(Envelope& envelope, std::string_view stream, std::size_t piece,
                                   bool accepted = true) {
  StreamReader reader(envelope, accepted);
  for (std::size_t at = 0; at < stream.size(); at += piece) {
    const Result<bool> whole = reader.add(stream.substr(at, piece));
    if (!whole.ok()) return whole.status();
    if (*whole) return std::string(reader.message());
  }
  return Status(Code::kUnavailable, "more is to come");
}

TEST_CASE("A keyring changes as memberlist's does", "[gossip][keys]") {
  Keyring keyring = *Keyring::create({kOne});
  CHECK(keyring.install("short").message() == "key size must be 16, 24 or 32 bytes");
  CHECK(keyring.use(kTwo).message() == "requested key is not in the keyring");
  CHECK(keyring.install(kTwo).ok());
  CHECK(keyring.install(kTwo).ok());
  CHECK(keyring.keys() == std::vector{kOne, kTwo});
  CHECK(keyring.remove(kOne).message() == "removing the primary key is not allowed");
  CHECK(keyring.use(kTwo).ok());
  CHECK(keyring.keys() == std::vector{kTwo, kOne});
  CHECK(keyring.remove(kOne).ok());
  CHECK(keyring.remove(kThree).ok());
  CHECK(keyring.keys() == std::vector{kTwo});

  const auto read = Keyring::parse(keyring.to_json());
  REQUIRE(read.ok());
  CHECK(read->keys() == keyring.keys());
  CHECK_FALSE(Keyring::parse("[\"no base64\"]").ok());
  CHECK_FALSE(Keyring::parse("{").ok());
  for (int i = 0; i < 1000; ++i) (void)keyring.install("a key of 16 " + std::to_string(1000 + i));
  CHECK(keyring.keys().size() == Keyring::kMaxKeys);
}

TEST_CASE("Packets are read by who has the key", "[gossip][envelope]") {
  const std::string message = GENERATE(std::string("\x08short"), "\x08" + std::string(1000, 'x'));
  const bool checksum = GENERATE(false, true);
  Side sender({kOne}), same({kTwo, kThree, kOne}), other({kTwo}), open({});
  const std::string packet = sender.envelope.seal_packet(message, checksum);
  CHECK(packet.find("short") == std::string::npos);
  CHECK(packet.size() <= message.size() + sender.envelope.overhead() + 5);
  CHECK(same.envelope.open_packet(packet) == message);
  CHECK_FALSE(other.envelope.open_packet(packet));
  CHECK(open.envelope.open_packet(packet) != message);
  CHECK_FALSE(same.envelope.open_packet(open.envelope.seal_packet(message, checksum)));

  SECTION("and by nobody once a bit has changed") {
    for (std::size_t bit = 0; bit < packet.size() * 8; bit += 3) {
      std::string forged = packet;
      forged[bit / 8] = static_cast<char>(forged[bit / 8] ^ 1 << bit % 8);
      // The first byte says how messages are filled up. It is not protected, and tells nothing apart here.
      if (bit < 8 && same.envelope.open_packet(forged) != message) continue;
      REQUIRE_FALSE(same.envelope.open_packet(forged));
    }
  }
  SECTION("and a pool can go over to encryption and back") {
    Side lenient({kOne}, {.verify_incoming = false, .verify_outgoing = false});
    CHECK(lenient.envelope.open_packet(packet) == message);
    const std::string plain = lenient.envelope.seal_packet(message, checksum);
    CHECK(open.envelope.open_packet(plain) == message);
    CHECK(lenient.envelope.open_packet(plain) == message);
  }
}

TEST_CASE("Checksums and labels keep wrong packets out", "[gossip][envelope]") {
  Side plain({}), red({}, {.label = "red"}), red_too({kOne}, {.label = "red"}),
      blue({kOne}, {.label = "blue"});
  const std::string message = "\x08something";
  std::string packet = plain.envelope.seal_packet(message, true);
  CHECK(plain.envelope.open_packet(packet) == message);
  ++packet.back();
  CHECK_FALSE(plain.envelope.open_packet(packet));
  CHECK(red.envelope.open_packet(red.envelope.seal_packet(message, true)) == message);
  CHECK_FALSE(red.envelope.open_packet(plain.envelope.seal_packet(message, true)));
  CHECK_FALSE(plain.envelope.open_packet(red.envelope.seal_packet(message, true)));
  std::string relabelled = red_too.envelope.seal_packet(message, false);
  CHECK(red_too.envelope.open_packet(relabelled) == message);
  relabelled = from_hex("f404") + "blue" + relabelled.substr(5);
  CHECK_FALSE(blue.envelope.open_packet(relabelled));
}

TEST_CASE("A message that fills whole blocks, of older members, is read", "[gossip][envelope]") {
  Side side({kOne});
  tls::AesGcm cipher = *tls::AesGcm::create(kOne);
  const std::string message =
      "\x08"
      "twelve bytes";
  std::string packet(1, '\0');
  packet += "nonce of 12.";
  cipher.seal("nonce of 12.", "", message + std::string(3, '\3'), packet);
  CHECK(side.envelope.open_packet(packet) == message);
}

TEST_CASE("Streams are read however they come", "[gossip][envelope]") {
  const std::size_t piece = GENERATE(1U, 7U, 100U, 100'000U);
  const std::string state = [] {
    Side side({});
    StreamReader reader(side.envelope, true);
    REQUIRE(*reader.add(capture("consul_server_pushpull").bytes));
    return std::string(reader.message());
  }();
  for (const bool compress : {false, true}) {
    for (const auto& keys : {std::vector<std::string>(), std::vector{kTwo}}) {
      Side sender(keys, {.label = "l", .compress = compress}), receiver(keys, {.label = "l"});
      const auto read = read_in_pieces(receiver.envelope, sender.envelope.seal_stream(state, true), piece);
      REQUIRE(read.ok());
      CHECK(*read == state);
      const auto answer =
          read_in_pieces(receiver.envelope, sender.envelope.seal_stream(state, false), piece, false);
      CHECK(answer.ok());
    }
  }
}

TEST_CASE("Streams that are not for this pool are refused with a word", "[gossip][envelope]") {
  Side open({}), one({kOne}), two({kTwo});
  const std::string message = encode(MessageType::kNack, Nack{1});
  const auto failure = [&](Side& from, Side& to) {
    return read_in_pieces(to.envelope, from.envelope.seal_stream(message, true), 3).status().message();
  };
  CHECK(failure(open, one) == "encryption is configured but remote state is not encrypted");
  CHECK(failure(one, open) == "remote state is encrypted and encryption is not configured");
  CHECK(failure(one, two) == "no installed keys could decrypt the message");
  CHECK(failure(one, one).empty());
  // What is larger than anything that is sent is refused at its beginning.
  CHECK(read_in_pieces(one.envelope, from_hex("0a7fffffff00"), 1).status().code() ==
        Code::kResourceExhausted);
  CHECK(read_in_pieces(open.envelope, from_hex("0982a4416c676f00a3427566dbffffffff00"), 1).status().code() ==
        Code::kResourceExhausted);
}

}  // namespace
}  // namespace discovery::gossip
