#include <memory>
#include <string>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/json_writer.h"
#include "lib/model/acl/acl.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/command.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/authority.h"

namespace discovery::model {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

/// What encode() and decode_command() make of a command.
template <class C>
C round_trip(const C& command) {
  static std::string entry;  // what is read borrows from it
  entry = encode(command);
  const auto decoded = decode_command(entry);
  REQUIRE(decoded.ok());
  REQUIRE(std::holds_alternative<C>(*decoded));
  return std::get<C>(*decoded);
}

RegisterCommand full_registration() {
  RegisterCommand command;
  command.datacenter = "dc1";
  command.id = "40e4a748-2192-161a-0510-9bf59fe950b5";
  command.node = "full";
  command.address = "10.0.0.9";
  command.tagged_addresses = {{"lan", "10.0.0.9"}, {"wan", "198.18.0.9"}};
  command.node_meta = {{"a", "b"}};
  command.skip_node_update = true;
  auto& service = command.service.emplace();
  service.id = "svc-id";
  service.name = "svc";
  service.tags = {"one", "two"};
  service.tagged_addresses["lan"] = {"10.0.0.11", 1};
  service.port = -1;
  service.weights = {.passing = 5, .warning = 0};
  ConnectProxy proxy;
  proxy.destination_service_name = "web";
  proxy.config.json = R"({"a":[1,2.5,"x"]})";
  service.proxy = std::make_shared<const ConnectProxy>(proxy);
  auto& check = command.checks.emplace_back();
  check.node = "full";
  check.check_id = "service:svc-id";
  check.status = "passing";
  CheckDefinition definition;
  definition.tcp = "localhost:8888";
  definition.interval = 5s;
  check.definition = std::make_shared<const CheckDefinition>(definition);
  return command;
}

TEST_CASE("Sessions survive the log", "[command]") {
  SessionCommand command;
  Session& session = command.session;
  session.id = "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee";
  session.name = "leader";
  session.node = "n1";
  session.lock_delay = 7s;
  session.behavior = "delete";
  session.ttl = "15s";
  session.node_checks.emplace();
  session.service_checks = std::vector<ServiceCheckName>{{"web", "default"}};
  session.checks = {"old"};
  const auto back = round_trip(command);
  CHECK(codec::to_json(back.session) == codec::to_json(session));
  CHECK(back.session.lock_delay == 7s);
  CHECK(back.verb == SessionVerb::kCreate);
  CHECK(round_trip(SessionCommand{SessionVerb::kDestroy, session}).verb == SessionVerb::kDestroy);
  CHECK_FALSE(round_trip(SessionCommand{}).session.node_checks);
}

TEST_CASE("The mesh's authority survives the log, with its keys", "[command]") {
  auto change = std::make_shared<AuthorityChange>();
  change->index = 11;
  change->as_of = 12;
  change->config.emplace();
  change->config->cluster_id = "c";
  change->config->config.json = R"({"LeafCertTTL":"1h"})";
  change->config->state = {{"a", "b"}};
  CaRoot root;
  root.id = "a0";
  root.root_cert = "PEM";
  root.intermediate_certs = {"between"};
  root.signing_key = "key";
  root.rotated_out_at = "2026-12-17T16:05:09Z";
  root.active = false;
  change->roots = {root};
  change->key =
      CaKey{.id = "k", .private_key = "secret", .root_cert = "PEM", .intermediate_cert = {}, .index = {}};
  const auto command = round_trip(AuthorityCommand{change});
  const AuthorityChange& back = *command.change;
  CHECK(back.verb == AuthorityVerb::kSetRootsAndConfig);
  CHECK(back.index == 11);
  CHECK(back.as_of == 12);
  REQUIRE(back.config);
  CHECK(codec::to_json(StoredCaConfig{*back.config}) == codec::to_json(StoredCaConfig{*change->config}));
  REQUIRE(back.roots.size() == 1);
  CHECK(codec::to_json(StoredCaRoot{back.roots[0]}) == codec::to_json(StoredCaRoot{root}));
  REQUIRE(back.key);
  CHECK(codec::to_json(*back.key) == codec::to_json(*change->key));
  for (int verb = 0; is_logged(static_cast<AuthorityVerb>(verb)); ++verb) {
    change->verb = static_cast<AuthorityVerb>(verb);
    CHECK(round_trip(AuthorityCommand{change}).change->verb == change->verb);
  }
}

TEST_CASE("Locks survive the log", "[command]") {
  const auto back = round_trip(KvOperation{.verb = Verb::kLock, .key = "k", .value = "v", .session = "s"});
  CHECK(back.verb == Verb::kLock);
  CHECK(back.session == "s");
  TxnCommand txn;
  txn.operations.emplace_back(
      KvOperation{.verb = model::Verb::kUnlock, .key = "k", .value = "", .session = "s"});
  SessionOperation end{"delete", {}};
  end.session.id = "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee";
  txn.operations.emplace_back(end);
  const auto operations = round_trip(txn).operations;
  REQUIRE(operations.size() == 2);
  CHECK(std::get<KvOperation>(operations[0]).session == "s");
  CHECK(std::get<SessionOperation>(operations[1]).session.id == end.session.id);
  CHECK(std::get<SessionOperation>(operations[1]).verb == "delete");
}

TEST_CASE("Registrations survive the log", "[command]") {
  const auto command = full_registration();
  const auto back = round_trip(command);
  CHECK(codec::to_json(back) == codec::to_json(command));
  REQUIRE(back.service);
  CHECK(back.service->same_content(*command.service));
  REQUIRE(back.checks.size() == 1);
  CHECK(back.checks[0].same_content(command.checks[0]));
  CHECK_FALSE(back.check);
}

TEST_CASE("Deregistrations survive the log", "[command]") {
  DeregisterCommand command;
  command.node = "n";
  command.service_id = "s";
  command.check_id = "c";
  CHECK(codec::to_json(round_trip(command)) == codec::to_json(command));
}

TEST_CASE("Changes of keys survive the log", "[command]") {
  KvOperation command;
  command.key = std::string("a/\0\xff", 4);
  command.value = std::string(100'000, '\0') + "\xff";
  command.flags = ~std::uint64_t{0};
  command.index = 77;
  for (const auto verb : {Verb::kSet, Verb::kCas, Verb::kDelete, Verb::kDeleteCas, Verb::kDeleteTree}) {
    command.verb = verb;
    const auto back = round_trip(command);
    CHECK(back.verb == verb);
    CHECK(back.key == command.key);
    CHECK(back.value == command.value);
    CHECK(back.flags == command.flags);
    CHECK(back.index == command.index);
  }
}

TEST_CASE("Reaping and coordinates survive the log", "[command]") {
  CHECK(round_trip(ReapTombstonesCommand{9}).up_to == 9);
  UpdateCoordinatesCommand command;
  auto& update = command.updates.emplace_back();
  update.node = "n";
  update.coordinate.vec = {0.25, -1e-9};
  update.coordinate.height = 3;
  const auto back = round_trip(command);
  REQUIRE(back.updates.size() == 1);
  CHECK(back.updates[0].node == "n");
  CHECK(back.updates[0].coordinate == update.coordinate);
}

TEST_CASE("Transactions survive the log", "[command]") {
  TxnCommand command;
  command.operations.emplace_back(KvOperation{model::Verb::kCas, "k", std::string("\0\xff", 2), 7, 9});
  NodeOperation node{"set", {}};
  node.node.name = "n";
  node.node.meta = {{"a", "b"}};
  node.node.index.modify = 3;
  command.operations.emplace_back(node);
  ServiceOperation service{"delete-cas", "n", *full_registration().service};
  command.operations.emplace_back(service);
  command.operations.emplace_back(CheckOperation{"explode", full_registration().checks[0]});
  const auto back = round_trip(command);
  REQUIRE(back.operations.size() == 4);
  const auto& kv = std::get<KvOperation>(back.operations[0]);
  CHECK(kv.verb == Verb::kCas);
  CHECK(kv.key == "k");
  CHECK(kv.value == std::string("\0\xff", 2));
  CHECK(kv.flags == 7);
  CHECK(kv.index == 9);
  CHECK(codec::to_json(std::get<NodeOperation>(back.operations[1])) == codec::to_json(node));
  CHECK(codec::to_json(std::get<ServiceOperation>(back.operations[2])) == codec::to_json(service));
  CHECK(std::get<CheckOperation>(back.operations[3]).verb == "explode");
  CHECK(round_trip(TxnCommand{}).operations.empty());
  CHECK(encode(command)[0] == '\x08');
  CHECK(decode_command("\x08\x81\xa3Ops\x91\x81\xa3Odd\x80"s).status().code() == Code::kDataLoss);
}

TEST_CASE("Odd operations that Consul's leaders log mean what they mean there", "[command]") {
  const auto read = [](const std::string& operation) {
    const std::string entry = "\x08\x81\xa3Ops\x91" + operation;
    const auto command = decode_command(entry);
    REQUIRE(command.ok());
    return std::get<TxnCommand>(*command).operations;
  };
  const auto fails = [&](const std::string& operation) {
    return std::get<KvOperation>(read(operation).at(0)).verb == Verb::kUnknown;
  };
  CHECK(fails("\x80"));
  const std::string intention =
      "\x81\xa9Intention\x82\xa9Intention\x81\xa2ID\xd9\x24"
      "11111111-1111-1111-1111-111111111111\xa2Op";
  CHECK(read(intention + "\xa6update").empty());
  CHECK(fails(intention + "\xa6upsert"));
  for (const char* both : {"\x82\xa4Node\x80\xa7Session\x80", "\x82\xa7Session\x80\xa4Node\x80"}) {
    const TxnOperations operations = read(both);
    REQUIRE(operations.size() == 1);
    CHECK(std::holds_alternative<NodeOperation>(operations[0]));
  }
}

TEST_CASE("The log's form is Consul's type, and MessagePack with Consul's names", "[command]") {
  KvOperation command;
  command.key = "k";
  command.value = "v";
  command.index = 3;
  // {Op: "set", DirEnt: {Key: "k", Value: "v", ModifyIndex: 3}}
  const std::string frozen =
      "\x02\x82\xa2Op\xa3set\xa6"
      "DirEnt\x83\xa3Key\xa1k\xa5Value\xa1v\xabModifyIndex\x03"s;
  CHECK(encode(command) == frozen);
  const std::string with_zeros =
      "\x02\x82\xa2Op\xa3set\xa6"
      "DirEnt\x85\xa3Key\xa1k\xa5"
      "Flags\x00\xa5Value\xa1v\xa7Session\xa0\xabModifyIndex\x03"s;
  CHECK(encode(*decode_command(with_zeros)) == frozen);  // as earlier versions wrote it
  CHECK(encode(ReapTombstonesCommand{9}) == "\x05\x82\xa2Op\xa4reap\xa9ReapIndex\x09"s);
  CHECK(encode(UpdateCoordinatesCommand{}) == "\x86\x90"s);  // who does not know it may leave it out
  CHECK(encode(full_registration())[0] == '\x00');
  CHECK(encode(DeregisterCommand{})[0] == '\x01');
  CHECK(encode(SessionCommand{})[0] == '\x03');
}

TEST_CASE("What is no command is damage", "[command]") {
  const std::string good = encode(full_registration());
  for (std::size_t size = 0; size < good.size(); ++size) {
    CHECK(decode_command(good.substr(0, size)).status().code() == Code::kDataLoss);
  }
  CHECK(decode_command(good + "x").status().code() == Code::kDataLoss);
  CHECK(decode_command("\x02" + good.substr(1)).status().code() == Code::kDataLoss);
  CHECK(decode_command("\x02\x81\xa2Op\xa4lick").status().code() == Code::kDataLoss);
  CHECK(decode_command("\x02\x81\xa2Op\x05").status().code() == Code::kDataLoss);
  CHECK(decode_command(std::string("\x00\x93", 2)).status().code() == Code::kDataLoss);
  CHECK(decode_command("\x05\x82\xa2Op\xa4weep\xa9ReapIndex\x09").status().code() == Code::kDataLoss);
  CHECK(decode_command("\x3f\x80").status().code() == Code::kDataLoss);
  CHECK(decode_command("\xbf\x80").status().code() == Code::kNotFound);  // it may be ignored
}

/// Entries of a cluster of Consul 1.16.4: a server registers another one, with its service and its check.
constexpr std::string_view kRegistration =
    "008fa741646472657373a931302e39392e302e32a5436865636bde0011a7436865636b4944aa736572664865616c7468ab43"
    "7265617465496e64657800aa446566696e6974696f6ede0019a9416c6961734e6f6465a0ac416c69617353657276696365a0"
    "a4426f6479a0be44657265676973746572437269746963616c53657276696365416674657200b044697361626c6552656469"
    "7265637473c2b1446f636b6572436f6e7461696e65724944a0a447525043a0aa47525043557365544c53c2a6483250494e47"
    "a0ac483250696e67557365544c53c2a448545450a0a6486561646572c0a8496e74657276616c00a64d6574686f64a0a94f53"
    "53657276696365a0ad4f75747075744d617853697a6500aa53637269707441726773c0a55368656c6ca0a3544350a0a95443"
    "50557365544c53c2ad544c535365727665724e616d65a0ad544c53536b6970566572696679c2a354544c00a754696d656f75"
    "7400a3554450a0ab4578706f736564506f727400a8496e74657276616ca0ab4d6f64696679496e64657800a44e616d65b253"
    "657266204865616c746820537461747573a44e6f6465a27332a54e6f746573a0a64f7574707574b94167656e7420616c6976"
    "6520616e6420726561636861626c65a8506565724e616d65a0a9536572766963654944a0ab536572766963654e616d65a0ab"
    "5365727669636554616773c0a6537461747573a770617373696e67a754696d656f7574a0a454797065a0a6436865636b73c0"
    "ab437265617465496e64657800aa4461746163656e746572a3646331a24944da002461616161616161612d303030302d3030"
    "30302d303030302d303030303030303030303032a84c6f63616c697479c0ab4d6f64696679496e64657800a44e6f6465a273"
    "32a84e6f64654d65746182ae636f6e73756c2d76657273696f6ea6312e31362e34b6636f6e73756c2d6e6574776f726b2d73"
    "65676d656e74a0a8506565724e616d65a0a753657276696365de0012a741646472657373a0a7436f6e6e65637483a64e6174"
    "697665c2a8506565724d657461c0ae5369646563617253657276696365c0ab437265617465496e64657800b1456e61626c65"
    "5461674f76657272696465c2a24944a6636f6e73756ca44b696e64a0a84c6f63616c697479c0ba4c6f63616c6c7952656769"
    "737465726564417353696465636172c2a44d65746189a96e6f6e5f766f746572a566616c7365ac726561645f7265706c6963"
    "61a566616c7365ac726166745f76657273696f6ea133b5736572665f70726f746f636f6c5f63757272656e74a132b1736572"
    "665f70726f746f636f6c5f6d696ea131b1736572665f70726f746f636f6c5f6d6178a135a776657273696f6ea6312e31362e"
    "34a9677270635f706f7274a438353032ad677270635f746c735f706f7274a438353033ab4d6f64696679496e64657800a850"
    "6565724e616d65a0a4506f7274cd206ca550726f78798eaa4163636573734c6f677386b344697361626c654c697374656e65"
    "724c6f6773c2a7456e61626c6564c2aa4a534f4e466f726d6174a0a450617468a0aa54657874466f726d6174a0a454797065"
    "a0a6436f6e666967c0b444657374696e6174696f6e536572766963654944a0b644657374696e6174696f6e53657276696365"
    "4e616d65a0af456e766f79457874656e73696f6e73c0a64578706f736582a6436865636b73c2a55061746873c0b34c6f6361"
    "6c5365727669636541646472657373a0b04c6f63616c53657276696365506f727400b64c6f63616c53657276696365536f63"
    "6b657450617468a0ab4d6573684761746577617981a44d6f6465a0a44d6f6465a0ad4d757475616c544c534d6f6465a0b054"
    "72616e73706172656e7450726f787982ae4469616c65644469726563746c79c2b44f7574626f756e644c697374656e657250"
    "6f727400a9557073747265616d73c0a753657276696365a6636f6e73756caa536f636b657450617468a0af54616767656441"
    "6464726573736573c0a454616773c0a75765696768747382a750617373696e6701a75761726e696e6701ae536b69704e6f64"
    "65557064617465c2af54616767656441646472657373657384a877616e5f69707634a931302e39392e302e32a36c616ea931"
    "302e39392e302e32a86c616e5f69707634a931302e39392e302e32a377616ea931302e39392e302e32a5546f6b656ea0";
/// The leader tells of two nodes' coordinates.
constexpr std::string_view kCoordinates =
    "869284a5436f6f726484aa41646a7573746d656e74cb3f2219507339cf7fa54572726f72cb3fe732dda94fbda0a648656967"
    "6874cb3efcaf665d7c85d1a356656398cbbf2a007e48d55e99cbbf2b7a7fd67e6d39cbbeedc493d05dbd62cb3f2a7243f0d7"
    "a9abcb3f2bbd55d0ead031cbbf20f65ccadc8daecb3f264786dc8e838ccbbf245bf253ad6fa9a44e6f6465a27331a9506172"
    "746974696f6ea0a75365676d656e74a084a5436f6f726484aa41646a7573746d656e74cb3f20c051ac7f10a0a54572726f72"
    "cb3fdd138cf1779f74a6486569676874cb3f124c3d5d7f7bdea356656398cb3f1683953518f633cb3f17cae1f8583a49cb3e"
    "d9c657ee116992cbbf16e617e944cdaacbbf1804c0cb4bb86ccb3f0d5fbeb2e83d87cbbf134a72cf9e1e95cb3f11a0cf38cd"
    "888ba44e6f6465a27333a9506172746974696f6ea0a75365676d656e74a0";

/// What routes lead to an API gateway's services, which are keys of a map, and records.
constexpr std::string_view kBoundGatewayEntry =
    "16da0102b1626f756e642d6170692d6761746577617984aa4461746163656e746572a0a5456e74727988ab43726561746549"
    "6e64657842a44861736800a44b696e64b1626f756e642d6170692d67617465776179a94c697374656e6572739183ac436572"
    "746966696361746573c0a44e616d65a16ca6526f757465739183a44b696e64aa687474702d726f757465a44e616d65a26872"
    "ab53656374696f6e4e616d65a0a44d657461c0ab4d6f64696679496e64657845a44e616d65a26777a8536572766963657381"
    "81a44e616d65a573746f72659183a44b696e64aa687474702d726f757465a44e616d65a26872ab53656374696f6e4e616d65"
    "a0a24f70a0a5546f6b656ea0";

std::string unhex(std::string_view digits) {
  std::string bytes;
  for (std::size_t at = 0; at < digits.size(); at += 2)
    bytes += static_cast<char>(std::stoi(std::string(digits.substr(at, 2)), nullptr, 16));
  return bytes;
}

TEST_CASE("What an entry says beyond what is known is told of", "[command]") {
  std::vector<std::string> ignored;
  // {Op: "set", Datacenter: "dc1", Zeal: 7, Idle: 0, DirEnt: {Key: "k", Owner: "me", LockIndex: 3}}
  const auto command = decode_command(
      "\x02\x85\xa2Op\xa3set\xaa"
      "Datacenter\xa3"
      "dc1\xa4Zeal\x07\xa4Idle\x00\xa6"
      "DirEnt\x83\xa3Key\xa1k\xa5Owner\xa2me\xa9LockIndex\x03"s,
      &ignored);
  REQUIRE(command.ok());
  CHECK(ignored == std::vector<std::string>{"Owner", "Zeal"});
}

TEST_CASE("What Consul's servers have written is read", "[command]") {
  std::vector<std::string> ignored;
  const auto registration = decode_command(unhex(kRegistration), &ignored);
  REQUIRE(registration.ok());
  CHECK(ignored.empty());
  const auto& command = std::get<RegisterCommand>(*registration);
  CHECK(command.id == "aaaaaaaa-0000-0000-0000-000000000002");
  CHECK(command.node == "s2");
  CHECK(command.tagged_addresses.size() == 4);
  REQUIRE(command.service);
  CHECK(command.service->name == "consul");
  CHECK(command.service->port == 8300);
  CHECK(command.service->weights == Weights{1, 1});
  CHECK(command.service->meta.size() == 9);
  REQUIRE(command.check);
  CHECK(command.check->check_id == "serfHealth");
  CHECK(command.check->output == "Agent alive and reachable");
  CHECK(codec::to_json(round_trip(command)) == codec::to_json(command));

  const auto coordinates = decode_command(unhex(kCoordinates));
  REQUIRE(coordinates.ok());
  const auto& updates = std::get<UpdateCoordinatesCommand>(*coordinates).updates;
  REQUIRE(updates.size() == 2);
  CHECK(updates[0].node == "s1");
  CHECK(updates[0].coordinate.vec.size() == 8);
  CHECK(updates[1].coordinate.height == 6.980061095827837e-05);
}

/// What the log of a fresh cluster says of itself.
constexpr const char* kAutopilotEntry =
    "0984a3434153c2a6436f6e6669678ab2436c65616e75704465616453657276657273c3ab437265617465496e64657800b7446973"
    "6162"
    "6c65557067726164654d6967726174696f6ec2b44c617374436f6e746163745468726573686f6c64ce0bebc200af4d6178547261"
    "696c"
    "696e674c6f6773ccfaa94d696e51756f72756d00ab4d6f64696679496e64657800b1526564756e64616e63795a6f6e65546167a0"
    "b753"
    "657276657253746162696c697a6174696f6e54696d65cf00000002540be400b15570677261646556657273696f6e546167a0aa44"
    "6174"
    "6163656e746572a0a5546f6b656ea0";
constexpr const char* kMetadataEntry =
    "1f84aa4461746163656e746572a0a5456e74727984ab437265617465496e64657800a34b6579ab7669727475616c2d697073ab4d"
    "6f64"
    "696679496e64657800a556616c7565a474727565a24f70a6757073657274a5546f6b656ea0";
constexpr const char* kFederationEntry =
    "1e84aa4461746163656e746572a0a24f70a6757073657274a5537461746586ab437265617465496e64657800aa4461746163656e"
    "7465"
    "72a3646331ac4d6573684761746577617973c0ab4d6f64696679496e64657800b25072696d6172794d6f64696679496e64657800"
    "a955"
    "7064617465644174af010000000ee2b5dae91a7ac1afffffa5546f6b656ea0";

TEST_CASE("The log names an API gateway's services by records", "[command]") {
  const auto command = decode_command(unhex(kBoundGatewayEntry));
  REQUIRE(command.ok());
  const ConfigEntry& entry = *std::get<ConfigEntryCommand>(*command).entry;
  CHECK(hcl::to_json(*entry.root().find("Services")) ==
        R"({"store":[{"Kind":"http-route","Name":"hr","SectionName":""}]})");
  const std::string again = encode(*command);
  CHECK(again.find("\xA8Services\x81\x81\xA4Name\xA5store\x91\x83\xA4Kind"s) != std::string::npos);
  REQUIRE(decode_command(again).ok());
}

TEST_CASE("What a cluster's log says of the cluster itself is read", "[command]") {
  std::vector<std::string> ignored;
  const auto autopilot = decode_command(unhex(kAutopilotEntry), &ignored);
  REQUIRE(autopilot.ok());
  const auto& command = std::get<AutopilotCommand>(*autopilot);
  CHECK_FALSE(command.if_index);
  CHECK(codec::to_json(*command.config) == codec::to_json(AutopilotConfig()));

  const auto metadata = decode_command(unhex(kMetadataEntry), &ignored);
  REQUIRE(metadata.ok());
  CHECK(std::get<SystemMetadataCommand>(*metadata).key == "virtual-ips");
  CHECK(std::get<SystemMetadataCommand>(*metadata).value == "true");

  const auto federation = decode_command(unhex(kFederationEntry), &ignored);
  REQUIRE(federation.ok());
  const FederationState& state = *std::get<FederationStateCommand>(*federation).state;
  CHECK(state.datacenter == "dc1");
  CHECK(state.updated_at == "2026-12-17T13:30:17.444252591Z");
  CHECK(ignored.empty());
}

TEST_CASE("What datacenters say of their gateways survives the log", "[command]") {
  auto state = std::make_shared<FederationState>();
  state->datacenter = "dc2";
  state->updated_at = "2026-12-18T03:07:37.5Z";
  const RegisterCommand entity = full_registration();
  auto node = std::make_shared<Node>();
  node->name = entity.node;
  state->mesh_gateways.push_back({node,
                                  std::make_shared<const ServiceInstance>(*entity.service),
                                  {std::make_shared<const HealthCheck>(entity.checks[0])}});
  const auto read = round_trip(FederationStateCommand{false, state});
  CHECK(codec::to_json(*read.state) == codec::to_json(*state));
  CHECK(round_trip(FederationStateCommand{true, state}).deletes);
}

TEST_CASE("What Consul's servers log and then pass over ends no server here", "[command]") {
  CHECK(decode_command(encode(KvOperation{Verb::kGet, "k", "", 0, 0})).status().code() == Code::kNotFound);
  CHECK(decode_command("\x04\x80").status().code() == Code::kNotFound);
}

TEST_CASE("An empty configuration of a proxy is none, as it will be after a snapshot", "[command]") {
  const auto command = decode_command(
      "\x00\x81\xa7Service\x81\xa5Proxy\x81\xa6"
      "Config\x80"s);
  REQUIRE(command.ok());
  const auto& first = std::get<RegisterCommand>(*command);
  CHECK(round_trip(first).service->same_content(*first.service));
}

TEST_CASE("Names that are not UTF-8 keep their order in a configuration entry", "[command]") {
  const std::string request =
      "\xaeproxy-defaults\x81\xa5"
      "Entry\x81\xa6"
      "Config\x82\xa2\x80z\x01\xa2\xffy\x02";
  const auto command = decode_command("\x16" + codec::to_msgpack(request));
  REQUIRE(command.ok());
  CHECK(encode(round_trip(std::get<ConfigEntryCommand>(*command))) == encode(*command));
}

TEST_CASE("What is not a number is cast to no integer in a configuration entry", "[command]") {
  const std::string none = "\xcb\x7f\xf8"s + std::string(6, '\0');
  const std::string request =
      "\xb0service-defaults\x81\xa5"
      "Entry\x82\xa4Name" +
      none + "\xb5MaxInboundConnections" + none;
  const auto command = decode_command("\x16" + codec::to_msgpack(request));
  REQUIRE(command.ok());
  CHECK(std::get<ConfigEntryCommand>(*command).entry->root().integer("MaxInboundConnections") == 0);
}

TEST_CASE("A change of access control that sets no record is an entry of its kind", "[command]") {
  const auto kind = GENERATE(AclKind::kToken, AclKind::kPolicy, AclKind::kRole, AclKind::kAuthMethod,
                             AclKind::kBindingRule);
  const AclCommand read = round_trip(AclCommand{std::make_shared<const AclChange>(AclChange{.kind = kind})});
  CHECK(read.change->verb == AclVerb::kSet);
  CHECK(read.change->kind == kind);
  CHECK(read.change->records.empty());
}

}  // namespace
}  // namespace discovery::model
