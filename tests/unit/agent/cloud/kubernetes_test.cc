#include <catch2/catch.hpp>

#include "lib/agent/cloud/kubeconfig.h"
#include "lib/foundation/base/encoding.h"
#include "tests/unit/agent/cloud/dialogue.h"
#include "tests/unit/net/tls/test_server.h"

namespace discovery::cloud {
namespace {

struct KubeDialogue : Dialogue {
  KubeDialogue() { write("/home/.kube/config", kubeconfig_with("token: SECRET")); }
};

TEST_CASE_METHOD(KubeDialogue, "pods are listed in pages, and again after 410", "[cloud]") {
  start(R"(provider=k8s namespace=n label_selector="a=b&c" field_selector="d!=e")");
  const std::string first =
      "GET http://127.0.0.1:6443/api/v1/namespaces/n/pods?limit=200&timeoutSeconds=10"
      "&labelSelector=a%3Db%26c&fieldSelector=d%21%3De";
  CHECK(state() == first);
  CHECK(header("Authorization") == "Bearer SECRET");
  reply(200, pod_list({"10.0.0.9"}, "t+1"));
  CHECK(state() == first + "&continue=t%2B1");
  reply(410);
  CHECK(state() == first);
  reply(200, pod_list({"10.0.0.1"}, "a"));
  reply(200, pod_list({}, "b"));
  reply(200, pod_list({"10.0.0.2", "10.0.0.1"}));
  CHECK(state() == "10.0.0.1 10.0.0.2");
}

TEST_CASE_METHOD(KubeDialogue, "only ready pods with an address and a valid port are joined", "[cloud]") {
  const std::string pods = R"({"items":[
    {"status":{"phase":"Pending","podIP":"10.0.0.1"}},
    {"status":{"phase":"Running","podIP":"10.0.0.2","conditions":[{"type":"Ready","status":"False"}]}},
    {"status":{"phase":"Running","podIP":"10.0.0.3","conditions":[{"type":"Ready","status":"True"}]}},
    {"status":{"phase":"Running","podIP":"name.test"}},
    {"metadata":{"annotations":{"consul.hashicorp.com/auto-join-port":"serf"}},
     "spec":{"containers":[{},{"ports":[{"name":"serf","containerPort":1,"hostPort":2}]}]},
     "status":{"phase":"Running","podIP":"10.0.0.4","hostIP":"10.1.0.4"}},
    {"metadata":{"annotations":{"consul.hashicorp.com/auto-join-port":"3"}},
     "status":{"phase":"Running","podIP":"fd00::5"}},
    {"metadata":{"annotations":{"consul.hashicorp.com/auto-join-port":"absent"}},
     "status":{"phase":"Running","podIP":"10.0.0.6"}}]})";
  const auto found = [&](const std::string& keys) {
    start("provider=k8s " + keys);
    reply(200, pods);
    return state();
  };
  CHECK(found("") == "10.0.0.3 10.0.0.4:1 [fd00::5]:3");
  CHECK(found("port=9") == "10.0.0.3:9 10.0.0.4:1 [fd00::5]:3");
  CHECK(found("host_network=true") == "10.1.0.4:2");
}

TEST_CASE_METHOD(KubeDialogue, "a listing that fails ends with its cause", "[cloud]") {
  const auto outcome = [&](int times, const http1::ClientResponse& response) {
    start("provider=k8s");
    for (int i = 0; i < times; ++i) reply(response);
    return state();
  };
  CHECK(outcome(1, {.status = 403, .body = R"({"message":"SECRET\nis forbidden"})"}) ==
        "listing pods: HTTP 403: *** is forbidden");
  CHECK(outcome(1, {.status = 401}) == "listing pods: HTTP 401");
  CHECK(outcome(1, {.status = 302}) == "listing pods: HTTP 302");
  CHECK(outcome(3, {.status = 410}) == "listing pods: HTTP 410");
  CHECK(outcome(10, {.status = 429, .headers = {{"Retry-After", "1"}}}) == "listing pods: HTTP 429");
  CHECK(outcome(3, {.status = 503}) == "listing pods: HTTP 503");
  CHECK(outcome(1, {.status = 200, .body = "<html>"}) == "listing pods: invalid JSON");
  CHECK_THAT(outcome(1, {.status = 200, .body = "{}"}), Catch::Contains("not a PodList"));
  CHECK_THAT(outcome(1, {.status = 200, .truncated = true}), Catch::Contains("more than 16777216 bytes"));
  CHECK_THAT(outcome(2, {.status = 200, .body = pod_list({}, "t")}), Catch::Contains("repeats"));
  CHECK_THAT(outcome(1, {.status = 200, .body = pod_list({})}), Catch::Contains("nothing matches"));
  CHECK_THAT(outcome(1, {.status = 200, .body = pod_list({""})}), Catch::Contains("(1) are unready"));
  Addresses many;
  for (std::size_t i = 0; i <= kMaxAddresses; ++i)
    many.push_back("10.0." + std::to_string(i / 256) + "." + std::to_string(i % 256));
  CHECK(outcome(1, {.status = 200, .body = pod_list(many)}) == "more than 10000 addresses match");
  start("provider=k8s");
  for (int i = 0; i < kMaxRequests; ++i) reply(200, pod_list({}, std::to_string(i)));
  CHECK(state() == "more than 1000 requests in one lookup");
}

