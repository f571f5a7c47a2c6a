#include "lib/model/mesh/peering.h"

#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/json_writer.h"
#include "lib/model/command.h"

namespace discovery::model {
namespace {

using namespace std::string_literals;

PeeringChange new_token() {
  PeeringChange change;
  change.peering.id = "p";
  change.peering.name = "east";
  change.peering.meta = {{"a", "b"}};
  change.secret = SecretStep{SecretStep::Kind::kGenerateToken, "p", "s", ""};
  return change;
}

Result<PeeringChange> decode(std::string_view entry, std::vector<std::string>& unknown) {
  return decode_peering_change(static_cast<std::uint8_t>(entry[0]), entry.substr(1), unknown);
}

TEST_CASE("a change of a peering is a protocol buffer behind its type", "[peering]") {
  const std::string entry = encode_peering_change(new_token());
  CHECK(entry ==
        "\x23"
        "\x0a\x11\x0a\x01p\x12\x04"
        "east"
        "\x2a\x06\x0a\x01"
        "a"
        "\x12\x01"
        "b"
        "\x12\x08\x0a\x01p\x12\x03\x0a\x01s"s);
  CHECK(is_peering_change(0x23));
  CHECK_FALSE(is_peering_change(0x29));
}

TEST_CASE("changes of peerings survive the log", "[peering]") {
  std::vector<std::string> unknown;
  PeeringChange marked = new_token();
  marked.secret.reset();
  marked.peering.state = PeeringState::kDeleting;
  marked.peering.deleted_at = "2026-12-17T16:05:09.25Z";
  marked.peering.peer_server_addresses = {"10.0.0.1:8503", "10.0.0.2:8503"};
  marked.peering.remote = {"", "dc2", Locality{"r", "z"}};
  const auto read = decode(encode_peering_change(marked), unknown);
  REQUIRE(read.ok());
  CHECK(codec::to_json(read->peering) == codec::to_json(marked.peering));

  for (const auto kind :
       {SecretStep::Kind::kExchange, SecretStep::Kind::kPromotePending, SecretStep::Kind::kEstablish}) {
    PeeringChange step;
    step.verb = PeeringVerb::kWriteSecret;
    step.secret = SecretStep{kind, "p", kind == SecretStep::Kind::kExchange ? "old" : "", "new"};
    const auto again = decode(encode_peering_change(step), unknown);
    REQUIRE(again.ok());
    REQUIRE(again->secret);
    CHECK(again->secret->kind == kind);
    CHECK(again->secret->establishment == step.secret->establishment);
    CHECK(again->secret->stream == "new");
  }
  PeeringChange by_name;
  by_name.verb = PeeringVerb::kDelete;
  by_name.peering.name = "east";
  CHECK(encode_peering_change(by_name) ==
        "\x24\x0a\x04"
        "east"s);
  CHECK(decode(encode_peering_change(by_name), unknown)->peering.name == "east");
  CHECK(unknown.empty());
}

TEST_CASE("what is no message about a peering is damage, and what is not known is told of", "[peering]") {
  std::vector<std::string> unknown;
  const std::string entry = encode_peering_change(new_token());
  for (std::size_t size = 1; size < entry.size(); ++size) {
    const auto read = decode(std::string_view(entry).substr(0, size), unknown);
    if (!read.ok()) CHECK(read.status().code() == Code::kDataLoss);
  }
  CHECK_FALSE(decode("\x23\x0a\x7fshort", unknown).ok());
  CHECK_FALSE(decode("\x23\x08\x01", unknown).ok());  // a number where there is a peering
  CHECK(unknown.empty());
  REQUIRE(decode("\x23\x0a\x05\x0a\x01p\x78\x01", unknown).ok());
  CHECK(unknown == std::vector<std::string>{"peering field 15"});
}

TEST_CASE("names of other clusters are those of DNS, in lower case", "[peering]") {
  for (const char* good : {"a", "east-1", "0"}) CHECK(check_peer_name(good).ok());
  for (const std::string bad : {"", "-a", "a-", "A", "a_b", "a.b"}) {
    CHECK(check_peer_name(bad).message().starts_with(bad + " is not a valid peer name: "));
  }
  CHECK(check_peer_name(std::string(63, 'x')).ok());
  CHECK_FALSE(check_peer_name(std::string(64, 'x')).ok());
}

}  // namespace
}  // namespace discovery::model
