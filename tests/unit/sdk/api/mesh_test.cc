#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "tests/unit/sdk/api/secure_cluster.h"

namespace discovery::testing {
namespace {

using namespace std::chrono_literals;

TEST_CASE_METHOD(SecureCluster, "a service joins the mesh in every mode") {
  const Mode mode = GENERATE(Mode::kEmbedded, Mode::kRemote, Mode::kClient, Mode::kServer);
  CAPTURE(mode);
  const bool has_acls = mode != Mode::kEmbedded;
  std::unique_ptr<Agent> agent = start(options(mode, create_token('1')));
  await_ready(*agent);
  const auto put = [&](const std::string& path, const std::string& body) {
    REQUIRE(await(agent->request({"PUT", path, body}, {.token = kRoot})).status == 200);
  };
  const Mesh mesh = await(agent->join_mesh("web"));
  const std::string api = mesh.upstream("api").uri;
  CHECK(mesh.leaf()->uri == mesh.upstream("web").uri);
  CHECK(mesh.upstream("db", "dc2").server_name == "db.default.dc2.internal." + mesh.roots()->trust_domain);
  CHECK(mesh.authorize(api).allowed == !has_acls);

  if (has_acls) {
    const Mesh cached = await(agent->join_mesh("db", {.token = kRoot}));
    CHECK(status_of(agent->join_mesh("db", {.timeout = 1h})).code() == Code::kPermissionDenied);
    await(agent->set_token(create_token('2')));
    administer({"DELETE", "/v1/acl/token/" + accessor('1')});
  }
  put("/v1/config", R"({"Kind":"service-intentions","Name":"web",
      "Sources":[{"Name":"api","Action":"allow"},{"Name":"*","Action":"deny"}]})");
  world.run_for(1s);
  CHECK(mesh.authorize(api).allowed);
  CHECK(mesh.authorize(mesh.upstream("job").uri).reason == "the intention * => web denies it");
  const std::string domain = "spiffe://" + mesh.roots()->trust_domain;
  CHECK(!mesh.authorize("spiffe://other.consul/ns/default/dc/dc1/svc/api").allowed);
  CHECK(!mesh.authorize(domain + "/agent/client/dc/dc1/id/api").allowed);
  CHECK(!mesh.authorize(domain + "/ns/other/dc/dc1/svc/api").allowed);

  auto instances = agent->registry().watch("web", {.connect = true});
  const Registration plain = await(agent->registry().add({.name = "web", .id = "plain"}));
  const Registration native =
      await(agent->registry().add({.name = "web", .port = 1, .connect_native = true}));
  world.run_for(1s);
  REQUIRE(instances.latest().value->size() == 1);
  CHECK(instances.latest().value->front()->id == "web");

  auto leaves = mesh.watch_leaf();
  auto roots = mesh.watch_roots();
  const MeshLeaf old_leaf = *await(leaves.next()).view.value;
  const MeshRoots old_roots = *await(roots.next()).view.value;
  put("/v1/connect/ca/configuration",
      R"({"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}})");
  CHECK(await(roots.next()).view.value->pem.size() > old_roots.pem.size());
  CHECK(await(leaves.next()).view.value->cert_pem != old_leaf.cert_pem);

  agent.reset();
  CHECK(mesh.authorize(api).reason == "the agent has stopped");
  CHECK(status_of(leaves.next()).code() == Code::kCancelled);
  CHECK(status_of(mesh.watch_roots().first()).code() == Code::kCancelled);
}

TEST_CASE_METHOD(SecureCluster,
                 "a mesh member keeps its decisions during an outage, in which none can join") {
  administer({"PUT", "/v1/connect/intentions/exact?source=api&destination=web", R"({"Action":"allow"})"});
  const std::string token = "cccccccc-0000-0000-0000-000000000000";
  administer({"PUT", "/v1/acl/token",
              R"({"ServiceIdentities":[{"ServiceName":"web"}],"SecretID":")" + token + "\"}"});
  const auto agent = start(options(Mode::kRemote, token));
  const Mesh mesh = await(agent->join_mesh("web"));
  auto leaves = mesh.watch_leaf();
  servers[0].reset();
  world.run_for(30s);
  CHECK(!leaves.latest().meta.live);
  CHECK(mesh.authorize(mesh.upstream("api").uri).allowed);
  CHECK(status_of(agent->join_mesh("web")).code() == Code::kUnavailable);
  CHECK(status_of(agent->join_mesh("web", {.timeout = 5s})).code() == Code::kUnavailable);
  CHECK(status_of(agent->join_mesh("")).code() == Code::kInvalidArgument);

  Async<Mesh> joining = agent->join_mesh("web", {.timeout = 1h});
  Status outcome;
  joining.then([&](const Result<Mesh>& result) { outcome = result.status(); });
  world.run_for(1s);
  joining.stop_source().request_stop();
  start_server(0);
  CHECK(world.run_until([&] { return leaves.latest().meta.live; }));
  CHECK(outcome.code() == Code::kCancelled);
}

}  // namespace
}  // namespace discovery::testing
