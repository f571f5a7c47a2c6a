#include "lib/net/http1/upload.h"

#include <catch2/catch.hpp>

#include "tests/unit/net/http1/server_world.h"

namespace discovery::http1 {
namespace {

struct UploadWorld : ServerWorld {
  UploadWorld() : ServerWorld({.max_drain_bytes = 1000}) {
    while (content.size() < 5 * Upload::kPieceBytes) content += std::to_string(content.size());
    handler.limit = content.size();
    handler.answer = [this](Request& request, Responder given) {
      CHECK(request.body_continues);
      received = request.body;
      responder.emplace(std::move(given));
    };
  }

  void send(bool chunked, std::string_view end = "\r\n0\r\n\r\n") {
    std::string head = "PUT /streamed HTTP/1.1\r\nHost: h\r\n";
    head += chunked ? "Transfer-Encoding: chunked" : "Content-Length: " + std::to_string(content.size());
    head += "\r\n\r\n";
    if (chunked) append_chunk_head(head, content.size());
    client->send(head + content + std::string(chunked ? end : ""));
    run(std::chrono::seconds(2));
    REQUIRE(responder);
  }

  Code read_to_end() {
    while (true) {
      std::optional<Result<std::string>> piece;
      responder->read_body([&](Result<std::string> next) { piece = std::move(next); });
      REQUIRE(world.run_until([&] { return piece.has_value(); }, std::chrono::minutes(1)));
      if (!piece->ok() || (*piece)->empty()) return piece->status().code();
      CHECK((*piece)->size() < 2 * Upload::kPieceBytes);
      received += **piece;
    }
  }

  std::string content, received;
  std::unique_ptr<RawClient> client = connect();
  std::optional<Responder> responder;
};

TEST_CASE("A streamed body is read as fast as the handler asks, or discarded", "[http1][upload]") {
  UploadWorld test;
  test.send(GENERATE(false, true));
  test.run(std::chrono::minutes(2));
  CHECK(test.received.size() < 2 * Upload::kPieceBytes);
  if (GENERATE(true, false)) {
    CHECK(test.read_to_end() == Code::kOk);
    CHECK(bool(test.received == test.content));
  }
  std::move(*test.responder).send(text_response(200, "done"));
  test.run(std::chrono::seconds(2));
  CHECK(bodies(test.client->received) == std::vector<std::string>{"done"});
  CHECK_FALSE(test.client->failed);
}

TEST_CASE("An incomplete streamed body ends with an error", "[http1][upload]") {
  UploadWorld test;
  SECTION("over the limit") {
    test.send(true, "\r\n1\r\nx");
    CHECK(test.read_to_end() == Code::kResourceExhausted);
  }
  SECTION("malformed") {
    test.send(true, "\r\nx\r\n");
    CHECK(test.read_to_end() == Code::kInvalidArgument);
  }
  SECTION("the client stalls or disconnects") {
    test.send(true, "");
    if (GENERATE(false, true)) test.client->drop();
    CHECK(test.read_to_end() == Code::kUnavailable);
  }
}

TEST_CASE("A stopping server releases callbacks that own their request", "[http1][upload]") {
  UploadWorld test;
  test.send(false);
  std::weak_ptr<void> owner;
  if (GENERATE(false, true)) {
    const auto responder = std::make_shared<Responder>(*std::move(test.responder));
    responder->read_body([responder](const Result<std::string>&) {});
    owner = responder;
  } else {
    const auto stream = std::make_shared<ResponseStream>(std::move(*test.responder).start_stream({}));
    stream->write(test.content, [stream](const Status&) {});
    owner = stream;
  }
  test.server.reset();
  CHECK(owner.expired());
}

}  // namespace
}  // namespace discovery::http1
