#include <catch2/catch.hpp>

#include "lib/foundation/base/digest.h"
#include "lib/frontend/xds/delta_state.h"
#include "lib/frontend/xds/sotw_state.h"

namespace discovery::xds {
namespace {

/// Each step returns the responses that follow it, as in "cluster +a -b; ".
struct Dialogue {
  explicit Dialogue(std::unique_ptr<AdsState> made = std::make_unique<DeltaState>())
      : state(std::move(made)) {
    set.fill(std::make_shared<ResourceMap>());
    put(kClusters, "db", "1", {"db"});
    put(kEndpoints, "db", "1");
    put(kListeners, "in", "1", {"r"});
    put(kRoutes, "r", "to db");
  }
  /// Without `bytes` it removes the resource.
  void put(ResourceType type, const std::string& name, const std::string& bytes,
           std::vector<std::string> children = {}) {
    auto map = std::make_shared<ResourceMap>(*set[type]);
    map->erase(name);
    const auto resource =
        std::make_shared<Resource>(Resource{name, base::sha256_hex(bytes), bytes, std::move(children)});
    if (!bytes.empty()) map->emplace(resource->name, resource);
    set[type] = map;
  }
  std::string publish() {
    state->set_resources(set);
    return responses();
  }
  std::string request(const Request& message) {
    REQUIRE(state->on_request(message).ok());
    return responses();
  }
  std::string ack(ResourceType type, std::vector<std::string_view> names = {}) {
    return request({.type = type, .subscribe = std::move(names), .nonce = nonces[type]});
  }
  std::string nack(ResourceType type) {
    return request({.type = type, .nonce = nonces[type], .error = "bad"});
  }
  std::string responses() {
    std::string text;
    while (const auto response = state->next_response()) {
      nonces[response->type] = response->nonce;
      text += kTypeNames[response->type];
      for (const ResourcePtr& resource : response->resources) text += " +" + resource->name;
      for (const std::string& name : response->removed) text += " -" + name;
      text += "; ";
    }
    return text;
  }
  void start() {
    CHECK(request({kClusters}).empty());
    CHECK(publish() == "cluster +db; ");
    CHECK(nonces[kClusters] == "00000001");
    CHECK(request({kEndpoints, {"db"}}) == "endpoint +db; ");
    CHECK(request({kListeners}).empty());
    CHECK(ack(kClusters).empty());
    CHECK(ack(kEndpoints) == "listener +in; ");
    CHECK(request({kRoutes, {"r"}}) == "route +r; ");
    CHECK(ack(kListeners).empty());
    CHECK(ack(kRoutes).empty());
  }
  void move_route_to_new_cluster() {
    put(kClusters, "db", "");
    put(kEndpoints, "db", "");
    put(kClusters, "new", "1");
    put(kRoutes, "r", "to new");
  }

