// Data of Consul releases after 1.16, in the log and in snapshots.

#include <catch2/catch.hpp>

#include "lib/cluster/state/image.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/acl/acl.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/command_rules.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/peering.h"
#include "tests/unit/cluster/state/session_world.h"

namespace discovery::state {
namespace {

std::string packed(const std::string& json) { return codec::to_msgpack(codec::Opaque{json}); }
std::string typed_record(char type, const std::string& json) { return type + packed(json); }
std::string config_record(const std::string& kind, const std::string& json) {
  return '\x16' + codec::to_msgpack(codec::to_msgpack(kind) + packed("{\"Entry\":" + json + "}"));
}

constexpr const char* kMultiPort = R"({"Node": "n", "Service": {"ID": "web", "Service": "web", "Port": 0,
    "Ports": [{"Name": "admin", "Port": 81}, {"Name": "http", "Port": 80, "Default": true}]}})";
constexpr const char* kSessionCheck = R"({"Node": "n", "Check": {"Node": "n", "CheckID": "c",
    "Status": "critical", "Type": "session", "Definition": {"SessionName": "leader"}}})";
constexpr const char* kTemplatedToken = R"({"AccessorID": "a", "SecretID": "s",
    "TemplatedPolicies": [{"TemplateName": "builtin/node", "TemplateVariables": {"Name": "n"}}]})";

struct ImportWorld : SessionWorld {
  LeftOut load(const std::string& image) {
    Transaction tx = store.begin(++last);
    const Result<LeftOut> report = read_image(tx, image);
    REQUIRE(report.ok());
    tx.commit();
    return *report;
  }
  /// Imports records behind a node, then saves and loads the result.
  LeftOut import_records(const std::string& records) {
    LeftOut report =
        load(packed("{}") + typed_record(0, R"({"Node": "n", "Address": "10.0.0.1"})") + records);
    std::string saved;
    Image(store.snapshot()).write([&](std::string_view piece) {
      saved += piece;
      return true;
    });
    // Unknown templates stay stored, and still grant nothing.
    for (const auto& line : load(saved)) CHECK(line.first.starts_with("grants of the template"));
    return report;
  }
};

TEST_CASE_METHOD(ImportWorld, "Named ports and templated policies survive snapshots") {
  CHECK(import_records(typed_record(0, kMultiPort) + typed_record(17, kTemplatedToken)).empty());
  const auto service = rows<model::NodeServices>(model::GetNodeServices{"n"}).services.at(0);
  CHECK(service->port == 80);
  CHECK(service->ports.size() == 2);
  const auto records = rows<model::AclRecords>(
      model::GetAclRecord{.kind = model::AclKind::kToken, .secret = "s", .expanded = true});
  CHECK_THAT(std::get<model::AclPolicyPtr>(records.at(1))->rules, Catch::Contains("node \"n\""));
}

TEST_CASE_METHOD(ImportWorld, "An import lists unknown fields that are not empty") {
  const LeftOut report = import_records(
      typed_record(0, R"({"Node": "n", "Outer": 1, "Service": {"ID": "a", "Proxy": {"Inner": [1]}}})") +
      typed_record(2, R"({"Key": "k", "A\r\nB": true, "Unset": {"A": "", "B": {"C": 0}}})") +
      typed_record(23, R"({"ID": "r", "Name": "r", "TemplatedPolicies": [{"TemplateName": "new"}]})") +
      config_record("service-defaults", R"({"Name": "a", "New": "x", "Unset": null})") +
      config_record("rate-limit", R"({"Name": "a"})"));
  CHECK(report == LeftOut{{"values in catalog records of the field Outer", 1},
                          {"values in catalog records of the field Inner", 1},
                          {"values in keys of the field A??B", 1},
                          {"grants of the template new", 1},
                          {"values in config entries of the field New", 1},
                          {"config entries of the kind rate-limit", 1}});
  CHECK(entry("k"));
  CHECK_THAT(model::parse_config_entry(R"({"Kind": "rate-limit"})").status().message(),
             Catch::Contains("Enterprise"));
}

TEST_CASE_METHOD(ImportWorld, "A file system certificate survives snapshots, and needs feature level 5") {
  CHECK(import_records(config_record(model::kFileSystemCertificate.data(),
                                     R"({"Name": "a", "Certificate": "/a.crt", "PrivateKey": "/a.key"})"))
            .empty());
  const model::ConfigEntryPtr files = find_config_entry(store.snapshot(), model::kFileSystemCertificate, "a");
  REQUIRE(files);
  CHECK(files->root().text("PrivateKey") == "/a.key");
  for (const auto verb : {model::ConfigVerb::kSet, model::ConfigVerb::kDelete})
    CHECK(model::feature_of(model::ConfigEntryCommand{verb, files}).level == 5);
  const auto level_of_gateway = [](const std::string& kind) {
    const auto gateway = model::parse_config_entry(
        R"({"Kind": "api-gateway", "Name": "g", "Listeners": [{"Name": "l", "Port": 1, "Protocol": "tcp",
            "TLS": {"Certificates": [{"Name": "a", "Kind": ")" +
        kind + R"("}]}}]})");
    REQUIRE(gateway.ok());
    return model::feature_of(model::ConfigEntryCommand{model::ConfigVerb::kSet, *gateway}).level;
  };
  CHECK(level_of_gateway("file-system-certificate") == 5);
  CHECK(level_of_gateway("inline-certificate") == 0);
}

