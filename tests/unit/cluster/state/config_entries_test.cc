#include "lib/cluster/state/config_entries.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/cluster.h"
#include "lib/cluster/state/image.h"
#include "lib/cluster/state/intentions.h"
#include "lib/cluster/state/peerings.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/virtual_ips.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"
#include "tests/support/config_entries.h"

namespace discovery::state {
namespace {

using model::ConfigVerb;

/// A state of a cluster whose servers all know of addresses in the mesh.
struct Mesh {
  Mesh() {
    change([](Transaction& tx) {
      for (const std::string_view key : {kVirtualAddressesKey, kGatewayAddressesKey})
        note_metadata(tx, {std::string(key), "true"});
    });
  }

  Store store;
  Index last = 0;

  template <class Change>
  void change(Change&& change) {
    Transaction tx = store.begin(++last);
    change(tx);
    tx.commit();
  }
  /// Nothing if it was written, else why not.
  std::string write(std::string_view json, ConfigVerb verb = ConfigVerb::kSet, Index index = 0) {
    auto entry = std::make_shared<model::ConfigEntry>(*test::config_entry(json));
    entry->index.modify = index;
    Transaction tx = store.begin(++last);
    const Result<bool> won = write_config_entry(tx, {verb, entry});
    if (!won.ok()) return std::string(won.status().message());
    if (!*won) return "lost";
    tx.commit();
    return "";
  }
  void add(model::ServiceInstance instance) {
    model::RegisterCommand command;
    command.node = "n1";
    command.address = "10.0.0.1";
    if (instance.id.empty()) instance.id = instance.name;
    command.service = std::move(instance);
    change([&](Transaction& tx) { REQUIRE(register_entity(tx, command).ok()); });
  }
  void add(const std::string& name, std::string_view kind = {}) {
    model::ServiceInstance instance;
    instance.name = name;
    instance.kind = kind;
    add(std::move(instance));
  }
  void register_proxy(const std::string& service, const std::string& upstream = {},
                      const std::string& mode = {}) {
    model::ServiceInstance proxy;
    proxy.kind = model::kConnectProxy;
    proxy.name = service + "-px";
    auto settings = std::make_shared<model::ConnectProxy>();
    settings->destination_service_name = service;
    settings->mode = mode;
    if (!upstream.empty()) settings->upstreams.emplace_back().destination_name = upstream;
    proxy.proxy = std::move(settings);
    add(std::move(proxy));
  }
  void deregister(const std::string& id) {
    model::DeregisterCommand command;
    command.node = "n1";
    command.service_id = id;
    change([&](Transaction& tx) { deregister_entity(tx, command); });
  }
  std::string address_of(std::string_view service) {
    const Snapshot snapshot = store.snapshot();
    const VirtualAddress* const own = find_virtual_address(snapshot, service);
    return own == nullptr ? "none" : to_address(own->number);
  }
};

constexpr std::string_view kHttpWeb = R"({"Kind": "service-defaults", "Name": "web", "Protocol": "http"})";
constexpr std::string_view kTcpWeb = R"({"Kind": "service-defaults", "Name": "web", "Protocol": "tcp"})";

TEST_CASE("An entry that would contradict others is not written", "[config]") {
  Mesh mesh;
  CHECK_FALSE(
      mesh.write(R"({"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 100}]})").empty());
  CHECK(mesh.write(kHttpWeb).empty());
  CHECK(mesh.write(R"({"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 100}]})").empty());
  CHECK_FALSE(mesh.write(kTcpWeb).empty());  // the splitter needs it to be HTTP
  CHECK_FALSE(mesh.write(kHttpWeb, ConfigVerb::kDelete).empty());
  CHECK(find_config_entry(mesh.store.snapshot(), model::kServiceDefaults, "web")->root().text("Protocol") ==
        "http");
}

