#include "lib/audit/log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <fstream>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "lib/audit/entry.h"
#include "lib/audit/sink.h"
#include "lib/foundation/base/strings.h"
#include "tests/support/temporary_directory.h"

namespace discovery::audit {
namespace {

using namespace std::chrono_literals;
using Lines = std::vector<std::string>;

struct QuietHost : Clock, LogSink {
  Duration monotonic() override { return {}; }
  std::chrono::system_clock::time_point wall() override { return {}; }
  void write(Level /*level*/, std::string_view /*unit*/, std::string_view /*message*/) noexcept override {}
};

std::string text_of(const hcl::Value& line, std::string_view field) {
  const hcl::Value* value = line.find(field);
  return value != nullptr ? *value->as_string() : "";
}

/// These fields of each line, separated by spaces.
Lines read_fields(const std::string& path, const std::vector<std::string>& fields) {
  Lines lines;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    const Result<hcl::Value> parsed = hcl::parse_json(line);
    REQUIRE(parsed.ok());
    std::string& shown = lines.emplace_back();
    for (const std::string& field : fields)
      shown += (&field == fields.data() ? "" : " ") + text_of(*parsed, field);
  }
  return lines;
}

template <class Condition>
bool becomes_true(Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + 20s;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::yield();
  }
  return true;
}

Result<LogFile::Options> sink_of(const std::string& text) {
  return read_sink(*hcl::parse_hcl(text)->find("sink"));
}

TEST_CASE("no text can add a line or a control character", "[audit]") {
  const std::array<std::string, 12> pieces{"\n",       "\r",       "\"",           "\\",
                                           "\xc2\x85", "\xc2\x9b", "\xe2\x80\xa8", "\x1b",
                                           "\xc2",     "\xff",     "}{",           std::string(1, '\0')};
  std::mt19937 random(Catch::rngSeed());
  for (int round = 0; round < 2000; ++round) {
    std::string text(round % 10 == 0 ? kMaxNameBytes - 3 : 0, 'x');
    for (int count = 0; count < 6; ++count) text += pieces.at(random() % pieces.size());
    std::string line;
    append_line(line,
                {.source = text,
                 .request = text,
                 .datacenter = text,
                 .activity = {.operation = "txn", .target = text, .changes = {{"kv.set", text}}},
                 .result = "denied",
                 .description = text},
                text, text);
    REQUIRE(std::count_if(line.begin(), line.end(), [](unsigned char byte) { return byte < ' '; }) == 1);
    for (const char* raw : {"\xc2\x85", "\xc2\x9b", "\xe2\x80\xa8"})
      REQUIRE(line.find(raw) == std::string::npos);
    REQUIRE(text_of(*hcl::parse_json(line), "result") == "denied");
  }
}

TEST_CASE("every line is bounded, and a write loses none of its changes", "[audit]") {
  for (const char filler : {'x', '<', '\xff', '\x01'}) {
    const std::string text(100'000, filler);
    Event event{
        .request = text, .datacenter = text, .activity = {"txn", text}, .description = text, .holder = text};
    event.activity.changes.assign(128, {"kv.set", text});
    std::string lines;
    append_line(lines, event, "n1", acl::kAnonymous, text.substr(0, 256));
    lines.pop_back();
    std::size_t changes = 0;
    for (const std::string_view line : base::split(lines, '\n')) {
      CHECK(line.size() < kMaxLineBytes);
      changes += hcl::parse_json(line)->find("changes")->as_list()->size();
    }
    CHECK(changes == 128);

    event.description = event.holder = lines = "";
    shorten(event);
    append_line(lines, event, "n1", acl::kAnonymous, text.substr(0, 256));
    CHECK(lines.size() <= kMaxShortLineBytes);
    CHECK(event.omitted == 124);
  }
}

TEST_CASE("a sink is read in HCL and JSON, and an invalid setting is refused by name", "[audit]") {
  const auto file = sink_of(R"(sink "My sink" { type = "file" format = "json" path = "a/b.json" mode = "0640"
      delivery_guarantee = "best-effort" rotate_duration = "2h" rotate_max_files = 15 rotate_bytes = 1024 })");
  REQUIRE(file.ok());
  CHECK(std::tuple(file->path, file->mode, file->max_age, file->max_files, file->max_bytes) ==
        std::tuple("a/b.json", 0640U, Duration(2h), 15, 1024));
  CHECK(sink_of(R"({"sink": [{"one": [{"path": "a"}]}]})")->mode == 0600);
  for (const std::string setting :
       {R"(type = "syslog")", R"(format = "text")", R"(delivery_guarantee = "enforced")", R"(path = "")",
        R"(path = "a/")", R"(mode = 600)", R"(mode = "0400")", R"(mode = "09")", R"(rotate_duration = "0s")",
        R"(rotate_bytes = -1)", R"(rotate_max_files = "x")", R"(colour = "red")"}) {
    CHECK_THAT(sink_of("sink \"s\" { path = \"a\" " + setting + " }").status().message(),
               Catch::StartsWith("audit.sink.s." + setting.substr(0, setting.find(' ')) + ":"));
  }
  for (const char* text :
       {R"(sink "a" {path = "a"} sink "b" {path = "b"})", "sink = 1", R"(sink {path = "a"})"})
    CHECK_THAT(sink_of(text).status().message(), Catch::Contains("exactly one"));
}

