#include "lib/cluster/rpc/yamux.h"

#include <map>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/rpc/captures.h"

namespace discovery::rpc {
namespace {

using Kind = YamuxEvent::Kind;

constexpr std::size_t kPlenty = std::size_t{1} << 24;

std::string take_all(Yamux& end, std::vector<YamuxEvent>& events) {
  std::string out;
  end.take_output(out, kPlenty, events);
  return out;
}
std::string take_all(Yamux& end) {
  std::vector<YamuxEvent> ignored;
  return take_all(end, ignored);
}

/// Two ends whose bytes go to and fro until both are silent; what comes is consumed if it is wanted.
struct Pair {
  Yamux dialler{Yamux::Side::kDialler, 0};
  Yamux listener{Yamux::Side::kListener, 8};
  bool consumes = true;
  std::map<std::uint32_t, std::string> received{};  ///< by the listener
  std::vector<YamuxEvent> seen{};                   ///< likewise, but data
  std::vector<YamuxEvent> answers{};                ///< by the dialler

  void settle() {
    while (dialler.has_output() || listener.has_output()) {
      const std::string there = take_all(dialler);
      std::vector<YamuxEvent> events;
      REQUIRE(listener.receive(there, events).ok());
      for (const YamuxEvent& event : events) {
        if (event.kind != Kind::kData) {
          seen.push_back({event.kind, event.stream});
          continue;
        }
        received[event.stream] += event.bytes;
        if (consumes) listener.consumed(event.stream, event.bytes.size());
      }
      const std::string back = take_all(listener);
      events.clear();
      REQUIRE(dialler.receive(back, events).ok());
      for (const YamuxEvent& event : events) answers.push_back({event.kind, event.stream});
    }
  }
};

TEST_CASE("Frames are those of Consul's agents", "[rpc][yamux]") {
  Yamux agent(Yamux::Side::kDialler, 0);
  Yamux server(Yamux::Side::kListener, 1);
  std::vector<YamuxEvent> events;
  REQUIRE(agent.open() == 1);
  CHECK(take_all(agent) == capture("yamux/open", "frame"));
  REQUIRE(server.receive(capture("yamux/open", "frame"), events).ok());
  REQUIRE(events.size() == 1);
  CHECK(events[0].kind == Kind::kOpened);
  CHECK(take_all(server) == capture("yamux/open-ack", "frame"));
  agent.ping(0);
  CHECK(take_all(agent) == capture("yamux/ping", "frame"));
  REQUIRE(server.receive(capture("yamux/ping", "frame"), events).ok());
  CHECK(take_all(server) == capture("yamux/ping-ack", "frame"));
  REQUIRE(agent.receive(capture("yamux/ping-ack", "frame"), events).ok());
  CHECK(events.back().kind == Kind::kPong);
  agent.finish(1);
  CHECK(take_all(agent) == capture("yamux/close", "frame"));
}

TEST_CASE("A long message waits for room, and short ones pass it", "[rpc][yamux]") {
  Pair pair;
  const std::uint32_t slow = pair.dialler.open();
  const std::uint32_t quick = pair.dialler.open();
  const std::string much(Yamux::kWindow * 3 + 5, 'x');
  pair.dialler.send(slow, much);
  pair.dialler.send(quick, "now");
  SECTION("nobody reads") {
    pair.consumes = false;
    pair.settle();
    CHECK(pair.received[slow].size() == Yamux::kWindow);
    CHECK(pair.received[quick] == "now");
  }
  SECTION("somebody does") {
    pair.settle();
    CHECK(pair.received[slow] == much);
  }
}

TEST_CASE("A stream is gone when both sides have finished, or one breaks it off", "[rpc][yamux]") {
  Pair pair;
  const std::uint32_t one = pair.dialler.open();
  const std::uint32_t other = pair.dialler.open();
  pair.dialler.send(one, "a");
  pair.dialler.finish(one);
  pair.settle();
  REQUIRE(pair.listener.streams() == 2);
  pair.listener.finish(one);
  pair.settle();
  CHECK(pair.dialler.streams() == 1);
  CHECK(pair.listener.streams() == 1);
  pair.listener.release(other);
  pair.settle();
  CHECK(pair.answers.back().kind == Kind::kReset);
  CHECK(pair.dialler.streams() == 0);
  CHECK(pair.listener.streams() == 0);
}

TEST_CASE("What was sent before a stream is let go still arrives", "[rpc][yamux]") {
  Pair pair;
  const std::uint32_t id = pair.dialler.open();
  const std::string much(Yamux::kWindow + 1, 'x');
  pair.dialler.send(id, much);
  pair.dialler.finish(id);
  pair.dialler.release(id);
  pair.settle();
  CHECK(pair.received[id] == much);
  CHECK(pair.seen.back().kind == Kind::kEnded);
  CHECK(pair.dialler.streams() == 0);
}

TEST_CASE("Streams beyond the limit are refused, and the others go on", "[rpc][yamux]") {
  Pair pair;
  std::vector<std::uint32_t> ids;
  for (int i = 0; i < 9; ++i) ids.push_back(pair.dialler.open());
  for (const std::uint32_t id : ids) pair.dialler.send(id, "x");
  pair.settle();
  CHECK(pair.listener.streams() == 8);
  CHECK(pair.dialler.streams() == 8);
  CHECK(pair.received.size() == 8);
  CHECK(pair.answers.back().kind == Kind::kReset);
}

TEST_CASE("Who sends on and on, and takes no answer, is ended before it costs much memory", "[rpc][yamux]") {
  for (const char type : {'\1', '\2'}) {  // opens streams, pings
    Yamux server(Yamux::Side::kListener, 1);
    std::vector<YamuxEvent> events;
    Status status;
    std::uint32_t sent = 0;
    for (; status.ok() && sent < 200'000; ++sent) {
      std::string frame{'\0', type, '\0', '\1'};
      const std::uint32_t stream = type == '\1' ? 2 * sent + 1 : 0;
      for (int shift = 24; shift >= 0; shift -= 8) frame += static_cast<char>(stream >> shift & 0xFFU);
      frame.append(4, '\0');
      status = server.receive(frame, events);
      events.clear();
    }
    CHECK(status.code() == Code::kInvalidArgument);
    CHECK(sent < 100'000);
  }
}

TEST_CASE("Who breaks the rules is no partner", "[rpc][yamux]") {
  const auto frame = [](char version, char type, char flags, char stream, const std::string& length) {
    return std::string{version, type, 0, flags, 0, 0, 0, stream} + length;
  };
  const std::string none(4, '\0');
  const std::string open = frame(0, 1, 1, 1, none);
  std::vector<YamuxEvent> events;
  const auto accepts = [&](const std::string& bytes) {
    Yamux server(Yamux::Side::kListener, 4);
    return server.receive(bytes, events).ok();
  };
  CHECK(accepts(open));
  CHECK_FALSE(accepts(frame(1, 1, 1, 1, none)));                                // another version
  CHECK_FALSE(accepts(frame(0, 4, 0, 1, none)));                                // another type
  CHECK_FALSE(accepts(open + open));                                            // opened twice
  CHECK_FALSE(accepts(frame(0, 1, 1, 2, none)));                                // with one of our numbers
  CHECK_FALSE(accepts(open + frame(0, 0, 0, 1, std::string("\0\4\0\1", 4))));   // more than there is room
  CHECK_FALSE(accepts(open + frame(0, 1, 0, 1, "\xff\xff\xff\xff")));           // room without end
  CHECK(accepts(frame(0, 0, 0, 7, std::string("\0\0\0\2", 4)) + "xx" + open));  // of a stream that is gone
}

}  // namespace
}  // namespace discovery::rpc
