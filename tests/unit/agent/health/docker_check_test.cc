#include "lib/agent/probes/docker_check.h"

#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/agent/health/probe_world.h"
#include "tests/unit/foundation/env/world.h"

namespace discovery::health {
namespace {

using env::RealWorld;
using env::SimWorld;
using namespace std::chrono_literals;

std::string answer(const std::string& status, const std::string& body) {
  return "HTTP/1.1 " + status + "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

/// An engine with a container "web", on a Unix socket.
template <class World>
struct Engine : Probing<World> {
  Engine() : target(this->world.client(), {this->world.directory() + "/docker.sock", 0}) {
    this->probes.docker_host = "unix://" + target.listener->local().address;
    target.answer = [this](const std::string& request) {
      asked.push_back(request);
      const std::string line = request.substr(0, request.find(" HTTP"));
      const auto found = answers.find(line);
      return found == answers.end() ? answer("404 Not Found", "{}") : found->second;
    };
    answers["POST /containers/web/exec"] = answer("201 Created", R"({"Id":"e1"})");
    // As the engine does: until the end of the connection.
    answers["POST /exec/e1/start"] =
        "HTTP/1.1 200 OK\r\nContent-Type: application/vnd.docker.raw-stream\r\n\r\nwell";
    exit(0);
  }
  void exit(int code) {
    answers["GET /exec/e1/json"] =
        answer("200 OK", R"({"ID":"e1","Running":false,"ExitCode":)" + std::to_string(code) + "}");
  }

  Target target;
  std::map<std::string, std::string> answers;
  std::vector<std::string> asked;
};

model::CheckSpec check() {
  model::CheckSpec spec;
  spec.docker_container_id = "web";
  spec.args = {"check", "<it>"};
  return spec;
}

TEMPLATE_TEST_CASE("Docker checks run a program in a container", "[docker_check]", RealWorld, SimWorld) {
  Engine<TestType> engine;
  const auto result = engine.run(check());
  CHECK(result.health == Health::kPassing);
  CHECK(result.output == "well");
  REQUIRE(engine.asked.size() == 3);
  CHECK(engine.asked[0].find("\r\nHost: docker\r\n") != std::string::npos);
  CHECK(
      engine.asked[0].ends_with("\r\nContent-Type: application/json\r\n\r\n"
                                R"({"AttachStdin":false,"AttachStdout":true,"AttachStderr":true,"Tty":false,)"
                                R"("Cmd":["check","\u003cit\u003e"]})"));
  CHECK(engine.asked[1].ends_with(R"({"Detach":false,"Tty":true})"));
  engine.exit(1);
  CHECK(engine.run(check()).health == Health::kWarning);
  engine.exit(2);
  const auto bad = engine.run(check());
  CHECK(bad.health == Health::kCritical);
  CHECK(bad.code == 2);
  engine.answers["POST /exec/e1/start"] = answer("200 OK", "12" + std::string(4096, 'x'));
  CHECK(engine.run(check()).output == "Captured 4096 of 4098 bytes\n...\n" + std::string(4096, 'x'));
}

TEST_CASE("What an engine refuses is critical, in Consul's words", "[docker_check]") {
  Engine<SimWorld> engine;
  auto spec = check();
  const auto output = [&](const std::string& line, const std::string& said) {
    const std::string before = std::exchange(engine.answers[line], said);
    const auto result = engine.run(spec);
    engine.answers[line] = before;
    CHECK(result.health == Health::kCritical);
    return result.output;
  };
  const std::string create = "POST /containers/web/exec";
  CHECK(output(create, answer("409 Conflict", "")) ==
        "create exec failed since container web is paused or stopped");
  CHECK(output(create, answer("500 Oh", "no")) == "create exec failed for container web with status 500: no");
  CHECK(output(create, answer("201 Created", "no"))
            .starts_with("create exec response for container web cannot be "
                         "parsed: invalid character 'o'"));
  CHECK(output("POST /exec/e1/start", answer("404 Not Found", "")) ==
        "start exec failed for container web: invalid exec id e1");
  CHECK(output("GET /exec/e1/json", answer("404 Not Found", "")) ==
        "inspect exec failed for container web: invalid exec id e1");
  spec.docker_container_id = "a b";
  CHECK(engine.run(spec).output == "create exec failed for unknown container a b");
  spec = check();
  spec.timeout = 2s;
  CHECK(output("POST /exec/e1/start", "") == "Timed out (2s) running check");
  engine.target.listener.reset();
  CHECK(
      engine.run(spec).output ==
      "create exec failed for container web: Post \"http://%2Fdata%2Fdocker.sock/containers/web/exec\": dial "
      "unix /data/docker.sock: connect: connection refused");
}

TEST_CASE("Where Docker's engine is", "[docker_check]") {
  const auto local = *parse_docker_host("");
  CHECK(local.route.host == "/var/run/docker.sock");
  CHECK(local.authority == "docker");
  const auto remote = *parse_docker_host("tcp://engine:2375/v1");
  CHECK(remote.route.host == "engine");
  CHECK(remote.route.port == 2375);
  CHECK(remote.authority == "engine:2375");
  CHECK(parse_docker_host("engine").status().message() == "unable to parse docker host `engine`");
  CHECK_FALSE(parse_docker_host("tcp://engine").ok());
}

}  // namespace
}  // namespace discovery::health