TEST_CASE("What other clusters are shown leads to nowhere else", "[config]") {
  Mesh mesh;
  CHECK(mesh.write(R"({"Kind": "exported-services", "Name": "default",
                       "Services": [{"Name": "web", "Consumers": [{"Peer": "east"}]}]})")
            .empty());
  CHECK(mesh.write(R"({"Kind": "service-resolver", "Name": "web", "Redirect": {"Datacenter": "dc2"}})") ==
        R"(peer exported service "web" contains cross-datacenter resolver redirect)");
  CHECK(mesh.write(
            R"({"Kind": "service-resolver", "Name": "web", "Failover": {"*": {"Datacenters": ["dc2"]}}})") ==
        R"(peer exported service "web" contains cross-datacenter failover)");
  CHECK(
      mesh.write(R"({"Kind": "service-resolver", "Name": "web", "Redirect": {"Service": "other"}})") ==
      R"(peer exported service "web" uses protocol="tcp" and cannot introduce new discovery chain targets like )"
      R"("other.default.default.dc1")");
}

TEST_CASE("What other clusters are shown may fail over here, and is followed to its end", "[config]") {
  Mesh mesh;
  const std::string_view all = R"({"Kind": "exported-services", "Name": "default",
                                   "Services": [{"Name": "*", "Consumers": [{"Peer": "east"}]}]})";
  CHECK(mesh.write(all).empty());
  CHECK(mesh.write(R"({"Kind": "service-resolver", "Name": "web", "Failover": {"*": {"Service": "db"}}})")
            .empty());
  CHECK(mesh.write(all, ConfigVerb::kDelete).empty());
  CHECK(
      mesh.write(R"({"Kind": "service-resolver", "Name": "db", "Redirect": {"Datacenter": "dc2"}})").empty());
  CHECK_FALSE(mesh.write(all).empty());
  CHECK(mesh.write(R"({"Kind": "exported-services", "Name": "default",
                       "Services": [{"Name": "web", "Consumers": [{"Peer": "east"}]}]})") ==
        R"(peer exported service "web" contains cross-datacenter resolver redirect)");
}

TEST_CASE("Beside a broken chain the same entries are refused as by Consul's servers", "[config]") {
  Mesh mesh;
  CHECK(mesh.write(R"({"Kind": "service-resolver", "Name": "web", "Failover": {"*": {"Service": "api"}}})")
            .empty());
  CHECK(mesh.write(R"({"Kind": "service-resolver", "Name": "api", "Redirect": {"Service": "db"}})").empty());
  mesh.change([](Transaction& tx) { put_back(tx, test::config_entry(kHttpWeb)); });
  CHECK_FALSE(mesh.write(R"({"Kind": "service-intentions", "Name": "web",
                             "Sources": [{"Name": "*", "Action": "deny"}]})")
                  .empty());
  CHECK_FALSE(mesh.write(R"({"Kind": "terminating-gateway", "Name": "web"})").empty());
  CHECK(mesh.write(R"({"Kind": "exported-services", "Name": "default",
                       "Services": [{"Name": "web", "Consumers": [{"Peer": "east"}]}]})")
            .empty());
}

TEST_CASE("An ingress gateway is held against a service of its own name", "[config]") {
  CHECK_FALSE(Mesh()
                  .write(R"({"Kind": "ingress-gateway", "Name": "web",
      "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "web"}]}]})")
                  .empty());
}

TEST_CASE("Defaults of proxies are judged by the protocol that their leader has logged", "[config]") {
  Mesh mesh;
  const auto apply = [&](const std::string& logged) {
    const auto command = model::decode_command(logged);
    REQUIRE(command.ok());
    Transaction tx = mesh.store.begin(++mesh.last);
    const bool written = write_config_entry(tx, std::get<model::ConfigEntryCommand>(*command)).ok();
    if (written) tx.commit();
    return written;
  };
  const model::ConfigEntryPtr defaults =
      test::config_entry(R"({"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}})");
  const std::string ours = model::encode(model::ConfigEntryCommand{ConfigVerb::kSet, defaults});
  const std::string_view named = "\xa8Protocol\xa4http";
  REQUIRE(ours.find(named) != std::string::npos);
  std::string theirs = ours;  // an empty text of the same size
  theirs.replace(ours.find(named), named.size(), std::string_view("\xa8Protocol\xdb\0\0\0\0", named.size()));

  CHECK(apply(theirs));
  CHECK(find_config_entry(mesh.store.snapshot(), model::kProxyDefaults, "global")->same_content(*defaults));
  CHECK(mesh.write(R"({"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 100}]})").empty());
  CHECK_FALSE(apply(theirs));
  CHECK(apply(ours));
}

