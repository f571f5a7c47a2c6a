// Answers that an agent of ours would not give.

#include <algorithm>
#include <map>
#include <string>

#include <catch2/catch.hpp>

#include <discovery/testing/simulation.h>

#include "lib/agent/remote/agent_requests.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/sdk/api/remote_stack.h"
#include "tests/unit/agent/remote/odd_world.h"

namespace discovery::remote {
namespace {

using testing::connect;
using testing::health_of;
using testing::Seen;
using namespace std::chrono_literals;

constexpr const char* kEntry =
    R"([{"LockIndex":0,"Key":"k","Flags":0,"Value":"dg==","CreateIndex":5,"ModifyIndex":7}])";

TEST_CASE("a truncated snapshot in a complete response is an error") {
  discovery::testing::Simulation source;
  const auto agent = source.start(AgentOptions{}, "source");
  REQUIRE(agent.ok());
  const Result<std::string> archive = source.wait((*agent)->save_snapshot());
  REQUIRE(archive.status() == Status());

  OddWorld it;
  api::RemoteStack stack(it.client, {.mode = Mode::kRemote, .remote_urls = {it.server.address() + ":8500"}});
  REQUIRE(stack.start().ok());
  for (const std::size_t size : {archive->size(), archive->size() - 1, archive->size() / 2, std::size_t{0}}) {
    CAPTURE(size);
    it.answer = [body = archive->substr(0, size)](const std::string& head) {
      return Script{head.starts_with("GET /v1/snapshot") ? http(200, body) : http(404, "")};
    };
    std::optional<Status> status;
    stack.request({.method = "GET", .target = "/v1/snapshot"}, {},
                  [&](const Result<http1::ClientResponse>& response) { status = response.status(); });
    REQUIRE(it.world.run_until([&] { return status.has_value(); }, 1min));
    CHECK(status.value_or(Status()).code() == (size == archive->size() ? Code::kOk : Code::kUnavailable));
  }
}

TEST_CASE("queued requests that are given up open no connections") {
  OddWorld it;
  it.answer = [](const std::string&) { return Script{}; };
  std::stop_source stop;
  for (int i = 0; i < 200; ++i) {
    it.backend->apply(model::KvOperation{model::Verb::kSet, "k", "v", 0, 0}, {.stop = stop.get_token()})
        .then([](const auto&) {});
  }
  it.world.run_for(100ms);
  const std::size_t before = it.connections();
  SECTION("by a stop") { stop.request_stop(); }
  SECTION("by a shutdown") { it.backend.reset(); }
  it.world.run_for(100ms);
  CHECK(it.connections() == before);
}

TEST_CASE("an expiry is sent only in a form that an older agent rejects", "[expiry]") {
  OddWorld it;
  it.answer = [](const std::string&) {
    return Script{http(400, R"(Failed to parse body: json: unknown field "ExpireAfter")")};
  };
  const model::KvOperation write{
      .key = "k", .value = std::string(GENERATE(1U, 300'000U), 'v'), .expiry = {30s}};
  const Status refusal = it.wait_for(it.backend->apply(write, {})).status();
  CHECK(refusal.code() == Code::kInvalidArgument);
  CHECK_THAT(refusal.message(), Catch::Contains("does not support keys that expire"));
  CHECK_THAT(it.heads.front(), Catch::StartsWith("PUT /v1/txn"));
}

TEST_CASE("answers that make no sense are failures") {
  OddWorld it;
  Script script;
  SECTION("no JSON") { script.bytes = http(200, "hello"); }
  SECTION("JSON that ends too early") { script.bytes = http(200, R"([{"Key":"k")"); }
  SECTION("something behind the JSON") { script.bytes = http(200, "[] []"); }
  SECTION("another type") { script.bytes = http(200, R"({"Key":"k"})"); }
  SECTION("a field of another type") { script.bytes = http(200, R"([{"Key":"k","ModifyIndex":"7"}])"); }
  SECTION("a row without its key") { script.bytes = http(200, R"([{"ModifyIndex":7}])"); }
  SECTION("a row that is null") { script.bytes = http(200, "[null]"); }
  SECTION("no base64") { script.bytes = http(200, R"([{"Key":"k","Value":"***"}])"); }
  SECTION("compressed, which nobody asked for") {
    script.bytes = http(200, "xyz", "Content-Encoding: gzip\r\n");
  }
  SECTION("a redirection") { script.bytes = http(301, "", "Location: /ui/\r\n"); }
  SECTION("no HTTP") { script = {"SSH-2.0-OpenSSH\r\n", true}; }
  SECTION("cut off within the body") { script = {"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n[{", true}; }
  it.answer = [&](const std::string&) { return script; };
  CHECK(it.get("k").status().code() == Code::kUnavailable);
  CHECK(it.heads.front().find("Accept-Encoding") == std::string::npos);
}

TEST_CASE("answers that are longer than the limit are refused") {
  OddWorld it;
  it.answer = [](const std::string&) { return Script{http(200, std::string((1U << 20) + 1, ' '))}; };
  const Status failure = it.get("k").status();
  CHECK(failure.code() == Code::kResourceExhausted);
  CHECK(failure.message().find("1048576") != std::string_view::npos);
  it.answer = [](const std::string&) { return Script{"HTTP/1.1 200 OK\r\nX: " + std::string(70000, 'x')}; };
  CHECK(it.get("k").status().code() == Code::kResourceExhausted);
}

TEST_CASE("unusual answers that are fine") {
  OddWorld it;
  Script script;
  SECTION("chunks") {
    const std::string body = kEntry;
    script.bytes = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n10\r\n" + body.substr(0, 16) +
                   "\r\n" +
                   [&] {
                     std::array<char, 16> size{};
                     std::snprintf(size.data(), size.size(), "%zx", body.size() - 16);
                     return std::string(size.data());
                   }() +
                   ";x=y\r\n" + body.substr(16) + "\r\n0\r\n\r\n";
  }
  SECTION("until the end of the connection") {
    script = {"HTTP/1.1 200 OK\r\n\r\n" + std::string(kEntry), true};
  }
  SECTION("unknown members, and null") {
    script.bytes =
        http(200, R"([{"Key":"k","Value":"dg==","Session":null,"Partition":"default","X":{"y":[1]}}])");
  }
  SECTION("whitespace around it") { script.bytes = http(200, "\n " + std::string(kEntry) + " \n"); }
  it.answer = [&](const std::string&) { return script; };
  const auto answer = it.get("k");
  REQUIRE(answer.ok());
  const auto& entries = std::get<model::KvEntries>(answer->value());
  REQUIRE(entries.size() == 1);
  CHECK(entries[0]->value() == "v");
}

TEST_CASE("what a status and its text mean") {
  struct Case {
    int status;
    const char* text;
    Code read;
    Code write;
  };
  const auto one = GENERATE(values<Case>({
      {400, "Invalid wait time", Code::kInvalidArgument, Code::kInvalidArgument},
      {401, "", Code::kUnauthenticated, Code::kUnauthenticated},
      {403, "Permission denied", Code::kPermissionDenied, Code::kPermissionDenied},
      {403, "ACL not found", Code::kUnauthenticated, Code::kUnauthenticated},
      {405, "", Code::kInvalidArgument, Code::kInvalidArgument},
      {413, "Request body too large", Code::kResourceExhausted, Code::kResourceExhausted},
      {429, "rate limit exceeded", Code::kResourceExhausted, Code::kResourceExhausted},
      {500, "No cluster leader", Code::kUnavailable, Code::kUnavailable},
      {500, "No path to datacenter", Code::kUnavailable, Code::kUnavailable},
      {500, "rpc error getting client: failed to get conn", Code::kUnavailable, Code::kUnavailable},
      {500, "leadership lost while committing log", Code::kUnavailable, Code::kUnknownOutcome},
      {500, "rpc error making call: EOF", Code::kUnavailable, Code::kUnknownOutcome},
      {500, "rpc error making call: session shutdown", Code::kUnavailable, Code::kUnknownOutcome},
      {500, "rpc error making call: i/o deadline reached", Code::kUnavailable, Code::kUnknownOutcome},
      {500, "the change was not committed in time; it may still commit", Code::kInternal,
       Code::kUnknownOutcome},
      {500, "the server has stopped; the change may have been made", Code::kInternal, Code::kUnknownOutcome},
      {500, "raft apply failed: invalid session \"x\"", Code::kInternal, Code::kInternal},
      {500, "", Code::kInternal, Code::kUnknownOutcome},
      {524, "", Code::kUnavailable, Code::kUnknownOutcome},
      {501, "not here", Code::kUnavailable, Code::kUnavailable},
      {502, "Bad Gateway", Code::kUnavailable, Code::kUnknownOutcome},
      {503, "", Code::kUnavailable, Code::kUnavailable},
      {503, "Too many large responses are being sent, please try again later", Code::kUnavailable,
       Code::kUnknownOutcome},
      {503, "Not enough memory for this request", Code::kUnavailable, Code::kUnknownOutcome},
      {504, "", Code::kUnavailable, Code::kUnknownOutcome},
  }));
  CAPTURE(one.status, one.text);
  OddWorld it;
  it.answer = [&](const std::string&) { return Script{http(one.status, one.text)}; };
  const Status read = it.wait_for(it.backend->query(model::ListNodes{}, {})).status();
  CHECK(read.code() == one.read);
  if (*one.text != '\0') CHECK(read.message() == one.text);
  CHECK(it.set(model::Verb::kDelete).status().code() == one.write);
  CHECK(it.set().status().code() == (one.write == Code::kInternal ? Code::kUnknownOutcome : one.write));
}

TEST_CASE("what came of a write is unknown if its answer makes no sense or does not come") {
  OddWorld it;
  Script script;
  SECTION("no JSON") { script.bytes = http(200, "maybe"); }
  SECTION("a custom error page") { script.bytes = http(503, "Sorry", "Content-Type: text/html\r\n"); }
  SECTION("no answer") { script.then_close = true; }
  SECTION("half an answer") { script = {"HTTP/1.1 200 OK\r\nContent-Le", true}; }
  SECTION("silence") {}
  it.answer = [&](const std::string&) { return script; };
  CHECK(it.set().status().code() == Code::kUnknownOutcome);
  CHECK(it.set(model::Verb::kCas).status().code() == Code::kUnknownOutcome);
}

TEST_CASE("every kind of write has an unknown outcome if a proxy may have lost its response") {
  const std::string body = GENERATE(
      "<title>503 Service Temporarily Unavailable</title>",
      "upstream connect error or disconnect/reset before headers. reset reason: connection termination");
  OddWorld it;
  it.answer = [&](const std::string&) { return Script{http(503, body)}; };
  CHECK(it.get("k").status().code() == Code::kUnavailable);
  CHECK(it.set().status().code() == Code::kUnknownOutcome);
  const model::PreparedQueryCommand removal{
      true, std::make_shared<const model::PreparedQuery>(model::PreparedQuery{.id = "q"})};
  CHECK(it.wait_for(it.backend->apply(removal, {})).status().code() == Code::kUnknownOutcome);
  CHECK(agent_failure({.status = 503, .body = body}, true).code() == Code::kUnknownOutcome);
}

TEST_CASE("on a kept connection that was closed, a write is not repeated") {
  OddWorld it;
  bool closes = false;
  it.answer = [&](const std::string&) {
    if (std::exchange(closes, false)) return Script{"", true};
    return Script{http(200, R"({"Results":[{"KV":{"Key":"k","Flags":0,"CreateIndex":7,"ModifyIndex":9}}],)"
                            R"("Errors":null})")};
  };
  const auto first = it.set();
  REQUIRE(first.ok());
  CHECK(first->index == 9);
  closes = true;
  CHECK(it.set().status().code() == Code::kUnknownOutcome);
  CHECK(it.set().ok());
  CHECK(it.count("PUT /v1/txn") == 3);
  closes = true;
  CHECK(it.set(model::Verb::kCas).status().code() == Code::kUnknownOutcome);
  CHECK(it.count("PUT /v1/txn") == 4);
}

TEST_CASE("a server that answers at once without anything new is not asked all the time") {
  OddWorld it;
  it.answer = [](const std::string&) { return Script{http(200, kEntry, at_index(7))}; };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(10min);
  CHECK(seen.answers.size() == 1);
  CHECK(it.count("/v1/kv/k") < 150);
  CHECK(it.count("/v1/kv/k") > 50);
}

TEST_CASE("an index that falls begins a new epoch, and is asked from the beginning") {
  OddWorld it;
  std::deque<Index> indexes = {7, 12, 4};
  it.answer = [&](const std::string&) {
    if (indexes.empty()) return Script{};
    const Index index = indexes.front();
    indexes.pop_front();
    return Script{http(200, kEntry, at_index(index))};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  REQUIRE(it.world.run_until([&] { return it.heads.size() == 4; }, 1s));
  REQUIRE(seen.answers.size() == 3);
  CHECK(seen.answers[1].meta.index == 12);
  CHECK(seen.answers[1].meta.epoch == 1);
  CHECK(seen.meta().index == 4);
  CHECK(seen.meta().epoch == 2);
  CHECK(it.heads[1].find("index=7&wait=") != std::string::npos);
  CHECK(it.heads[2].find("index=12&wait=") != std::string::npos);
  CHECK(it.heads[3].find("index") == std::string::npos);
}

TEST_CASE("an early reply without news is followed by a read without an index") {
  OddWorld it;
  it.answer = [&](const std::string& head) {
    if (it.heads.size() <= 2) return Script{http(200, kEntry, at_index(7))};
    return head.find("index=") == std::string::npos ? Script{http(200, kEntry, at_index(4))} : Script{};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(2s);
  CHECK(seen.meta().index == 4);
}

TEST_CASE("indexes that rise and fall all the time are not followed all the time") {
  OddWorld it;
  Index index = 1;
  it.answer = [&](const std::string&) {
    return Script{http(200, kEntry, at_index(index = index == 5 ? 9 : 5))};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(10min);
  CHECK(seen.is_ordered());
  CHECK(it.count("/v1/kv/k") < 400);
}

TEST_CASE("an index of 0 is never waited beyond") {
  OddWorld it;
  it.answer = [](const std::string& head) {
    return head.find("index=") == std::string::npos ? Script{http(200, kEntry, at_index(0))} : Script{};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  REQUIRE(it.world.run_until([&] { return it.heads.size() == 2; }, 1s));
  CHECK(seen.meta().index == 1);
  CHECK(it.heads[1].find("index=1&") != std::string::npos);
}

TEST_CASE("a server that answers with failures is told of once, asked less and less, and believed again") {
  OddWorld it;
  bool works = true;
  it.answer = [&](const std::string& head) {
    if (!works) return Script{http(500, "No cluster leader")};
    const bool waits = head.find("index=") != std::string::npos;
    return waits ? Script{} : Script{http(200, kEntry, at_index(7))};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  REQUIRE(it.world.run_until([&] { return seen.answers.size() == 1; }, 1s));
  works = false;
  it.world.run_for(6min);  // until the wait is over
  REQUIRE(seen.errors.size() == 1);
  CHECK(seen.errors[0].code() == Code::kUnavailable);
  REQUIRE(seen.answers.size() == 2);
  CHECK_FALSE(seen.meta().live);
  const std::size_t asked = it.count("/v1/kv/k");
  it.world.run_for(10min);
  CHECK(it.count("/v1/kv/k") - asked < 150);
  CHECK(seen.errors.size() == 1);
  works = true;
  REQUIRE(it.world.run_until([&] { return seen.answers.size() == 3; }, 11s));
  CHECK(seen.meta().live);
  CHECK(seen.meta().index == 7);
}

TEST_CASE("a watch that is not allowed says so, once") {
  OddWorld it;
  it.answer = [](const std::string&) { return Script{http(403, "Permission denied")}; };
  Seen seen;
  const auto watch = it.backend->watch(health_of("web"), {}, seen);
  it.world.run_for(10min);
  REQUIRE(seen.errors.size() == 1);
  CHECK(seen.errors[0].code() == Code::kPermissionDenied);
  CHECK(seen.answers.empty());
  CHECK(it.count("/v1/health") < 150);
}

TEST_CASE("a server that gives signs of life but breaks off one question is not asked it all the time") {
  OddWorld it;
  it.answer = [](const std::string&) {
    return Script{"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n[", true};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::ListNodes{}, {}, seen);
  it.world.run_for(10min);
  CHECK(seen.errors.size() == 1);
  CHECK(it.count("/v1/catalog/nodes") < 150);
  CHECK(it.count("/v1/catalog/nodes") > 50);
}

TEST_CASE("an agent that holds all requests for its servers is not taken for unreachable") {
  OddWorld it;
  it.answer = [&](const std::string&) {
    return it.heads.size() == 1 ? Script{http(200, kEntry, at_index(7))} : Script{};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(1min);
  CHECK(seen.errors.empty());
  CHECK(seen.meta().live);
}

TEST_CASE("a watch of a silent server is told of it soon") {
  OddWorld it;
  it.answer = [](const std::string& head) {
    return head.find("index=") != std::string::npos ? Script{} : Script{http(200, kEntry, at_index(7))};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(1min);
  CHECK(seen.errors.empty());
  CHECK(it.count("/v1/status/ready") >= 4);
  it.gives_signs_of_life = false;
  it.answer = [](const std::string&) { return Script{}; };
  REQUIRE(it.world.run_until([&] { return seen.answers.size() == 2; }, 20s));
  CHECK_FALSE(seen.meta().live);
  CHECK(seen.errors.size() == 1);
}

TEST_CASE("sessions are made, renewed, listed and destroyed, and locks taken with them") {
  OddWorld it;
  const std::string id = "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee";
  std::string said;
  it.answer = [&](const std::string&) { return Script{said}; };
  model::SessionCommand create;
  create.session.name = "mine";
  create.session.ttl = "15s";
  create.session.lock_delay = 0s;
  said = http(200, "{\"ID\":\"" + id + "\"}");
  auto outcome = it.wait_for(it.backend->apply(create, {}));
  REQUIRE(outcome.ok());
  CHECK(outcome->id == id);
  CHECK(it.heads.back().starts_with("PUT /v1/session/create?while-connected "));
  said = http(200, "{}");
  CHECK(it.wait_for(it.backend->apply(create, {})).status().code() == Code::kUnknownOutcome);
  said = http(500, "Invalid Session TTL '1', must be between [10s=24h0m0s]");
  CHECK(it.wait_for(it.backend->apply(create, {})).status().code() == Code::kInvalidArgument);

  const std::string shown =
      "[{\"ID\":\"" + id +
      R"(","Name":"mine","Node":"one","LockDelay":15000000000,"Behavior":"release","TTL":"15s",)"
      R"("NodeChecks":["serfHealth"],"ServiceChecks":null,"CreateIndex":9,"ModifyIndex":9}])";
  said = http(200, shown, at_index(9));
  const auto renewed = it.wait_for(it.backend->renew_session(id, {}));
  REQUIRE(renewed.ok());
  CHECK((*renewed)->name == "mine");
  CHECK((*renewed)->lock_delay == 15s);
  CHECK(it.heads.back().starts_with("PUT /v1/session/renew/" + id));
  const auto listed = it.wait_for(it.backend->query(model::GetSession{id}, {}));
  REQUIRE(listed.ok());
  CHECK(std::get<model::Sessions>(listed->value()).size() == 1);
  CHECK(listed->meta.index == 9);
  CHECK(it.wait_for(it.backend->query(model::ListSessions{}, {})).ok());
  CHECK(it.heads.back().starts_with("GET /v1/session/list "));
  CHECK(it.wait_for(it.backend->query(model::ListNodeSessions{"one"}, {})).ok());
  CHECK(it.heads.back().starts_with("GET /v1/session/node/one "));
  said = http(404, "Session id '" + id + "' not found");
  CHECK(it.wait_for(it.backend->renew_session(id, {})).status().code() == Code::kNotFound);

  said = http(200, "false");
  const auto lock =
      it.wait_for(it.backend->apply(model::KvOperation{model::Verb::kLock, "k", "v", 0, 0, id}, {}));
  REQUIRE(lock.ok());
  CHECK_FALSE(lock->result);
  CHECK(it.heads.back().starts_with("PUT /v1/kv/k?acquire=" + id));
  said = http(200, "true");
  CHECK(it.wait_for(it.backend->apply(model::KvOperation{model::Verb::kUnlock, "k", "", 0, 0, id}, {}))
            ->result);
  CHECK(it.heads.back().starts_with("PUT /v1/kv/k?release=" + id));
  model::SessionCommand destroy{model::SessionVerb::kDestroy, {}};
  destroy.session.id = id;
  CHECK(it.wait_for(it.backend->apply(destroy, {})).ok());
  CHECK(it.heads.back().starts_with("PUT /v1/session/destroy/" + id));
}

TEST_CASE("a token goes with each request as a field") {
  OddWorld it;
  Options made;
  made.urls = {"http://" + it.server.address() + ":8500/consul/"};
  made.token = "usual";
  it.backend = connect(it.client, made);
  CHECK(it.get("k").ok());
  CHECK(it.heads.back().starts_with("GET /consul/v1/kv/k HTTP/1.1\r\n"));
  CHECK(it.heads.back().find("\r\nX-Consul-Token: usual\r\n") != std::string::npos);
  model::Read read;
  read.call.token = "own";
  read.call.datacenter = "dc2";
  read.consistency = Consistency::kStale;
  CHECK(it.wait_for(it.backend->query(model::GetKey{"a b"}, read)).ok());
  CHECK(it.heads.back().starts_with("GET /consul/v1/kv/a%20b?dc=dc2&stale HTTP/1.1\r\n"));
  CHECK(it.heads.back().find("\r\nX-Consul-Token: own\r\n") != std::string::npos);
  CHECK(it.heads.back().find("usual") == std::string::npos);
}

TEST_CASE("URLs that cannot be those of an agent") {
  env::Simulation world(1);
  env::SimEnv& client = world.add_env("client");
  for (const char* url :
       {"", "ftp://x", "http://", "http://x:99999", "http://user:pw@x", "http://x/?a=b", "unix://x"}) {
    CAPTURE(url);
    Options made;
    made.urls = {url};
    CHECK(RemoteBackend::create(client, made).status().code() == Code::kInvalidArgument);
  }
  Options none;
  none.urls.clear();
  CHECK(RemoteBackend::create(client, none).status().code() == Code::kInvalidArgument);
}

TEST_CASE("watches fall back on blocking queries where the stream does not work") {
  const std::string opened = "HTTP/1.1 200 OK\r\n\r\n{\"stream\":\"s\"}\n";
  const auto [stream, change] = GENERATE_COPY(table<Script, Script>({
      {{http(404, "Invalid URL path")}, {}},         // Consul, or an older discoveryd
      {{http(200, "[]")}, {}},                       // a server that answers everything
      {{"HTTP/1.1 200 OK\r\n\r\n"}, {}},             // a proxy that buffers
      {{"", true}, {}},                              // one that closes the connection
      {{opened}, {http(404, "unknown stream ID")}},  // a balancer in front of several agents
      {{opened}, {http(403, "Access is restricted")}},
      {{opened}, {http(200, R"([{"ID":1,"Status":429}])")}},
      {{opened + "not JSON\n"}, {http(200, "[]")}},
  }));
  OddWorld it(/*use_stream=*/true);
  it.answer = [&, stream = stream, change = change](const std::string& head) {
    if (head.find("/v1/watch/") != std::string::npos) return change;
    if (head.find("/v1/watch") != std::string::npos) return stream;
    if (head.find("index=") != std::string::npos) return Script{};
    return Script{http(200, R"([{"Key":"k"}])", at_index(7))};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  REQUIRE(it.world.run_until([&] { return !seen.answers.empty(); }, 11s));
  CHECK(seen.rows() == 1);
  CHECK(seen.errors.empty());
  it.world.run_for(4min);
  CHECK(it.count("GET /v1/watch") <= 3);  // two attempts; one on a reused connection is repeated
  CHECK(it.count("index=7") == 1);
}

TEST_CASE("watches return to the stream after a proxy has reported an outage") {
  OddWorld it(/*use_stream=*/true);
  bool down = true;
  it.answer = [&](const std::string& head) {
    if (down) return Script{http(503, "no healthy upstream")};
    if (head.find("/v1/watch/") != std::string::npos) return Script{http(200, "[]")};
    if (head.find("/v1/watch") != std::string::npos)
      return Script{"HTTP/1.1 200 OK\r\n\r\n{\"stream\":\"s\"}\n"};
    return Script{http(200, R"([{"Key":"k"}])", at_index(7))};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(20s);
  CHECK_FALSE(seen.errors.empty());
  down = false;
  CHECK(it.world.run_until([&] { return it.count("POST /v1/watch/s") == 1; }, 30s));
}

TEST_CASE("an outdated line does not replace a newer result") {
  const std::string opened = "HTTP/1.1 200 OK\r\n\r\n{\"stream\":\"s\"}\n";
  OddWorld it(/*use_stream=*/true);
  it.answer = [&](const std::string& head) {
    return Script{head.find("/v1/watch/") != std::string::npos ? http(200, "[]") : opened};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(100ms);
  const auto send_line = [&](const std::string& members) {
    it.continue_response(opened, R"({"watch":1,"version":"v",)" + members + "}\n");
    it.world.run_for(100ms);
  };
  send_line(R"("index":7,"whole":true,"value":[{"Key":"k"}])");
  send_line(R"("index":5,"last_contact":9000,"whole":true,"value":[])");
  REQUIRE(seen.answers.size() == 2);
  CHECK((seen.meta().index == 7 && seen.rows() == 1 && !seen.meta().live));
  CHECK(seen.errors.size() == 1);
  send_line(R"("index":8,"edits":[],"value":[])");
  CHECK((seen.meta().index == 8 && seen.rows() == 0 && seen.meta().live));
}

TEST_CASE("the read for a further watch can be slow or denied") {
  const bool denied = GENERATE(false, true);
  OddWorld it;
  it.answer = [](const std::string& head) {
    return head.find("index=") == std::string::npos ? Script{http(200, kEntry, at_index(7))} : Script{};
  };
  Seen open, added;
  const auto first = it.backend->watch(model::GetKey{"k"}, {}, open);
  it.world.run_for(1s);
  it.answer = [&](const std::string&) { return denied ? Script{http(403, "ACL not found")} : Script{}; };
  const auto second = it.backend->watch(model::GetKey{"k"}, {}, added);
  it.world.run_for(3100ms);
  CHECK_FALSE(open.meta().live);
  CHECK((open.errors.size() == 1 && added.errors.size() == 1));
  CHECK(added.answers.empty() == denied);
}

TEST_CASE("a watch with an unknown token does not keep others off the stream") {
  OddWorld it(/*use_stream=*/true);
  it.answer = [](const std::string& head) {
    if (head.find("/v1/watch/") != std::string::npos) return Script{http(200, "[]")};
    if (head.find("revoked") != std::string::npos) return Script{http(403, "ACL not found")};
    return Script{"HTTP/1.1 200 OK\r\n\r\n{\"stream\":\"s\"}\n"};
  };
  Seen denied;
  Seen other;
  model::Read read;
  read.call.token = "revoked";
  const auto first = it.backend->watch(model::GetKey{"a"}, read, denied);
  const auto second = it.backend->watch(model::GetKey{"b"}, {}, other);
  it.world.run_for(5s);
  CHECK(denied.errors.at(0).code() == Code::kUnauthenticated);
  CHECK(it.count("POST /v1/watch/s") >= 1);
  CHECK(it.count("/v1/kv/b") == 0);
}

TEST_CASE("a retry of the stream does not delay watches behind a proxy that buffers") {
  OddWorld it(/*use_stream=*/true);
  Index index = 1;
  it.answer = [&](const std::string& head) {
    if (head.find("/v1/watch") != std::string::npos) return Script{"HTTP/1.1 200 OK\r\n\r\n"};
    return Script{http(200, R"([{"Key":"k"}])", at_index(index))};
  };
  Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(290s);
  for (Duration patience = 11s; index < 200; patience = 2s) {
    ++index;
    REQUIRE(it.world.run_until([&] { return seen.answers.back().meta.index == index; }, patience));
    it.world.run_for(200ms);
  }
  CHECK(it.count("GET /v1/watch") == 2);
}

}  // namespace
}  // namespace discovery::remote
