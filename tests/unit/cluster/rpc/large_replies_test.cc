#include "lib/cluster/rpc/large_replies.h"

#include <memory>
#include <new>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/reply_encoder.h"
#include "lib/model/errors.h"
#include "tests/unit/cluster/rpc/calls.h"

namespace discovery::rpc {
namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20;

void store_values(Calls& calls, int count, std::size_t size) {
  for (int i = 0; i < count; ++i)
    REQUIRE(
        calls.world.put("big/" + std::to_string(i), std::string(size, static_cast<char>('a' + i % 26))).ok());
}

model::TxnOperations get_tree() {
  return {model::KvOperation{.verb = model::Verb::kGetTree, .key = "big/", .value = ""}};
}

std::string encoded_whole(const QueryMethod& method, const model::Answer& answer) {
  std::string reply;
  method.write_reply(reply, {answer.meta, std::make_shared<const model::SharedAnswer>(answer.value())}, {});
  return reply;
}

ReplyEncoder encoder_of(const QueryMethod& method, const model::Answer& answer) {
  const auto write = [&method](std::string& out, const model::Answer& shown) {
    method.write_reply(out, shown, {});
  };
  return ReplyEncoder({answer, write, method.list});
}

ReplyDecoder::Format format_of(const model::Query& query) {
  return {.read = [query](std::string_view bytes) -> Result<DecodedReply> {
            Result<model::Answer> answer = method_of(query)->read_reply(bytes, query);
            if (!answer.ok()) return answer.status();
            return DecodedReply(*std::move(answer));
          },
          .list = method_of(query)->list};
}

std::string response_with(const std::string& reply) {
  std::string response;
  append(response, ResponseHead{.method = "any", .number = 7});
  return response + reply;
}

TEST_CASE("Unread large replies give way only to a caller with a valid token", "[rpc][large]") {
  Calls calls;
  store_values(calls, 36, 500'000);
  // A server that forwards holds each whole reply, and has room for one.
  Service forwarder(
      calls.other, *calls.client, calls.facts,
      {.max_outgoing_bytes = 60 * kMiB,
       .present_token = [](const env::Endpoint&, const std::string& token) { return token == "valid"; }});
  Port port(calls.other, {});
  port.serve(Protocol::kManyCalls, [&](auto stream) { forwarder.accept_multiplexed(std::move(stream)); });
  REQUIRE(port.listen({calls.other.address(), 8300}).ok());
  std::unique_ptr<Mux> mux;
  calls.world.machine.connect(port.local(), 1s, [&](auto stream) {
    mux = std::make_unique<Mux>(
        calls.world.machine, *std::move(stream), Mux::Options{.greeting = "\x04"}, [](auto) {},
        [](const Status&) {});
  });
  calls.world.simulation.run_for(100ms);
  std::vector<std::unique_ptr<env::Stream>> streams;
  const auto is_served = [&](const std::string& token) {
    const model::Query query = model::ListKeysWithValues{"big/"};
    model::Read read;
    read.call.token = token;
    std::string request, start(4096, ' ');
    append(request, RequestHead{.method = "KVS.List"});
    method_of(query)->write_arguments(request, query, read);
    const std::string_view pieces[] = {request};
    streams.emplace_back(mux->open())->write(pieces, [](const Status&) {});
    calls.world.simulation.run_for(5s);
    streams.back()->read_some(start, [](const Result<std::size_t>&) {});
    calls.world.simulation.run_for(100ms);
    return start.find("big/") != std::string::npos;
  };
  CHECK(is_served(""));
  CHECK_FALSE(is_served("invented"));
  CHECK(is_served("valid"));
  CHECK_FALSE(is_served(""));
  CHECK_FALSE(is_served("valid"));
}

TEST_CASE("A reply in pieces equals the whole one, wherever it is cut", "[rpc][large]") {
  Calls calls;
  const int scale = GENERATE(0, 1, 30, 400);
  store_values(calls, scale, 15'000);
  for (int i = 0; i < scale; ++i)
    REQUIRE(calls.world.add("n" + std::to_string(i), "web", {std::string(15'000, 't')}).ok());
  std::mt19937 random(1);
  for (const model::Query& query :
       std::vector<model::Query>{model::ListKeysWithValues{"big/"}, model::ListKeys{"big/", ""},
                                 model::ReadTxn{get_tree()}, server::health("web"), model::ListNodeDetails{},
                                 model::ListNodes{}, model::ListServices{}, model::GetNodeServices{"n0"}}) {
    const QueryMethod& method = *method_of(query);
    INFO(method.name << " at scale " << scale);
    const model::Answer answer = *calls.world.ask(query);
    const std::string whole = encoded_whole(method, answer);
    std::string joined;
    for (ReplyEncoder encoder = encoder_of(method, answer); !encoder.done();) {
      const std::string piece = *encoder.next();
      CHECK(piece.size() < 2 * kReplyPieceBytes);
      joined += piece;
    }
    REQUIRE((joined == whole));

    const std::string response = response_with(whole);
    ReplyDecoder decoder(format_of(query));
    for (std::string_view rest = response; !rest.empty();) {
      const std::string_view part = rest.substr(0, 1 + random() % (random() % 4 == 0 ? 100'000 : 3));
      rest.remove_prefix(part.size());
      REQUIRE(*decoder.add(part) == rest.empty());
    }
    CHECK(decoder.head().number == 7);
    CHECK_FALSE(decoder.has_trailing_bytes());
    CHECK((encoded_whole(method, std::get<model::Answer>(decoder.reply())) ==
           encoded_whole(method, *method.read_reply(whole, query))));
  }
}

TEST_CASE("Lists beyond the limit of one message are served, also several at once", "[rpc][large]") {
  Calls calls;
  store_values(calls, 140, 500'000);
  std::vector<std::size_t> rows;
  const auto count = [&](const Result<model::Answer>& answer) {
    INFO(answer.status().message());
    REQUIRE(answer.ok());
    CHECK(answer->reply_bytes > kMaxWholeReplyBytes);
    rows.push_back(model::value_rows(answer->value()));
  };
  calls.client->query(model::ListKeysWithValues{"big/"}, {}).then(count);
  calls.client->query(model::ReadTxn{get_tree()}, {}).then(count);
  CHECK(calls.ask(model::GetKey{"big/1"}).ok());
  CHECK(rows.empty());
  REQUIRE(calls.world.simulation.run_until([&] { return rows.size() == 2; }, 1min));
  CHECK(rows == std::vector<std::size_t>{140, 140});
}

TEST_CASE("A large result of a write is served, or its refusal says that it was committed", "[rpc][large]") {
  Calls calls({.connection = {.max_reply_bytes = 2 * kMiB}});
  model::TxnCommand txn{get_tree()};
  txn.operations.emplace_back(model::KvOperation{.key = "other", .value = "v"});
  store_values(calls, 3, 500'000);
  const Result<model::Outcome> served = calls.apply(txn);
  REQUIRE(served.ok());
  CHECK(served->result);
  CHECK(served->index > 0);
  CHECK(model::value_rows(served->details->value()) == 4);
  store_values(calls, 6, 500'000);
  const Status refused = calls.apply(txn).status();
  CHECK(refused.code() == Code::kUnknownOutcome);
  CHECK_THAT(refused.message(), Catch::Contains("the write was committed"));
}

TEST_CASE("A reply over the limit is refused by name, unsent, and not requested elsewhere", "[rpc][large]") {
  Calls calls({.connection = {.max_reply_bytes = 2 * kMiB}});
  calls.client->set_servers({"10.0.0.1:8300", "10.0.0.1:8301"});
  store_values(calls, 6, 500'000);
  const Status refused = calls.ask(model::ListKeysWithValues{"big/"}).status();
  CHECK(refused.code() == Code::kResourceExhausted);
  CHECK_THAT(refused.message(), Catch::StartsWith(std::string(model::kRelayedFailure)));  // by the server
  CHECK_THAT(refused.message(), Catch::Contains("RPC response limit of 2 MiB"));
  CHECK(calls.client->server() == "10.0.0.1:8300");
  CHECK(calls.ask(model::GetKey{"big/1"}).ok());

  // Consul sends it all the same.
  const model::Query query = model::ListKeysWithValues{"big/"};
  ReplyDecoder::Format format = format_of(query);
  format.max_bytes = 2 * kMiB;
  const std::string response = response_with(encoded_whole(*method_of(query), *calls.world.ask(query)));
  CHECK(ReplyDecoder(format).add(response).status().message() == reply_too_large(2 * kMiB).message());
}

TEST_CASE("A forwarding server shares the keys that it has itself, and only equal ones", "[rpc][large]") {
  FindKey find;
  Calls calls({.find_key = [&](std::string_view key) { return find(key); }});
  store_values(calls, 4, 500'000);
  const auto own = std::get<model::KvEntries>(calls.world.ask(model::ListKeysWithValues{"big/"})->value());
  find = [&](std::string_view key) {
    if (key != "big/0") return calls.world.server->find_key(key);
    return model::KvEntry::make(
        key, "of an abandoned state",
        {.create_index = own[0]->create_index(), .modify_index = own[0]->modify_index()});
  };
  const Result<model::Answer> answer = calls.ask(model::ListKeysWithValues{"big/"});
  const auto& got = std::get<model::KvEntries>(answer->value());
  REQUIRE(got.size() == 4);
  CHECK((got[0]->value() == own[0]->value()));
  for (std::size_t at = 1; at < 4; ++at) CHECK(got[at].get() == own[at].get());
  CHECK(answer->reply_bytes < 510'000);
}

TEST_CASE("Only the oldest of several large replies advances", "[rpc][large]") {
  env::Simulation world(1);
  LargeReplies replies(world.add_env("one"));
  // A string of 60 MiB.
  const std::string start = response_with(std::string("\xdb\x03\xc0\0\0", 5)) + std::string(kMiB, 'x');
  const auto advances = [&](LargeReplies::Reception& reception, std::size_t size) {
    auto done = std::make_shared<bool>(false);
    reception.add(size, [done](const Result<bool>& complete) { *done = complete.ok(); });
    world.run_for(1s);
    return done;
  };
  auto oldest = std::make_unique<LargeReplies::Reception>(replies, ReplyDecoder::Format(), start);
  LargeReplies::Reception later(replies, {}, start);
  for (std::size_t bytes = 0; bytes <= LargeReplies::kMaxConcurrentBytes; bytes += kMiB)
    REQUIRE(*advances(*oldest, bytes == 0 ? 0 : kMiB));
  CHECK(*advances(later, 0));
  const auto delayed = advances(later, kMiB);
  CHECK_FALSE(*delayed);
  oldest.reset();
  world.run_for(1s);
  CHECK(*delayed);
}

TEST_CASE("A failed allocation fails only the reply", "[rpc][large]") {
  const auto no_memory = [](std::string&, const model::Answer&) { throw std::bad_alloc(); };
  const model::Answer answer{{}, std::make_shared<const model::SharedAnswer>(model::Names{"a"})};
  CHECK(ReplyEncoder({answer, no_memory}).next().status().code() == Code::kResourceExhausted);
  ReplyDecoder decoder({.read = [](std::string_view) -> Result<DecodedReply> { throw std::bad_alloc(); }});
  CHECK(decoder.add(response_with("\x80")).status().code() == Code::kResourceExhausted);
}

TEST_CASE("A request with too long a list is refused with the limit", "[rpc][service]") {
  Calls calls;
  const model::TxnCommand txn{
      model::TxnOperations(kMostElements + 1, model::KvOperation{.key = "k", .value = ""})};
  const Status refused = calls.apply(txn).status();
  CHECK(refused.code() == Code::kInvalidArgument);
  CHECK_THAT(refused.message(), Catch::Contains("16384 elements") && !Catch::Contains("damaged"));
}

}  // namespace
}  // namespace discovery::rpc