TEST_CASE("An entry that keeps its status has the hash of what was written", "[config]") {
  Mesh mesh;
  const std::string_view route = R"({"Kind": "tcp-route", "Name": "t", "Services": [{"Name": "a"}]})";
  CHECK(mesh.write(route).empty());
  CHECK(find_config_entry(mesh.store.snapshot(), model::kTcpRoute, "t")->hash ==
        model::hash_of(test::config_entry(route)->root()));
}

TEST_CASE("Comparing writes win only with the latest index", "[config]") {
  Mesh mesh;
  CHECK(mesh.write(kHttpWeb, ConfigVerb::kSetIfIndex, 7) == "lost");
  CHECK(mesh.write(kHttpWeb, ConfigVerb::kSetIfIndex, 0).empty());
  const Index written = mesh.last;
  CHECK(mesh.write(kTcpWeb, ConfigVerb::kSetIfIndex, 0) == "lost");
  CHECK(mesh.write(kTcpWeb, ConfigVerb::kSetIfIndex, written).empty());
  CHECK(mesh.write(kTcpWeb, ConfigVerb::kDeleteIfIndex, written) == "lost");
  CHECK(mesh.write(kTcpWeb, ConfigVerb::kDeleteIfIndex, mesh.last - 1).empty());
}

TEST_CASE("A service has an address in the mesh as long as anything speaks of it there", "[config]") {
  Mesh mesh;
  mesh.register_proxy("web");
  CHECK(mesh.address_of("web") == "240.0.0.1");
  CHECK(mesh.write(kHttpWeb).empty());
  CHECK(mesh.write(R"({"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "1s"})").empty());
  mesh.deregister("web-px");
  CHECK(mesh.address_of("WEB") == "240.0.0.1");
  mesh.add("db");
  mesh.register_proxy("db");
  CHECK(mesh.address_of("db") == "240.0.0.2");
  mesh.deregister("db-px");
  CHECK(mesh.address_of("db") == "240.0.0.2");
  mesh.deregister("db");
  CHECK(mesh.address_of("db") == "none");
  mesh.register_proxy("api");
  CHECK(mesh.address_of("api") == "240.0.0.2");  // what was given back is given out first
}

TEST_CASE("A terminating gateway carries the addresses of what it leads to", "[config][gateway]") {
  Mesh mesh;
  mesh.add("gw", model::kTerminatingGateway);
  const auto tags = [&] {
    std::string found;
    const Snapshot snapshot = mesh.store.snapshot();
    for (const auto& [tag, address] :
         snapshot.table<ServiceTable>().find(table_key({"n1", "gw"}))->value()->tagged_addresses)
      found += tag + "=" + address.address + " ";
    return found;
  };
  CHECK(tags().empty());
  CHECK(
      mesh.write(
              R"({"Kind": "terminating-gateway", "Name": "gw", "Services": [{"Name": "db"}, {"Name": "api"}]})")
          .empty());
  CHECK(tags() == "consul-virtual:api=240.0.0.2 consul-virtual:db=240.0.0.1 ");
  CHECK(
      mesh.write(R"({"Kind": "terminating-gateway", "Name": "gw", "Services": [{"Name": "api"}]})").empty());
  CHECK(tags() == "consul-virtual:api=240.0.0.2 ");
  CHECK(mesh.address_of("db") == "none");
  mesh.add("gw", model::kTerminatingGateway);  // whoever registers it anew does not know them
  CHECK(tags() == "consul-virtual:api=240.0.0.2 ");
}

