#include <algorithm>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/grpc.h"
#include "lib/cluster/rpc/grpc_connection.h"
#include "lib/cluster/rpc/health_differences.h"
#include "lib/cluster/rpc/health_events.h"
#include "lib/cluster/rpc/reply_encoder.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/model/catalog/protobuf_records.h"
#include "lib/model/list_edit.h"
#include "lib/net/http2/client.h"
#include "tests/unit/cluster/rpc/calls.h"
#include "tests/unit/cluster/rpc/captures.h"

namespace discovery::rpc {
namespace {

/// What a subscriber reads of an event: {1 Index, 2 EndOfSnapshot, 10 {1 Op, 2 {2 Service {2 ID}, 3
/// Checks}}}.
struct Instance {
  std::string id;
};
template <class Archive, codec::Described<Instance> R>
void describe_wire(Archive& archive, R& instance) {
  archive.field(2, instance.id);
}
struct Row {
  Instance service;
};
template <class Archive, codec::Described<Row> R>
void describe_wire(Archive& archive, R& row) {
  archive.field(2, row.service);
}
struct Health {
  std::uint64_t gone = 0;
  Row row;
};
template <class Archive, codec::Described<Health> R>
void describe_wire(Archive& archive, R& health) {
  archive.field(1, health.gone);
  archive.field(2, health.row);
}
struct Event {
  std::uint64_t index = 0;
  std::uint64_t end_of_snapshot = 0;
  Health health;
};
template <class Archive, codec::Described<Event> R>
void describe_wire(Archive& archive, R& event) {
  archive.field(1, event.index);
  archive.field(2, event.end_of_snapshot);
  archive.field(10, event.health);
}

/// The data that a server has sent on stream 1, the subscription. The capture also holds a second call.
std::string data_of(std::string_view bytes) {
  std::string data;
  while (bytes.size() >= 9) {
    const auto number = [&](std::size_t at) {
      return static_cast<std::size_t>(static_cast<unsigned char>(bytes[at]));
    };
    const std::size_t size = number(0) << 16U | number(1) << 8U | number(2);
    if (bytes[3] == 0 && number(8) == 1) data += bytes.substr(9, size);
    bytes.remove_prefix(std::min(bytes.size(), 9 + size));
  }
  return data;
}

std::vector<Event> events_in(std::string_view data) {
  std::vector<Event> events;
  while (data.size() >= 5) {
    std::size_t size = 0;
    for (const char byte : data.substr(1, 4)) size = size << 8U | static_cast<unsigned char>(byte);
    if (data.size() < 5 + size) break;
    codec::ProtobufReader reader(data.substr(5, size));
    describe_wire(reader, events.emplace_back());
    CHECK(reader.ok());
    data.remove_prefix(5 + size);
  }
  return events;
}

/// A connection that says what it is told, and keeps what comes.
struct Raw {
  std::unique_ptr<env::Stream> stream{};
  std::string received{};
  std::string piece = std::string(65536, '\0');