TEST_CASE("events wait for their token's lookup, and none is lost at the end", "[audit]") {
  const test::TemporaryDirectory directory;
  const std::string path = directory.write("audit.json", R"({"target":"torn"})");
  QuietHost host;
  std::vector<Async<Log::Identified>::Callback> lookups;
  const auto identify = [&](const std::string& /*token*/, auto done) { lookups.push_back(std::move(done)); };
  const std::shared_ptr<Log> log = *Log::open({path}, {host, host, "n1", identify});
  const auto start = [&](const char* token, const char* key) {
    return begin({log.get(), "http"}, {token}, {"kv.set", key});
  };
  start("alice", "a")->finish(Status());
  start("alice", "b")->finish(Status(Code::kUnknownOutcome, "a secret"));
  start("slow", "c")->finish(Status(Code::kConflict, ""));
  REQUIRE(lookups.size() == 2);
  std::stop_source revocation;
  lookups[0](Log::Identified{std::make_shared<const acl::Identity>(
      acl::Identity{.accessor = "A", .rights = nullptr, .revoked = revocation.get_token()})});
  start("alice", "dropped");
  CHECK(lookups.size() == 2);
  revocation.request_stop();
  start("alice", "e")->finish(Status(Code::kUnauthenticated, "ACL not found"));
  lookups.at(2)(Status(Code::kUnauthenticated, "ACL not found"));
  log->close();
  CHECK(read_fields(path, {"accessor", "target", "result"}) ==
        Lines{" torn ", "  ok", "A a ok", "A b unknown", "A dropped unknown", "unknown e denied",
              "unknown c conflict", "  ok"});
}

TEST_CASE("a sink that takes nothing blocks no caller, and each lost line is counted", "[audit]") {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path() + "/pipe";
  REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
  const int reader = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  QuietHost host;
  Writer writer(*LogFile::open({.path = path, .waits = false}), 0, host,
                [](Writer::Note, std::uint64_t lost) { return "gap " + std::to_string(lost) + "\n"; });
  const std::string line = std::string(99'999, 'x') + "\n";
  const std::size_t lines = 2 * Writer::kMaxBacklogBytes / line.size();
  for (std::size_t count = 0; count < lines; ++count) writer.add(line);
  REQUIRE(becomes_true([&] { return !writer.counters().failure.ok(); }));
  const Writer::Counters counters = writer.counters();
  CHECK(counters.accepted + counters.dropped == lines);
  CHECK(counters.accepted * line.size() < Writer::kMaxBacklogBytes + 2 * line.size());
  writer.stop();
  ::close(reader);
}

TEST_CASE("calls of the C++ API are recorded", "[audit]") {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path() + "/new/audit.json";
  {
    const auto agent =
        Agent::start({.token = "root-secret",
                      .acl = {.enabled = true, .initial_management_token = "root-secret"},
                      .config = R"(audit { enabled = true sink "s" { path = ")" + path + "\" } }"});
    REQUIRE(agent.status().message().empty());
    KVStore kv = (*agent)->kv();
    REQUIRE(kv.enable_history({}).get().ok());
    REQUIRE(kv.put("a", "a value").get().ok());
    CHECK_FALSE(kv.put("b", "a value", {.token = "anonymous"}).get().ok());
    CHECK_FALSE(kv.get("a", {.call = {.token = "anonymous"}}).get().ok());
    const auto history = kv.history({"a"}).get();
    CHECK(history->value->at(0).author.size() == acl::kAnonymous.size());
    auto web = (*agent)->registry().add({.name = "web"}).get();
    REQUIRE(web->set_maintenance(true).get().ok());
    REQUIRE(web->deregister().get().ok());
    REQUIRE((*agent)->save_snapshot().get().ok());
  }
  CHECK(read_fields(path, {"interface", "operation", "target", "result"}) ==
        Lines{"agent audit.start  ok", "cpp history.policy.set  ok", "cpp kv.set a ok", "cpp kv.set b denied",
              "cpp read a denied", "cpp agent.service.register web ok",
              "cpp agent.service.maintenance.enable web ok", "cpp agent.service.deregister web ok",
              "cpp snapshot.save  ok", "agent audit.stop  ok"});
  const Lines accessors = read_fields(path, {"accessor"});
  CHECK(std::count(accessors.begin(), accessors.end(), accessors.at(1)) == 6);
  CHECK(accessors.at(3) == acl::kAnonymous);
}

}  // namespace
}  // namespace discovery::audit