TEST_CASE("What has no proxy is reached through a terminating gateway", "[gateway]") {
  Mesh mesh;
  mesh.add("gw", model::kTerminatingGateway);
  mesh.add("db");
  mesh.register_proxy("web");
  const auto endpoints = [&](const std::string& service) {
    model::ListServiceHealth query;
    query.service = service;
    query.role = model::ServiceRole::kConnect;
    const auto evaluation = evaluate(query, mesh.store.snapshot());
    std::string found;
    for (const auto& row : std::get<model::CheckServiceNodes>(evaluation->value))
      found += row.service->name.str() + " ";
    return found;
  };
  CHECK(endpoints("db").empty());
  CHECK(mesh.write(R"({"Kind": "terminating-gateway", "Name": "gw", "Services": [{"Name": "*"}]})").empty());
  CHECK(endpoints("db") == "gw ");
  CHECK(endpoints("web") == "web-px ");
  CHECK(endpoints("nothing").empty());
}

/// Each as "service:kind:SNI@created-modified", with a `*` before it if it is there by one.
std::string rows_behind(const Mesh& mesh, const std::string& gateway) {
  const Evaluation found = *evaluate(model::ListGatewayServices{gateway}, mesh.store.snapshot());
  std::string text;
  for (const model::GatewayServicePtr& row : std::get<model::GatewayServices>(found.value)) {
    text += (row->from_wildcard ? "*" : "") + row->service + ":" + row->service_kind + ":" + row->sni + "@" +
            std::to_string(row->index.create) + "-" + std::to_string(row->index.modify) + " ";
  }
  return text;
}

TEST_CASE("What a gateway says of a service by its name stays, though it leads to * as well", "[gateway]") {
  Mesh mesh;
  CHECK(mesh.write(R"({"Kind": "terminating-gateway", "Name": "gw",
                       "Services": [{"Name": "db", "SNI": "own"}, {"Name": "*", "SNI": "any"}]})")
            .empty());
  mesh.add("db");
  mesh.add("web");
  CHECK(rows_behind(mesh, "gw") == "db:service:own@2-3 *web:service:any@4-4 ");
  mesh.deregister("db");
  mesh.deregister("web");
  CHECK(rows_behind(mesh, "gw") == "db::own@2-5 ");
}

TEST_CASE("What gateways lead to comes back from an image", "[gateway]") {
  Mesh mesh;
  mesh.add("early");
  CHECK(mesh.write(R"({"Kind": "terminating-gateway", "Name": "gw", "Services": [{"Name": "*"}]})").empty());
  mesh.add("late");
  std::string image;
  REQUIRE(Image(mesh.store.snapshot()).write([&](std::string_view piece) {
    image += piece;
    return true;
  }));
  std::string expected = "*early::@3-3 *late:service:@4-4 ";
  SECTION("of ours as it was") { CHECK(rows_behind(mesh, "gw") == expected); }
  SECTION("of Consul's, which has no such rows, as if the entry had been written last") {
    const std::size_t field = image.find("Gateways");
    REQUIRE(field != std::string::npos);
    image[field] = 'X';
    expected = "*early::@3-3 *late::@3-3 ";
  }
  mesh.change([&](Transaction& tx) { REQUIRE(read_image(tx, image).ok()); });
  CHECK(rows_behind(mesh, "gw") == expected);
  mesh.add("next");
  CHECK(rows_behind(mesh, "gw") == expected + "*next:service:@6-6 ");
}