  std::unique_ptr<AdsState> state;
  ResourceSet set;
  std::array<std::string, kTypeCount> nonces;
};

TEST_CASE_METHOD(Dialogue, "a cluster is removed after what used it", "[xds]") {
  start();
  move_route_to_new_cluster();
  CHECK(publish() == "cluster +new; ");
  CHECK(ack(kClusters) == "route +r; ");
  SECTION("accepted") {
    CHECK(ack(kRoutes) == "cluster -db; ");
    CHECK(ack(kClusters) == "endpoint -db; ");
  }
  SECTION("rejected") {
    CHECK(nack(kRoutes).empty());
    CHECK(state->rejected(kRoutes) == std::vector<std::string>{"r"});
    put(kRoutes, "r", "to new, corrected");
    CHECK(publish() == "route +r; ");
    CHECK(ack(kRoutes) == "cluster -db; ");
  }
}

TEST_CASE_METHOD(Dialogue, "a changed parent gets its children again", "[xds]") {
  start();
  put(kClusters, "db", "2", {"db"});
  put(kListeners, "in", "2", {"r"});
  CHECK(publish() == "cluster +db; endpoint +db; ");
  CHECK(ack(kEndpoints).empty());
  CHECK(ack(kClusters) == "listener +in; route +r; ");
}

TEST_CASE_METHOD(Dialogue, "endpoint changes wait for their own ACK and delay no listener", "[xds]") {
  start();
  put(kEndpoints, "db", "2");
  CHECK(publish() == "endpoint +db; ");
  put(kEndpoints, "db", "3");
  put(kListeners, "in", "");
  CHECK(publish() == "listener -in; ");
  CHECK(request({.type = kEndpoints, .nonce = "00000002"}).empty());
  CHECK(ack(kEndpoints) == "endpoint +db; ");
  CHECK(ack(kEndpoints).empty());
}

TEST_CASE_METHOD(Dialogue, "a rejected response is sent in halves until the resource at fault is alone",
                 "[xds]") {
  start();
  for (const char* name : {"a", "b", "c"}) put(kClusters, name, "1");
  put(kListeners, "in", "other intentions");
  CHECK(publish() == "cluster +a +b +c; ");
  CHECK(nack(kClusters) == "cluster +a; ");
  CHECK(ack(kClusters) == "cluster +b +c; ");
  CHECK(nack(kClusters) == "cluster +b; ");
  CHECK(nack(kClusters) == "cluster +c; ");
  CHECK(ack(kClusters) == "listener +in; ");
  CHECK(state->rejected(kClusters) == std::vector<std::string>{"b"});
  CHECK(state->verdict(kClusters, *set[kClusters]->at("b")).value_or(Status()).message() == "bad");
}

TEST_CASE_METHOD(Dialogue, "endpoints that are not known replace none that the client has", "[xds]") {
  set[kEndpoints] = [] {
    auto map = std::make_shared<ResourceMap>();
    put_resource(*map, std::make_shared<Resource>(
                           Resource{.name = "db", .version = base::sha256_hex(""), .provisional = true}));
    return map;
  }();
  publish();
  const std::string old = base::sha256_hex("old");
  SECTION("a new client can warm") {
    CHECK(request({kClusters}) == "cluster +db; ");
    CHECK(request({kEndpoints, {"db"}}) == "endpoint +db; ");
  }
  SECTION("one that reconnects keeps the cluster too") {
    CHECK(request({.type = kClusters, .initial_versions = {{"db", old}}}) == "cluster; ");
    CHECK(request({.type = kEndpoints, .subscribe = {"db"}, .initial_versions = {{"db", old}}}).empty());
    CHECK(request({kListeners}).empty());
    CHECK(ack(kClusters) == "listener +in; ");
    put(kEndpoints, "db", "known");
    CHECK(publish() == "cluster +db; endpoint +db; ");
  }
}

TEST_CASE_METHOD(Dialogue, "each subscription is answered", "[xds]") {
  start();
  const std::size_t bytes = state->bytes();
  CHECK(request({kEndpoints, {"db", "unknown"}}) == "endpoint +db -unknown; ");
  CHECK(ack(kEndpoints).empty());
  CHECK(request({kEndpoints, {}, {"db", "unknown"}}).empty());
  CHECK(state->bytes() < bytes);
  put(kEndpoints, "db", "2");
  CHECK(publish().empty());
}

TEST_CASE_METHOD(Dialogue, "a reconnecting client gets only differences, or an empty response", "[xds]") {
  publish();
  const std::string current = base::sha256_hex("1");
  CHECK(request({.type = kClusters, .initial_versions = {{"db", current}, {"old", current}}}) == "cluster; ");
  CHECK(request({.type = kListeners, .initial_versions = {{"in", "0"}, {"old", ""}}}).empty());
  CHECK(ack(kClusters) == "listener +in -old; ");
  CHECK(ack(kListeners) == "cluster -old; ");
}

TEST_CASE("state of the world lists all requested parents, and withdraws only listeners", "[xds]") {
  Dialogue it(std::make_unique<SotwState>());
  CHECK(it.request({kListeners, {"in"}}).empty());
  CHECK(it.publish() == "listener +in; ");
  CHECK(it.request({kRoutes, {"r"}}) == "route +r; ");
  CHECK(it.request({kClusters, {"db"}}) == "cluster +db; ");
  CHECK(it.ack(kClusters, {"db"}).empty());
  it.move_route_to_new_cluster();
  CHECK(it.publish().empty());
  CHECK(it.ack(kRoutes, {"r"}) == "route +r; ");
  CHECK(it.ack(kClusters, {"db", "new"}) == "cluster +db +new; ");
  CHECK(it.request({kListeners, {"in"}, {}, {}, it.nonces[kListeners], "bad"}).empty());
  CHECK(it.state->rejection(kListeners) == "bad");
  it.put(kListeners, "in", "");
  CHECK(it.publish() == "listener; ");
}

}  // namespace
}  // namespace discovery::xds