TEST_CASE("Limits of API gateways need feature level 5") {
  const auto entry = model::parse_config_entry(GENERATE(
      R"({"Kind": "api-gateway", "Name": "g", "Defaults": {"MaxConnections": 0},
          "Listeners": [{"Name": "l", "Port": 1, "Protocol": "http"}]})",
      R"({"Kind": "api-gateway", "Name": "g",
          "Listeners": [{"Name": "l", "Port": 1, "Protocol": "http", "MaxRequestHeadersKB": 96}]})",
      R"({"Kind": "http-route", "Name": "r", "Rules": [{"Services": [{"Name": "a", "Limits": {"MaxConnections": 1}}]}]})",
      R"({"Kind": "tcp-route", "Name": "r", "Services": [{"Name": "a", "Limits": {"MaxConnections": 1}}]})"));
  REQUIRE(entry.ok());
  CHECK(model::feature_of(model::ConfigEntryCommand{model::ConfigVerb::kSet, *entry}).level == 5);
}

TEST_CASE("A file system certificate has two paths") {
  const std::string key = GENERATE("", "-----BEGIN PRIVATE KEY-----", "a\\nb");
  const auto entry = model::parse_config_entry(
      R"({"Kind": "file-system-certificate", "Name": "a", "Certificate": "/a", "PrivateKey": ")" + key +
      "\"}");
  CHECK_THAT(entry.status().message(), Catch::StartsWith("PrivateKey ") && !Catch::Contains("BEGIN"));
}

TEST_CASE_METHOD(ImportWorld, "A session check follows the sessions of its name") {
  import_records(typed_record(0, kSessionCheck));
  const auto start = [&](int number, const std::string& name) {
    Session session;
    REQUIRE(codec::from_msgpack(packed(R"({"Node": "n", "NodeChecks": ["c"]})"), session).ok());
    session.id = session_id(number);
    session.name = name;
    REQUIRE(create(session).ok());
  };
  const auto status = [&] { return rows<model::Checks>(model::ListNodeChecks{"n"}).at(0)->status.str(); };
  start(1, "other");
  CHECK(status() == "critical");
  start(2, "leader");
  CHECK(status() == "passing");
  REQUIRE(destroy(session_id(2)).ok());
  CHECK(status() == "critical");
  CHECK(ids().empty());
  start(3, "leader");
  remove("n", "", "c");
  CHECK(ids().empty());
  CHECK(rows<model::Checks>(model::ListNodeChecks{"n"}).empty());
}

TEST_CASE("Extensions survive the log and are named") {
  const auto used = [](char type, const std::string& json) {
    const std::string logged = model::encode(*model::decode_command(typed_record(type, json)));
    return std::string(model::feature_of(*model::decode_command(logged)).name);
  };
  CHECK(used(0, kMultiPort) == "multi-port services");
  CHECK(used(0, kSessionCheck) == "session checks");
  CHECK(used(8, R"({"Ops": [{"Service": {"Verb": "set", "Service": {"Ports": [{}]}}}]})") ==
        "multi-port services");
  CHECK(used(17, std::string("{\"Tokens\":[") + kTemplatedToken + "]}") == "templated policies");
  CHECK(used(25, R"({"BindingRules": [{"BindVars": {"name": "n"}}]})") == "templated policies");
  CHECK(used(0, R"({"Node": "n", "Service": {"Port": 80, "Ports": null}})").empty());
  CHECK(model::decode_command(typed_record(44, "{}")).status().code() == Code::kNotFound);
}

TEST_CASE("Named ports need distinct names, valid numbers and one default") {
  const auto accepts = [](std::vector<model::ServicePort> ports) {
    model::ServiceInstance service;
    service.port = 80;
    service.ports = std::move(ports);
    return model::validate_service(service).ok();
  };
  CHECK(accepts({{"a", 80, true}, {"b", 81, false}}));
  CHECK_FALSE(accepts({{"a", 80, false}}));
  CHECK_FALSE(accepts({{"a", 81, true}}));
  CHECK_FALSE(accepts({{" ", 80, true}}));
  CHECK_FALSE(accepts({{"a", 80, true}, {"b", 81, true}}));
  CHECK_FALSE(accepts({{"a", 80, true}, {"A", 81, false}}));
  CHECK_FALSE(accepts({{"a", 80, true}, {"b", 65536, false}}));
}

TEST_CASE_METHOD(ImportWorld, "Local instances are not shown as those of a peer") {
  import_records(typed_record(0, kMultiPort));
  model::ListServiceHealth query;
  query.service = "web";
  const std::string local = model::canonical(query, {});
  CHECK(rows<model::CheckServiceNodes>(query).size() == 1);
  query.peer = "east";
  CHECK(rows<model::CheckServiceNodes>(query).empty());
  CHECK(model::canonical(query, {}) != local);
}

TEST_CASE_METHOD(ImportWorld, "Peerings are imported from Consul's protocol buffers") {
  const std::string id = "\n$25f70972-9488-724c-d3e1-406dae42d982";
  CHECK(import_records('\x23' + codec::to_msgpack(id + "\022\001e0\001X=`=") + '\x28' +
                       codec::to_msgpack(id + "\022\003\n\001s"))
            .empty());
  const auto peering = rows<model::Peerings>(model::ListPeerings{}).at(0);
  CHECK(peering->name == "e");
  CHECK(peering->index.create == 61);
  CHECK(peering->secrets.establishment == "s");
}

TEST_CASE_METHOD(ImportWorld, "A match by source lists a peer's source only beside the local one") {
  import_records(
      config_record("service-intentions",
                    R"({"Name": "a", "Sources": [{"Name": "web"}, {"Name": "web", "Peer": "e"}]})") +
      config_record("service-intentions", R"({"Name": "b", "Sources": [{"Name": "web", "Peer": "e"}]})"));
  CHECK(rows<model::IntentionLists>(model::MatchIntentions{true, {"web"}}).at(0).second.size() == 2);
}

}  // namespace
}  // namespace discovery::state