TEST_CASE("Who speaks to whom follows from proxies, intentions and chains", "[topology]") {
  Mesh mesh;
  for (const char* name : {"web", "api", "db"}) mesh.add(name);
  mesh.register_proxy("web", "api");
  mesh.register_proxy("api", "store", "transparent");
  mesh.register_proxy("db");
  CHECK(
      mesh.write(R"({"Kind": "service-resolver", "Name": "store", "Redirect": {"Service": "db"}})").empty());
  CHECK(
      mesh.write(
              R"({"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "api", "Action": "allow"}]})")
          .empty());
  const auto neighbours = [&](const std::string& service, bool default_allow) {
    const auto found = evaluate(model::GetTopology{service, "", "dc1", default_allow}, mesh.store.snapshot());
    const model::TopologyPtr topology = std::get<model::Topologies>(found->value).front();
    std::string text(topology->is_transparent ? "transparent" : "");
    for (const model::Neighbours* side : {&topology->upstreams, &topology->downstreams}) {
      text += side == &topology->upstreams ? " >" : " <";
      for (const auto& one : side->by_name) {
        const model::Neighbour& neighbour = one.second;
        const bool is_there = std::any_of(side->instances.begin(), side->instances.end(),
                                          [&](const auto& row) { return row.service->name == one.first; });
        if (is_there || neighbour.source == model::kRoutingSource)
          text += " " + one.first + ":" + std::string(neighbour.source) +
                  (neighbour.intention.allowed ? "+" : "-");
      }
    }
    return text;
  };
  CHECK(neighbours("web", false) == " > api:proxy-registration- <");
  CHECK(neighbours("web", true) == " > api:proxy-registration+ < api:default-allow+");
  CHECK(neighbours("api", false) ==
        "transparent > db:specific-intention+ store:routing-config- < web:proxy-registration-");
  CHECK(neighbours("db", false) == " > < api:proxy-registration+");  // through the redirection
}

TEST_CASE("An address that is set by hand belongs to one service", "[config]") {
  Mesh mesh;
  mesh.register_proxy("web");
  mesh.register_proxy("api");
  const auto set = [&](const std::string& service, const std::vector<std::string>& addresses) {
    std::optional<std::vector<std::string>> losers;
    mesh.change([&](Transaction& tx) { losers = set_manual_addresses(tx, service, addresses); });
    return losers;
  };
  CHECK(set("web", {"10.77.0.1", "10.77.0.2"}) == std::vector<std::string>());
  CHECK(set("api", {"10.77.0.2"}) == std::vector<std::string>{"web"});
  CHECK(set("nobody", {"10.77.0.3"}) == std::nullopt);
  CHECK(find_virtual_address(mesh.store.snapshot(), "web")->manual == std::vector<std::string>{"10.77.0.1"});
}

TEST_CASE("Intentions of one precedence are listed by their sources", "[intention]") {
  Mesh mesh;
  CHECK(
      mesh.write(
              R"({"Kind": "service-intentions", "Name": "a", "Sources": [{"Name": "z", "Action": "deny"}]})")
          .empty());
  CHECK(
      mesh.write(
              R"({"Kind": "service-intentions", "Name": "b", "Sources": [{"Name": "y", "Action": "deny"}]})")
          .empty());
  const auto found = *evaluate(model::ListIntentions{}, mesh.store.snapshot());
  CHECK(std::get<model::Intentions>(found.value).at(0)->source == "y");
}

TEST_CASE("The most exact intention decides", "[intention]") {
  Mesh mesh;
  CHECK(mesh.write(R"({"Kind": "service-intentions", "Name": "db",
                       "Sources": [{"Name": "*", "Action": "deny"}, {"Name": "web", "Action": "allow"}]})")
            .empty());
  CHECK(
      mesh.write(
              R"({"Kind": "service-intentions", "Name": "*", "Sources": [{"Name": "*", "Action": "allow"}]})")
          .empty());
  const auto decide = [&](const std::string& source, const std::string& destination) {
    const auto found = *evaluate(model::MatchIntentions{false, {destination}}, mesh.store.snapshot());
    const auto& matches = std::get<model::IntentionLists>(found.value).front().second;
    return model::find_decisive(matches, source)->action;
  };
  CHECK(decide("web", "db") == "allow");
  CHECK(decide("other", "db") == "deny");
  CHECK(decide("other", "cache") == "allow");
}

