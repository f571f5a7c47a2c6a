#include "lib/agent/cloud/exec_plugin.h"

#include <catch2/catch.hpp>

#include "tests/unit/agent/cloud/dialogue.h"

namespace discovery::cloud {
namespace {

struct PluginDialogue : Dialogue {
  static std::string exec_with(const std::string& settings) {
    return "exec: {apiVersion: client.authentication.k8s.io/v1, " + settings + "}";
  }
  static std::string credential(const std::string& status) {
    return R"({"kind": "ExecCredential", "apiVersion": "client.authentication.k8s.io/v1", "status": {)" +
           status + "}}";
  }
  void start_with(const std::string& user, const std::string& cluster = "server: api.test") {
    write("/k/config", kubeconfig_with(user, cluster));
    start("provider=k8s kubeconfig=/k/config");
  }
};

TEST_CASE_METHOD(PluginDialogue, "a plugin supplies the token", "[cloud]") {
  start_with(
      exec_with("command: bin/login, args: [a b, 7], env: [{name: A, value: x}, {name: A, value: y}]"));
  REQUIRE(step.program.arguments == std::vector<std::string>{"/k/bin/login", "a b", "7"});
  const std::vector<std::pair<std::string, std::string>> variables{
      {"A", "y"},
      {"KUBERNETES_EXEC_INFO",
       R"({"kind":"ExecCredential","apiVersion":"client.authentication.k8s.io/v1","spec":{"interactive":false}})"}};
  CHECK(step.program.environment == variables);
  CHECK(step.program.timeout == kPluginTimeout);
  exited(0, credential(R"("token": "SECRET")"), "a warning");
  CHECK(header("Authorization") == "Bearer SECRET");
  reply(403, R"({"message": "who is SECRET?"})");
  CHECK(state() == "listing pods: HTTP 403: who is ***?");
}

TEST_CASE_METHOD(PluginDialogue, "a plugin supplies a certificate, and may ask about the cluster",
                 "[cloud]") {
  start_with(exec_with("command: login, provideClusterInfo: true"),
             "server: api.test, tls-server-name: n, insecure-skip-tls-verify: true, extensions: [{name: "
             "client.authentication.k8s.io/exec, extension: {a: [1, '2', true, ~, 1-2], b: {}}}]");
  REQUIRE(state() == "run login");
  CHECK_THAT(step.program.environment.back().second,
             Catch::Contains(
                 R"("cluster":{"server":"api.test","tls-server-name":"n","insecure-skip-tls-verify":true,)"
                 R"("config":{"a":[1,"2",true,null,"1-2"],"b":{}}})"));
  exited(0, credential(R"("clientCertificateData": "no", "clientKeyData": "PEM")"));
  CHECK_THAT(state(), Catch::StartsWith("certificates for the API server"));
}

TEST_CASE_METHOD(PluginDialogue, "a plugin runs only from a file that the operator has named", "[cloud]") {
  write("/home/.kube/config", kubeconfig_with(exec_with("command: login")));
  start("provider=k8s");
  CHECK_THAT(state(), Catch::Contains("runs only from a file that is named"));
  start("provider=k8s kubeconfig=~/.kube/config");
  CHECK(state() == "run login");
  environment["KUBECONFIG"] = "/absent";
  start("provider=k8s");
  CHECK_THAT(state(), Catch::StartsWith("no kubeconfig"));
  environment["KUBECONFIG"] = "/absent:/home/.kube/config";
  start("provider=k8s");
  CHECK(state() == "run login");
}

TEST_CASE_METHOD(PluginDialogue, "a plugin is not run if its credentials would not be sent", "[cloud]") {
  start_with("token: own, " + exec_with("command: login"));
  CHECK(header("Authorization") == "Bearer own");
  start_with(exec_with("command: login"), "server: 'http://api.test'");
  CHECK_THAT(state(), Catch::StartsWith("GET http://api.test"));
  CHECK_THAT(lookup->warnings.at(0), Catch::Contains("https"));
}

TEST_CASE_METHOD(PluginDialogue, "bad plugin settings are named", "[cloud]") {
  const std::pair<const char*, const char*> cases[] = {
      {"args: [a]", "command is missing"},
      {"command: c, args: a b", "args must be a list"},
      {"command: c, args: [[a]]", "args must be strings"},
      {"command: c, env: {A: b}", "env must be a list"},
      {"command: c, env: [A=b]", "needs a name"},
      {R"(command: "c\0d")", "NUL"},
      {"command: c, interactiveMode: Always", "no terminal"},
      {"command: c, provideClusterInfo: maybe", "true or false"}};
  for (const auto& row : cases) {
    start_with(exec_with(row.first));
    CHECK_THAT(state(), Catch::StartsWith("/k/config: exec: ") && Catch::Contains(row.second));
  }
}

TEST_CASE_METHOD(PluginDialogue, "a plugin's failure quotes its errors, but no credential", "[cloud]") {
  const auto after = [&](const Result<env::ProcessResult>& result) {
    start_with(exec_with("command: login, installHint: get it, env: [{name: K, value: SECRET-0123456789}]"));
    step = step.after_program(result);
    CHECK_THAT(state(), Catch::StartsWith("credential plugin login: ") && !Catch::Contains("SECRET"));
    return state().substr(state().find(": ") + 2);
  };
  const auto printing = [&](const std::string& output) {
    return after(env::ProcessResult{.output = output, .output_size = output.size()});
  };
  CHECK(after(Status(Code::kNotFound, "cannot run login")) == "cannot run login: get it");
  CHECK(after(env::ProcessResult{.exit_code = 2,
                                 .output = "SECRET",
                                 .output_size = 6,
                                 .errors = std::string(5000, 'x') + "\nbad key SECRET-0123456789\n"}) ==
        "exit status 2: bad key ***");
  CHECK(after(env::ProcessResult{.exit_code = 137, .timed_out = true}) == "no result within 30s");
  CHECK(after(env::ProcessResult{.output = "SECRET", .output_size = kMaxCredentialBytes + 1}) ==
        "more than 1048576 bytes of output");
  CHECK(printing("SECRET") == "its output: invalid JSON");
  CHECK_THAT(printing(R"({"apiVersion": "v0", "status": {"token": "SECRET"}})"),
             Catch::Contains("not an ExecCredential"));
  CHECK_THAT(printing(credential("")), Catch::Contains("no token"));
  CHECK_THAT(printing(credential(R"("clientKeyData": "SECRET")")), Catch::Contains("only one of"));
}

}  // namespace
}  // namespace discovery::cloud
