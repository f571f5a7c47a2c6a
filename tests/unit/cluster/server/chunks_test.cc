// Commands that come in pieces, as Consul's leaders cut them.

#include "lib/cluster/server/log/chunks.h"

#include <string>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/protobuf.h"

namespace discovery::server {
namespace {

struct Info {
  std::uint64_t command = 7;
  std::uint32_t number = 0, count = 3;
  std::string next{};
};
template <class Archive, class R>
void describe_wire(Archive& archive, R& info) {
  archive.field(1, info.command);
  archive.field(2, info.number);
  archive.field(3, info.count);
  archive.field(4, info.next);
}

raft::Entry piece(const std::string& data, const Info& info, std::uint64_t term = 2) {
  return {10 + info.number, term, raft::EntryType::kCommand, data, codec::to_protobuf(info)};
}

std::string said(const Result<std::optional<base::Text>>& result) {
  if (!result.ok()) return "error";
  return *result ? (*result)->str() : "more";
}

TEST_CASE("a command in pieces is whole when the last one is there", "[server][chunks]") {
  Chunks chunks;
  CHECK(said(chunks.add({1, 2, raft::EntryType::kCommand, "plain", {}})) == "plain");
  CHECK(said(chunks.add(piece("a", {.number = 0}))) == "more");
  CHECK(chunks.pending());
  CHECK(said(chunks.add(piece("c", {.number = 2}))) == "more");
  CHECK(said(chunks.add({1, 2, raft::EntryType::kCommand, "between", {}})) == "between");
  CHECK(said(chunks.add(piece("x", {.command = 8, .count = 1}))) == "x");
  CHECK(said(chunks.add(piece("b", {.number = 1}))) == "abc");
  CHECK_FALSE(chunks.pending());
}

TEST_CASE("what a former leader began nobody ends", "[server][chunks]") {
  Chunks chunks;
  CHECK(said(chunks.add(piece("a", {.count = 2}))) == "more");
  CHECK(said(chunks.add({1, 3, raft::EntryType::kCommand, "plain", {}})) == "plain");
  CHECK_FALSE(chunks.pending());
  CHECK(said(chunks.add(piece("b", {.number = 1, .count = 2}, 3))) == "more");
}

TEST_CASE("pieces that do not fit are refused", "[server][chunks]") {
  Chunks chunks;
  CHECK(said(chunks.add(piece("a", {.number = 3, .count = 3}))) == "error");
  CHECK(said(chunks.add(piece("a", {.count = 100'000}))) == "error");
  CHECK(said(chunks.add(piece("a", {.next = "x"}))) == "error");
  CHECK(said(chunks.add({1, 2, raft::EntryType::kCommand, "a", "\xff\xff"})) == "error");
  CHECK(said(chunks.add(piece("a", {}))) == "more");
  CHECK(said(chunks.add(piece("a", {}))) == "error");
  CHECK(said(chunks.add(piece("a", {.number = 1, .count = 2}))) == "error");
}

TEST_CASE("a checkpoint of Consul's log verification is no piece", "[server][chunks]") {
  const std::string checksum(
      "\x03\xa5\x92\x03\xd6\xf9\xd1\xaf\x01\0\0\0\0\0\0\0\xf2\x41\xa7\x2d\x20\x93\x27\x9c", 24);
  Chunks chunks;
  CHECK(said(chunks.add({1, 2, raft::EntryType::kCommand, "\xa9\xc0", checksum})) == "\xa9\xc0");
  CHECK_FALSE(chunks.pending());
  CHECK(said(chunks.add({2, 2, raft::EntryType::kCommand, "other", checksum})) == "error");
}

}  // namespace
}  // namespace discovery::server
