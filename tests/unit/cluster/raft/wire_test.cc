#include "lib/cluster/raft/wire.h"

#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/messages.h"

namespace discovery::raft {
namespace {

struct Capture {
  std::string name, way, bytes;
};

std::vector<Capture> consul_captures() {
  std::vector<Capture> all;
  std::ifstream file("tests/unit/cluster/raft/captures.txt");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    Capture capture;
    std::string hex;
    std::istringstream(line) >> capture.name >> capture.way >> hex;
    for (std::size_t i = 0; i + 1 < hex.size(); i += 2)
      capture.bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    all.push_back(std::move(capture));
  }
  return all;
}

/// When entries were appended is not kept: here it becomes Go's zero time.
std::string without_times(std::string bytes) {
  const std::string name = "AppendedAt\xaf";
  const std::string none("\1\0\0\0\0\0\0\0\0\0\0\0\0\xff\xff", 15);
  for (std::size_t at = 0; (at = bytes.find(name, at)) != std::string::npos;)
    bytes.replace(at += name.size(), none.size(), none);
  return bytes;
}

std::size_t length(std::string_view stream, std::uint64_t values) {
  ValueScanner scanner(values);
  const Result<std::size_t> missing = scanner.scan(stream);
  REQUIRE(missing.ok());
  REQUIRE(*missing == 0);
  return scanner.size();
}

Result<ReceivedRequest> decode(std::string_view request) {
  return decode_request(static_cast<Rpc>(request.front()), request.substr(1));
}

TEST_CASE("What Consul's servers say is read, and written again byte for byte", "[raft][wire]") {
  const auto captures = consul_captures();
  REQUIRE(captures.size() == 27);
  Message request;
  std::string address;
  std::uint64_t size = 0;
  for (const Capture& capture : captures) {
    INFO(capture.name << " " << capture.way);
    if (capture.way == "request") {
      CHECK(length(std::string_view(capture.bytes).substr(1), 1) == capture.bytes.size() - 1);
      const Result<ReceivedRequest> received = decode(capture.bytes);
      REQUIRE(received.ok());
      request = received->message;
      address = received->address;
      size = received->state_bytes;
      CHECK(encode_request(request, address, size) == without_times(capture.bytes));
    } else if (capture.way == "response") {
      CHECK(length(capture.bytes, 2) == capture.bytes.size());
      Message answer = lost_answer(request).value_or(Message{{}, {}, 0, {}, TimeoutNow{}});
      REQUIRE(decode_answer(capture.bytes, answer).ok());
      // Who answers is known to whoever has asked; here it is read out of the bytes.
      const std::size_t id = capture.bytes.find("ID\xda");
      if (id != std::string::npos) answer.from = capture.bytes.substr(id + 5, 36);
      const std::size_t from = capture.bytes.find("Addr\xae");
      const std::string own = from != std::string::npos ? capture.bytes.substr(from + 5, 14) : std::string();
      CHECK(encode_answer(answer, own) == capture.bytes);
    } else {
      const std::string bytes = std::string(
                                    "\0\x82\xa7"
                                    "Entries\x91",
                                    11) +
                                capture.bytes +
                                "\xaf"
                                "ProtocolVersion\3";
      const Result<ReceivedRequest> received = decode(bytes);
      REQUIRE(received.ok());
      const Entry& entry = std::get<AppendRequest>(received->message.body).entries.at(0);
      CHECK(entry.extensions.size() == 14);
      CHECK(encode_request(received->message, "").find(without_times(capture.bytes)) != std::string::npos);
    }
  }
}

TEST_CASE("A TimeoutNow carries its term", "[raft][wire]") {
  const Result<ReceivedRequest> received = decode(encode_request({"a", "b", 7, {}, TimeoutNow{}}, "a:1"));
  REQUIRE(received.ok());
  CHECK(received->message.term == 7);
}

TEST_CASE("Of Consul's requests the core learns what it needs", "[raft][wire]") {
  const auto captures = consul_captures();
  const auto message = [&](std::string_view name) {
    for (const Capture& capture : captures)
      if (capture.name == name && capture.way == "request") return decode(capture.bytes)->message;
    return Message();
  };
  const Message entries = message("entries-noop-barrier");
  CHECK(entries.from == "aaaaaaaa-0000-0000-0000-000000000003");
  CHECK(entries.term == 2);
  const auto& append = std::get<AppendRequest>(entries.body);
  CHECK(append.previous == Position{1, 1});
  REQUIRE(append.entries.size() == 2);
  CHECK(append.entries[0] == Entry{2, 2, EntryType::kNoop});
  CHECK(append.entries[1] == Entry{3, 2, EntryType::kBarrier});
  CHECK(std::get<AppendRequest>(message("heartbeat").body).heartbeat());
  CHECK(std::get<VoteRequest>(message("request-vote-transfer").body).transfer);
  const auto snapshot = std::get<SnapshotRequest>(message("install-snapshot").body);
  CHECK(snapshot.mark.last == Position{2, 75});
  CHECK(snapshot.mark.configuration.voters() == 3);
  const auto grown = std::get<AppendRequest>(message("add-nonvoter").body);
  const Configuration members = *decode_configuration(grown.entries.at(0).data);
  CHECK(members.servers.size() == 4);
  CHECK(members.voters() == 3);
  CHECK(encode(members) == grown.entries[0].data);
}

TEST_CASE("A peer that knows no pre-vote has nothing against one", "[raft][wire]") {
  Message answer = *lost_answer({"a", "b", 3, {}, VoteRequest{{}, true}});
  CHECK(decode_answer(encode_error("unexpected command"), answer).ok());
  CHECK(std::get<VoteReply>(answer.body).granted);
  Message other = *lost_answer({"a", "b", 3, {}, VoteRequest{}});
  CHECK(decode_answer(encode_error("unexpected command"), other).code() == Code::kUnavailable);
  CHECK_FALSE(std::get<VoteReply>(other.body).granted);
}

TEST_CASE("The end of a message is found while it comes in", "[raft][wire]") {
  const std::string bytes = encode_request(
      {"a", "b", 7, {}, AppendRequest{{6, 1}, 1, {{2, 7, EntryType::kCommand, std::string(70000, 'x')}}}},
      "a:1");
  ValueScanner scanner(1);
  const std::string_view body = std::string_view(bytes).substr(1);
  std::size_t there = 0;
  while (true) {
    const Result<std::size_t> missing = scanner.scan(body.substr(0, there));
    REQUIRE(missing.ok());
    if (*missing == 0) break;
    there += *missing;
    REQUIRE(there <= body.size());
  }
  CHECK(there == body.size());
  CHECK(scanner.size() == body.size());
  CHECK_FALSE(ValueScanner(1).scan("\xdf\xff\xff\xff\xff").ok());  // four billion pairs
  CHECK_FALSE(ValueScanner(1).scan("\xc1").ok());
}

TEST_CASE("A member's vote does not count for the member whose address it has taken", "[raft][wire]") {
  const std::string sender = GENERATE("a", "b", "c");
  Message answer = *lost_answer({"a", "b", 3, {}, VoteRequest{}});
  const std::string bytes = encode_answer({sender, "a", 3, {}, VoteReply{.granted = true}}, "10.0.0.2:8300");
  CHECK(decode_answer(bytes, answer, {"a", "b", "c"}).ok() == (sender == "b"));
  CHECK(std::get<VoteReply>(answer.body).granted == (sender == "b"));
}

}  // namespace
}  // namespace discovery::raft