  Raw(Calls& calls, std::string_view says) {
    calls.other.connect({"10.0.0.1", 8300}, 1s, [this, says](auto opened) {
      REQUIRE(opened.ok());
      stream = *std::move(opened);
      const std::string_view pieces[] = {says};
      stream->write(pieces, [](const Status&) {});
      read();
    });
    calls.world.simulation.run_for(1s);
  }
  void read() {
    stream->read_some(piece, [this](const Result<std::size_t>& size) {
      if (!size.ok() || *size == 0) return;
      received.append(piece, 0, *size);
      read();
    });
  }
};

TEST_CASE("A subscription of a real agent sees instances come, change and go", "[rpc][subscriptions]") {
  Calls calls;
  const Raw agent(calls, capture("grpc/subscribe/client", "frame"));
  const auto seen = [&] { return events_in(data_of(agent.received)); };
  REQUIRE(seen().size() >= 2);
  CHECK(seen()[0].health.row.service.id == "consul");
  CHECK(seen()[1].end_of_snapshot == 1);
  CHECK(seen()[1].index > 0);
  const std::size_t before = seen().size();

  model::RegisterCommand more;
  more.node = "n2";
  more.address = "10.0.0.9";
  more.service.emplace();
  more.service->name = "consul";
  more.service->id = "other";
  REQUIRE(calls.world.apply(more).ok());
  calls.world.simulation.run_for(1s);
  REQUIRE(seen().size() == before + 1);
  CHECK(seen().back().health.row.service.id == "other");
  CHECK(seen().back().health.gone == 0);
  CHECK(seen().back().index > seen()[1].index);
  REQUIRE(calls.world.add("n3", "elsewhere").ok());
  calls.world.simulation.run_for(1s);
  CHECK(seen().size() == before + 1);
  REQUIRE(calls.world.apply(model::DeregisterCommand{{}, "n2", {}, {}, {}}).ok());
  calls.world.simulation.run_for(1s);
  REQUIRE(seen().size() == before + 2);
  CHECK(seen().back().health.gone == 1);
  CHECK(calls.subscriptions.subscribers() == 1);
}

TEST_CASE("A large service is sent in pieces, and too many changes need a new snapshot",
          "[rpc][subscriptions]") {
  Calls calls;
  const model::Answer none = *calls.world.ask(server::health("web"));
  for (int i = 0; i < 50; ++i)
    REQUIRE(calls.world.add("n" + std::to_string(i), "web", {std::string(100'000, 't')}).ok());
  const model::Answer all = *calls.world.ask(server::health("web"));
  HealthEvents snapshot(std::nullopt, all, /*resumes=*/false);
  CHECK(snapshot.is_large());
  std::string sent;
  while (!snapshot.done()) {
    const std::string piece = *snapshot.next();
    CHECK(piece.size() < 2 * kReplyPieceBytes);
    sent += piece;
  }
  REQUIRE(events_in(sent).size() == 51);
  CHECK(events_in(sent).back().end_of_snapshot == 1);
  CHECK(HealthEvents(none, all, false).next().status().code() == Code::kResourceExhausted);
  CHECK(HealthEvents(all, all, false).next()->empty());
}

TEST_CASE("Reduced answers give the same events as whole ones", "[rpc][subscriptions]") {
  std::mt19937 random(GENERATE(1U, 2U, 3U));
  Calls calls;
  const auto change = [&] {
    const auto number = random() % 200;
    const std::string node = (number % 2 == 0 ? "n" : "N") + std::to_string(number);
    if (random() % 4 == 0) {
      REQUIRE(calls.world.apply(model::DeregisterCommand{{}, node, {}, {}, {}}).ok());
    } else {
      REQUIRE(calls.world.add(node, "web", {std::to_string(random())}).ok());
    }
  };
  HealthDifferences differences;
  model::Answer before = *calls.world.ask(server::health("web"));
  for (const std::size_t changes : {0U, 3U, 400U, 1U, 1U, 2U, 0U, 10U, 32U, 100U, 5U}) {
    for (std::size_t count = 0; count < changes; ++count) change();
    const model::Answer after = *calls.world.ask(server::health("web"));
    model::Answer old_rows = before, new_rows = after;
    differences.reduce(old_rows, new_rows);
    CHECK(*HealthEvents(old_rows, new_rows, false).next() == *HealthEvents(before, after, false).next());
    if (changes <= model::kMaxEditedRows) CHECK(model::value_rows(new_rows.value()) <= changes);

    model::Answer again = after;
    differences.reduce(before, again);
    CHECK(again.shared == new_rows.shared);
    before = after;

    auto shuffled = std::get<model::CheckServiceNodes>(after.value()).to_vector();
    std::shuffle(shuffled.begin(), shuffled.begin() + std::min<std::ptrdiff_t>(std::ssize(shuffled), 20),
                 random);
    old_rows = after;
    new_rows.shared =
        std::make_shared<const model::SharedAnswer>(model::CheckServiceNodes(std::move(shuffled)));
    differences.reduce(old_rows, new_rows);
    CHECK(HealthEvents(old_rows, new_rows, false).next()->empty());
  }
}

TEST_CASE("Subscribers of one service get the same events", "[rpc][subscriptions]") {
  Calls calls;
  const Raw first(calls, capture("grpc/subscribe/client", "frame"));
  const Raw second(calls, capture("grpc/subscribe/client", "frame"));
  const std::size_t before = events_in(data_of(second.received)).size();
  for (const char* node : {"n1", "n2", "n3"}) {
    REQUIRE(calls.world.add(node, "consul").ok());
    calls.world.simulation.run_for(1s);
  }
  CHECK(events_in(data_of(second.received)).size() == before + 3);
  CHECK(data_of(first.received) == data_of(second.received));
}

TEST_CASE("A subscriber sees a change that follows a large instance", "[rpc][subscriptions]") {
  Calls calls;
  REQUIRE(calls.world.add("n1", "consul", model::Tags(20'000, "t")).ok());
  REQUIRE(is_large_reply(*calls.world.ask(server::health("consul"))->shared));
  const Raw agent(calls, capture("grpc/subscribe/client", "frame"));
  const std::size_t before = events_in(data_of(agent.received)).size();
  REQUIRE(before >= 3);
  REQUIRE(calls.world.add("n2", "consul").ok());
  calls.world.simulation.run_for(1s);
  CHECK(events_in(data_of(agent.received)).size() == before + 1);
}

TEST_CASE("What a real server sends its subscribers is read by the same lists", "[rpc][subscriptions]") {
  const auto events = events_in(data_of(capture("grpc/subscribe/server", "frame")));
  REQUIRE(events.size() >= 4);
  CHECK(events[0].health.row.service.id == "consul");
}

TEST_CASE("An idle subscription stays open, also through a pause of its agent", "[rpc][subscriptions]") {
  Calls calls;
  std::string subject, request;
  codec::ProtobufWriter(subject).bytes(1, "web");
  codec::ProtobufWriter(request).field(1, true);
  codec::ProtobufWriter(request).bytes(10, subject);
  const ServerConnection::Dial dial = [&](const std::string&, ServerConnection::Opened done) {
    calls.other.connect({"10.0.0.1", 8300}, 1s, std::move(done));
  };
  GrpcConnection agent(calls.other, dial, "server", {});
  auto ticket =
      agent.call("/subscribe.StateChangeSubscription/Subscribe", {}, request, 1h, [](const Ending&) {});
  calls.world.simulation.run_for(10min);
  CHECK(calls.subscriptions.subscribers() == 1);
  calls.world.simulation.pause(calls.other, 5min);
  calls.world.simulation.run_for(6min);
  CHECK(calls.subscriptions.subscribers() == 1);
  ticket.reset();
  calls.world.simulation.run_for(1s);
  CHECK(calls.subscriptions.subscribers() == 0);
}

TEST_CASE("A leadership transfer crosses the server port", "[rpc]") {
  Calls calls;
  std::uint16_t port = 8300;
  const ServerConnection::Dial dial = [&](const std::string&, ServerConnection::Opened done) {
    calls.other.connect({"10.0.0.1", port}, 1s, std::move(done));
  };
  CHECK(calls.wait(ask_to_transfer(calls.other, dial, "server", "two", {})).ok());
  CHECK(calls.facts.successor == "two");
  port = 1;
  CHECK(calls.wait(ask_to_transfer(calls.other, dial, "server", "three", {})).status().code() ==
        Code::kUnavailable);
}

TEST_CASE("What is not known over gRPC is refused with its code", "[rpc][subscriptions]") {
  Calls calls;
  std::unique_ptr<http2::ClientConnection> agent;
  const auto ask = [&](std::string path, std::string body) {
    std::optional<Result<http2::Response>> response;
    http2::Request request{.method = "POST", .authority = "server", .path = std::move(path)};
    request.fields = {{"content-type", "application/grpc"}};
    request.body = std::move(body);
    agent->ask(std::move(request), [&](auto answer) { response = std::move(answer); });
    calls.world.simulation.run_for(1s);
    REQUIRE(response.has_value());
    REQUIRE(response->ok());
    return *(*response)->field("grpc-status");
  };
  calls.other.connect({"10.0.0.1", 8300}, 1s, [&](auto stream) {
    REQUIRE(stream.ok());
    static std::unique_ptr<env::Stream> kept;
    kept = *std::move(stream);
    const std::string_view pieces[] = {"\x08"};
    kept->write(pieces, [&](const Status&) {
      auto opened = http2::ClientConnection::open(calls.other, std::move(kept), {});
      REQUIRE(opened.ok());
      agent = *std::move(opened);
    });
  });
  calls.world.simulation.run_for(1s);
  REQUIRE(agent);
  const std::string subscribe = "/subscribe.StateChangeSubscription/Subscribe";
  CHECK(ask("/nope.Nope/Nope", std::string(5, '\0')) == "12");
  CHECK(ask(subscribe, "x") == "3");
  CHECK(ask(subscribe, std::string("\0\0\0\0\2\x08\x63", 7)) == "3");
}

}  // namespace
}  // namespace discovery::rpc