TEST_CASE_METHOD(Dialogue, "a pod uses its service account, whose token rotates", "[cloud]") {
  start("provider=k8s");
  CHECK_THAT(state(), Catch::Contains("/home/.kube/config") && Catch::Contains("KUBERNETES_SERVICE_HOST"));
  const std::string account = "/var/run/secrets/kubernetes.io/serviceaccount/";
  environment.insert({{"KUBERNETES_SERVICE_HOST", "::1"}, {"KUBERNETES_SERVICE_PORT", "443"}});
  write(account + "ca.crt", tls::TestIdentity("ca").pem());
  write(account + "token", "one\n");
  start("provider=k8s kubeconfig=/missing");
  CHECK_THAT(lookup->warnings.at(0), Catch::Contains("/missing"));
  CHECK_THAT(state(), Catch::StartsWith("GET https://[::1]:443/api/v1/namespaces/default/pods?"));
  CHECK(header("Authorization") == "Bearer one");
  write(account + "token", "two");
  reply(200, pod_list({}, "t"));
  CHECK(header("Authorization") == "Bearer two");
  write(account + "token", "three");
  reply(401);
  CHECK(header("Authorization") == "Bearer three");
}

TEST_CASE_METHOD(KubeDialogue, "kubeconfig files are merged, with paths relative to each", "[cloud]") {
  const tls::TestIdentity identity("client");
  environment["KUBECONFIG"] = "/missing::/a/config:/b/config";
  write("/a/config",
        "\xEF\xBB\xBFusers:\r\n- name: u\r\n  user:\r\n    tokenFile: token\r\n"
        "    client-key: key\r\n    client-certificate-data: " +
            base::encode_base64(identity.pem()));
  write("/a/token", "first");
  write("/a/key", identity.key_pem());
  write("/b/config",
        kubeconfig_with("token: second",
                        "server: 'https://api.test/c/1/', certificate-authority: ca, proxy-url: proxy.test"));
  write("/b/ca", identity.pem());
  start("provider=k8s");
  REQUIRE_THAT(state(), Catch::StartsWith("GET https://api.test/c/1/api/v1/"));
  CHECK(header("Authorization") == "Bearer first");
  CHECK(step.request.proxies.https_proxy == "proxy.test");
  CHECK(step.request.tls->certificate_expiry().has_value());
  CHECK(load_cluster_access(*lookup)->tls.ca_text == identity.pem());
  start("provider=k8s kubeconfig=~/.kube/config");
  CHECK(header("Authorization") == "Bearer SECRET");
}

TEST_CASE_METHOD(Dialogue, "unsupported and malformed kubeconfigs are refused", "[cloud]") {
  const std::pair<std::string, std::string> cases[] = {
      {kubeconfig_with("exec: {command: SECRET}"), "exec: apiVersion must be"},
      {kubeconfig_with("username: u, token: SECRET"), "exclude"},
      {kubeconfig_with("auth-provider: {name: oidc}"), "join by a DNS name"},
      {kubeconfig_with("password: SECRET"), "\"password\""},
      {kubeconfig_with("client-key-data: SECRET"), "client-key-data: illegal base64"},
      {kubeconfig_with("client-key-data: eA=="), "together"},
      {kubeconfig_with("token: 'SECRET"), "line 5"},
      {kubeconfig_with("",
                       "server: a.test, insecure-skip-tls-verify: true, certificate-authority-data: eA=="),
       "exclude"},
      {kubeconfig_with("", ""), "server must be"},
      {"current-context: x", "context \"x\" is not defined"}};
  for (const auto& row : cases) {
    write("/k/config", row.first);
    start("provider=k8s kubeconfig=/k/config");
    CHECK_THAT(state(),
               Catch::StartsWith("/k/config: ") && Catch::Contains(row.second) && !Catch::Contains("SECRET"));
  }
}

TEST_CASE_METHOD(Dialogue, "tls-server-name and a user name are used", "[cloud]") {
  write("/home/.kube/config",
        kubeconfig_with("username: u, password: SECRET", "server: 10.0.0.1, tls-server-name: api.test"));
  start("provider=k8s");
  CHECK(step.request.target.tls_server_name == "api.test");
  const std::string encoded = base::encode_base64("u:SECRET");
  CHECK(header("Authorization") == "Basic " + encoded);
  reply(401, R"({"message": "SECRET and )" + encoded + "\"}");
  CHECK(state() == "listing pods: HTTP 401: *** and ***");

  write("/home/.kube/config", kubeconfig_with("username: u, password: SECRET", "server: 'http://api.test'"));
  start("provider=k8s");
  CHECK_THAT(state(), Catch::StartsWith("GET"));
  CHECK(header("Authorization").empty());
}

TEST_CASE_METHOD(Dialogue, "a token does not leave the host in plain text", "[cloud]") {
  write("/home/.kube/config", kubeconfig_with("token: SECRET", "server: 'http://127.api.test'"));
  start("provider=k8s");
  CHECK_THAT(lookup->warnings.at(0), Catch::Contains("https"));
  CHECK(header("Authorization").empty());
}

}  // namespace
}  // namespace discovery::cloud