TEST_CASE("One source of a service's intentions changes at a time, and the last takes the entry with it",
          "[intention]") {
  Mesh mesh;
  const auto change = [&](model::IntentionVerb verb, std::string_view source, std::string_view action) {
    model::IntentionChange made{.verb = verb, .source = std::string(source), .destination = "db"};
    if (!action.empty()) {
      made.value = hcl::Value(hcl::Value::Object());
      model::Editor editor(model::source_shape(), made.value);
      editor.set("Name", std::string(source));
      editor.set("Action", std::string(action));
    }
    mesh.change([&](Transaction& tx) { CHECK(change_intention(tx, made).ok()); });
  };
  change(model::IntentionVerb::kUpsert, "web", "allow");
  change(model::IntentionVerb::kUpsert, "api", "deny");
  change(model::IntentionVerb::kUpsert, "web", "deny");
  CHECK(find_intention(mesh.store.snapshot(), "web", "db")->action == "deny");
  CHECK(find_intention(mesh.store.snapshot(), "api", "db")->action == "deny");
  change(model::IntentionVerb::kDelete, "web", "");
  change(model::IntentionVerb::kDelete, "api", "");
  CHECK(find_config_entry(mesh.store.snapshot(), model::kServiceIntentions, "db") == nullptr);
}

TEST_CASE("Addresses in the mesh are given out as Consul's servers do, and never twice", "[config]") {
  Mesh mesh;
  for (const char* name : {"a", "b", "c"}) {
    mesh.add(name);
    mesh.register_proxy(name);
  }
  SECTION("only the latest that was given back is remembered") {
    mesh.deregister("b");
    mesh.deregister("c");
    mesh.register_proxy("d");
    mesh.register_proxy("e");
    CHECK(mesh.address_of("d") == "240.0.0.3");
    CHECK(mesh.address_of("e") == "240.0.0.4");
  }
  SECTION("other tags take none away") {
    model::ServiceInstance tagged;
    tagged.name = "a";
    tagged.tags.emplace_back("new");
    mesh.add(tagged);
    CHECK(mesh.address_of("a") == "240.0.0.1");
  }
  SECTION("a proxy that is repeated as it is gets none") {
    mesh.deregister("a");
    const Snapshot snapshot = mesh.store.snapshot();
    mesh.add(*snapshot.table<ServiceTable>().find(table_key({"n1", "a-px"}))->value());
    CHECK(mesh.address_of("a") == "none");
  }
}

TEST_CASE("A change of intentions by names takes the IDs of all sources away", "[intention]") {
  Mesh mesh;
  const std::string id = "40e4a748-2192-161a-0510-9bf59fe950b5";
  const auto change = [&](model::IntentionVerb verb, const std::string& source) {
    model::IntentionChange made{.verb = verb, .source = source, .destination = "db"};
    made.value = hcl::Value(hcl::Value::Object());
    model::Editor editor(model::source_shape(), made.value);
    editor.set("Name", source);
    editor.set("Action", std::string("allow"));
    if (verb == model::IntentionVerb::kCreate) editor.set("LegacyID", id);
    mesh.change([&](Transaction& tx) { CHECK(change_intention(tx, made).ok()); });
  };
  change(model::IntentionVerb::kCreate, "web");
  const Index made_at = mesh.last;
  change(model::IntentionVerb::kDelete, "nobody");
  CHECK(find_config_entry(mesh.store.snapshot(), model::kServiceIntentions, "db")->index.modify == made_at);
  CHECK(find_intention(mesh.store.snapshot(), id) != nullptr);
  change(model::IntentionVerb::kUpsert, "api");
  CHECK(find_intention(mesh.store.snapshot(), id) == nullptr);
  CHECK(find_intention(mesh.store.snapshot(), "web", "db") != nullptr);
}

}  // namespace
}  // namespace discovery::state
