// Options, configuration files and environment variables.

#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "tests/unit/sdk/api/secure_cluster.h"

namespace discovery::testing {
namespace {

using namespace std::chrono_literals;

class OptionFiles {
 public:
  OptionFiles() { std::filesystem::create_directories(root_); }
  ~OptionFiles() { std::filesystem::remove_all(root_); }
  std::string path(const char* name) const { return root_ / name; }
  std::string write(const char* name, const std::string& text) const {
    std::ofstream(path(name)) << text;
    return path(name);
  }

 private:
  std::filesystem::path root_ =
      std::filesystem::temp_directory_path() / ("options-" + std::to_string(::getpid()));
};

TEST_CASE("a wrong option is refused with its name, and nothing is written", "[options]") {
  const OptionFiles files;
  const std::pair<std::string, void (*)(AgentOptions&)> mistakes[] = {
      {"join", [](AgentOptions& o) { o = {.data_dir = o.data_dir, .join = {"127.0.0.1"}}; }},
      {"join", [](AgentOptions& o) { o = {.mode = Mode::kRemote, .join = {"127.0.0.1"}}; }},
      {"remote_urls", [](AgentOptions& o) { o = {.mode = Mode::kRemote, .remote_urls = {"ftp://a"}}; }},
      {"node", [](AgentOptions& o) { o.node = "a b"; }},
      {"datacenter", [](AgentOptions& o) { o.datacenter = "a b"; }},
      {"data_dir", [](AgentOptions& o) { o.data_dir = ""; }},
      {"advertise", [](AgentOptions& o) { o.advertise = "localhost"; }},
      {"node_meta",
       [](AgentOptions& o) {
         o.node_meta = {{"a b", "c"}};
       }},
      {"gossip_key", [](AgentOptions& o) { o.gossip_key = "c2hvcnQ="; }},
      {"gossip_port", [](AgentOptions& o) { o.gossip_port = 0; }},
      {"server_port", [](AgentOptions& o) { o.server_port = o.gossip_port; }},
      {"bootstrap_expect", [](AgentOptions& o) { o.bootstrap_expect = 0; }},
      {"bootstrap_expect", [](AgentOptions& o) { o.bootstrap_expect = -1; }},
      {"auto_encrypt", [](AgentOptions& o) { o.auto_encrypt = true; }},
      {"tls", [](AgentOptions& o) { o.tls.ca_file = "/nonexistent"; }},
      {"tls", [](AgentOptions& o) { o.tls.ca_pem = TestCa().issue("a").ca_pem; }},
      {"token_file", [](AgentOptions& o) { o.token_file = "/nonexistent"; }},
      {"acl", [](AgentOptions& o) { o.acl.initial_management_token = "secret"; }},
      {"config", [](AgentOptions& o) { o.config = "no_such_key = 1"; }},
      {"config_files", [](AgentOptions& o) { o.config_files = {"/nonexistent.hcl"}; }},
      {"mode", [](AgentOptions& o) { o.config = "server = false"; }},
      {"mode", [](AgentOptions& o) { o = {.config = R"(retry_join = ["127.0.0.1"])"}; }},
  };
  for (const auto& mistake : mistakes) {
    AgentOptions options{.mode = Mode::kServer, .data_dir = files.path("data"), .bootstrap_expect = 1};
    mistake.second(options);
    const Status status = Agent::start(options).status();
    CHECK_THAT(status.message(), Catch::StartsWith("AgentOptions::" + mistake.first + ": "));
    CHECK(status.code() == Code::kInvalidArgument);
    REQUIRE_FALSE(std::filesystem::exists(files.path("data")));
  }
}

TEST_CASE("options of another mode cause a warning", "[options]") {
  Simulation world;
  const auto agent = world.start({.remote_urls = {"http://other:8500"}});
  REQUIRE(agent.ok());
  CHECK(world.log("one").at(0) == "WARN api: AgentOptions::remote_urls has no effect in Mode::kEmbedded");
}

TEST_CASE("configuration and token files are read, overridden by options, and reloaded", "[options]") {
  const OptionFiles files;
  const std::string base = "node_name = \"from-file\"\ndatacenter = \"east\"\n";
  const auto started = Agent::start({.node = "from-option",
                                     .token_file = files.write("token", "wrong\n"),
                                     .acl = {.enabled = true, .initial_management_token = "root"},
                                     .config_files = {files.write("agent.hcl", base)}});
  INFO(started.status().to_string());
  REQUIRE(started.ok());
  Agent& agent = **started;
  CHECK(agent.http_address().empty());
  CHECK(*agent.node().get() == "from-option");
  CHECK(agent.kv().put("a", "1").get().status().code() == Code::kUnauthenticated);
  files.write("token", "\xEF\xBB\xBFroot\r\n");
  REQUIRE(agent.reload().get().ok());
  CHECK(agent.kv().put("a", "1", {.datacenter = "east"}).get().ok());

  const auto own = agent.registry().add({.name = "own"}).get();
  files.write("agent.hcl", base + R"(service { name = "filed" })");
  REQUIRE(agent.reload().get().ok());
  files.write("agent.hcl", base + "typo = 1");
  CHECK_THAT(agent.reload().get().status().message(), Catch::Contains("agent.hcl:3"));
  CHECK_THAT(agent.request({.path = "/v1/agent/services"}).get()->body,
             Catch::Contains("\"own\"") && Catch::Contains("\"filed\""));
}

TEST_CASE("a raw request for an endless stream ends with its timeout or its agent", "[options]") {
  auto agent = Agent::start();
  REQUIRE(agent.ok());
  auto pending = (*agent)->request({.path = "/v1/agent/monitor"}).future();
  auto blocked = (*agent)->request({.path = "/v1/kv/a?index=1000"}).future();
  CHECK((*agent)->request({.path = "/v1/agent/monitor"}, {.timeout = 20ms}).get().status().code() ==
        Code::kDeadlineExceeded);
  agent->reset();
  CHECK(pending.wait_for(0s) == std::future_status::ready);
  CHECK(blocked.wait_for(0s) == std::future_status::ready);
}

TEST_CASE("options come from the CONSUL_ variables", "[options]") {
  const auto from = [](const std::map<std::string, const char*>& variables) {
    return options_from_environment(
        [&](const char* name) { return variables.contains(name) ? variables.at(name) : nullptr; });
  };
  CHECK(from({})->mode == Mode::kRemote);
  CHECK(from({})->remote_urls == AgentOptions().remote_urls);
  CHECK(from({{"CONSUL_HTTP_ADDR", "10.0.0.1:8500"}})->remote_urls.at(0) == "http://10.0.0.1:8500");
  CHECK(from({{"CONSUL_HTTP_ADDR", "unix:///s"}, {"CONSUL_HTTP_SSL", "1"}})->remote_urls.at(0) ==
        "https+unix:///s");
  CHECK(from({{"CONSUL_HTTP_ADDR", "unix:///s"}})->remote_urls.at(0) == "unix:///s");
  const AgentOptions secure = *from({{"CONSUL_HTTP_ADDR", "a:8501"},
                                     {"CONSUL_HTTP_SSL", "true"},
                                     {"CONSUL_HTTP_SSL_VERIFY", "false"},
                                     {"CONSUL_HTTP_TOKEN_FILE", "/t"},
                                     {"CONSUL_CACERT", "/ca"}});
  CHECK(secure.remote_urls.at(0) == "https://a:8501");
  CHECK(secure.tls.skip_verify);
  CHECK(secure.token_file == "/t");
  CHECK(secure.tls.ca_file == "/ca");
  const auto nothing = [](const char*) { return nullptr; };
  const AgentOptions own{.remote_urls = {"a:8501"}};  // its scheme depends on `tls`
  CHECK(options_from_environment(nothing, own)->remote_urls == own.remote_urls);
  for (const char* name : {"CONSUL_HTTP_SSL", "CONSUL_NAMESPACE"})
    CHECK_THAT(from({{name, "maybe"}}).status().message(), Catch::StartsWith(name));
}

}  // namespace
}  // namespace discovery::testing
