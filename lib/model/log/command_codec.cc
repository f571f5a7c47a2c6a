#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "lib/foundation/codec/msgpack.h"
#include "lib/model/acl/acl.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/cluster/cluster.h"
#include "lib/model/command.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/log/log_entry.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/peering.h"

namespace discovery::model {
namespace {

/// What the names and small fields of a command take at most, beside a key and a value.
constexpr std::size_t kKvOverhead = 128;
constexpr std::size_t kUsualRegistration = 768;
constexpr std::size_t kUsualOperations = 64;

using Zeros = codec::MsgpackWriter::Zeros;

/// Consul's types of log entries; snapshots use the same numbers.
enum MessageType : std::uint8_t {
  kRegister = 0,
  kDeregister = 1,
  kKvs = 2,
  kSession = 3,
  kOldAcl = 4,
  kTombstone = 5,
  kCoordinateBatch = 6,
  kPreparedQuery = 7,
  kTxn = 8,
  kAutopilot = 9,
  kIntention = 12,
  kConnectCa = 13,
  kConnectCaLeaf = 21,
  kConfigEntry = 22,
  kFederationState = 30,
  kSystemMetadata = 31,
  kResourceOperation = 42,
  kVirtualAddress = 43,
  kCensus = 44,
};
/// Set in the type of an entry that servers may leave out who do not know it.
constexpr std::uint8_t kMayBeIgnored = 0x80;

/// By SessionVerb.
constexpr std::array<std::string_view, 2> kSessionVerbNames{"create", "destroy"};

/// An operation on a key, which is `const` where it is written: {Op, DirEnt{Key, Flags, Value, Session,
/// ModifyIndex}}. In a transaction the name of the verb is "Verb".
template <class K>
struct LoggedKv {
  K& operation;
  std::string_view verb_name;
};
/// The inner part of a LoggedKv.
template <class K>
struct DirEnt {
  K& operation;
};

template <class T>
inline constexpr bool kIsLoggedKv = false;
template <class K>
inline constexpr bool kIsLoggedKv<LoggedKv<K>> = true;
template <class T>
inline constexpr bool kIsDirEnt = false;
template <class K>
inline constexpr bool kIsDirEnt<DirEnt<K>> = true;

template <class Archive, class R>
requires kIsDirEnt<std::remove_const_t<R>>
void describe(Archive& archive, R& entry) {
  archive.field("Key", entry.operation.key);
  archive.field("Flags", entry.operation.flags);
  std::string_view value = entry.operation.value;
  archive.bytes("Value", value);
  if constexpr (!std::is_const_v<std::remove_reference_t<decltype(entry.operation)>>) {
    entry.operation.value = Payload::borrow(value);
  }
  archive.field("Session", entry.operation.session);
  archive.field("ModifyIndex", entry.operation.index);
}

template <class Archive, class R>
requires kIsLoggedKv<std::remove_const_t<R>>
void describe(Archive& archive, R& logged) {
  DirEnt<std::remove_reference_t<decltype(logged.operation)>> entry{logged.operation};
  describe_verb(archive, logged.verb_name, logged.operation);
  archive.field("DirEnt", entry);
}

/// A SessionCommand, or a const one: {Op, Session}.
template <class S>
struct SessionRequest {
  S& session;
  std::string op;
};
template <class T>
inline constexpr bool kIsSessionRequest = false;
template <class S>
inline constexpr bool kIsSessionRequest<SessionRequest<S>> = true;

template <class Archive, class R>
requires kIsSessionRequest<std::remove_const_t<R>>
void describe(Archive& archive, R& request) {
  archive.field("Op", request.op);
  archive.field("Session", request.session);
}

/// By AuthorityVerb, as far as these are logged.
constexpr std::array<std::string_view, 6> kAuthorityVerbNames{
    "set-roots",          "set-config",
    "set-provider-state", "delete-provider-state",
    "set-roots-config",   "increment-provider-serial"};

/// An AuthorityChange: {Op, Index, Roots, Config, ProviderState}.
struct LoggedAuthority {
  std::string op;
  Index index = 0;
  std::vector<StoredCaRoot> roots{};
  std::optional<StoredCaConfig> config{};
  std::optional<CaKey> key{};
  Index as_of = 0;  ///< ours
};
template <class Archive, codec::Described<LoggedAuthority> R>
void describe(Archive& archive, R& logged) {
  archive.field("Op", logged.op);
  archive.field("Index", logged.index);
  archive.field("Roots", logged.roots);
  archive.field("Config", logged.config);
  archive.field("ProviderState", logged.key);
  archive.field("AsOf", logged.as_of, {.omit_empty = true});
}

/// What counts the leaves that were signed: {Op}.
struct LoggedLeaf {
  std::string op = "increment-index";
};
template <class Archive, codec::Described<LoggedLeaf> R>
void describe(Archive& archive, R& logged) {
  archive.field("Op", logged.op);
}

/// By ConfigVerb.
constexpr std::array<std::string_view, 5> kConfigVerbNames{"upsert", "upsert-cas", "upsert-with-status-cas",
                                                           "delete", "delete-cas"};

/// Consul's servers hold proxy-defaults against other entries by a `Protocol` beside `Config`.
struct LoggedDefaults {
  const ConfigEntry& entry;
};
template <class Archive>
void describe(Archive& archive, const LoggedDefaults& logged) {
  describe(archive, logged.entry);
  archive.field("Protocol", default_protocol(logged.entry), {.omit_empty = true});
}

/// {Datacenter, Entry, Op}; of proxy-defaults the entry is a text that holds its map.
struct LoggedEntry {
  const ConfigEntry& entry;
  ConfigVerb verb;
};
template <class Archive>
void describe(Archive& archive, const LoggedEntry& logged) {
  archive.field("Datacenter", std::string_view());
  if (logged.entry.kind->name == kProxyDefaults) {
    archive.field("Entry", codec::to_msgpack(LoggedDefaults{logged.entry}));
  } else {
    archive.field("Entry", logged.entry);
  }
  archive.field("Op", kConfigVerbNames[static_cast<std::size_t>(logged.verb)]);
}

/// {Datacenter, Op, Query}; who makes one and who changes one do the same.
struct LoggedQuery {
  std::string op;
  PreparedQueryPtr query;
};
constexpr std::string_view kDeleteQuery = "delete";
template <class Archive, codec::Described<LoggedQuery> R>
void describe(Archive& archive, R& logged) {
  archive.field("Op", logged.op);
  archive.field("Query", logged.query);
}

/// By IntentionVerb.
constexpr std::array<std::string_view, 5> kIntentionVerbNames{"create", "update", "delete", "upsert",
                                                              "delete-all"};

struct ServiceName {
  std::string name;
};
template <class Archive, codec::Described<ServiceName> R>
void describe(Archive& archive, R& service) {
  archive.field("Name", service.name);
}

/// {Datacenter, Mutation: {Destination, ID, Source, Value}, Op}
struct LoggedIntention {
  const IntentionChange& change;
};
struct Mutation {
  const IntentionChange& change;
};
template <class Archive>
void describe(Archive& archive, const Mutation& mutation) {
  archive.field("Destination", ServiceName{mutation.change.destination});
  archive.field("ID", mutation.change.id);
  archive.field("Source", ServiceName{mutation.change.source});
  if (!mutation.change.value.is_null()) archive.field("Value", Part(source_shape(), &mutation.change.value));
}
template <class Archive>
void describe(Archive& archive, const LoggedIntention& logged) {
  archive.field("Datacenter", std::string_view());
  if (logged.change.verb != IntentionVerb::kDeleteAll) archive.field("Mutation", Mutation{logged.change});
  archive.field("Op", kIntentionVerbNames[static_cast<std::size_t>(logged.change.verb)]);
}

/// {Op, Entry: {Key, Value}}
struct MetadataEntry {
  std::string key;
  std::string value;
};
template <class Archive, codec::Described<MetadataEntry> R>
void describe(Archive& archive, R& entry) {
  archive.field("Key", entry.key);
  archive.field("Value", entry.value);
}
struct LoggedMetadata {
  std::string op;
  MetadataEntry entry;
};
template <class Archive, codec::Described<LoggedMetadata> R>
void describe(Archive& archive, R& logged) {
  archive.field("Op", logged.op);
  archive.field("Entry", logged.entry);
}

/// {CAS, Config}
struct LoggedAutopilot {
  AutopilotConfig config;
  bool if_index = false;
};
template <class Archive, codec::Described<LoggedAutopilot> R>
void describe(Archive& archive, R& logged) {
  archive.field("CAS", logged.if_index);
  archive.field("Config", logged.config);
}

/// {Op, State}
struct LoggedFederation {
  std::string op;
  FederationState state;
};
template <class Archive, codec::Described<LoggedFederation> R>
void describe(Archive& archive, R& logged) {
  archive.field("Op", logged.op);
  archive.field("State", logged.state);
}

/// {Service: {ServiceName: {Name}, Peer}, ManualIPs}
struct PeeredService {
  ServiceName service;
  std::string peer;
};
template <class Archive, codec::Described<PeeredService> R>
void describe(Archive& archive, R& service) {
  archive.field("ServiceName", service.service);
  archive.field("Peer", service.peer);
}
struct LoggedAddresses {
  PeeredService service;
  std::vector<std::string> addresses;
};
template <class Archive, codec::Described<LoggedAddresses> R>
void describe(Archive& archive, R& logged) {
  archive.field("Service", logged.service);
  archive.field("ManualIPs", logged.addresses);
}

/// One operation that is written: {KV: {...}}.
struct OperationToLog {
  const TxnOperation& operation;
};

template <class Archive>
void describe(Archive& archive, const OperationToLog& logged) {
  const std::string_view kind = kTxnKinds[logged.operation.index()];
  std::visit(
      [&]<class Operation>(const Operation& operation) {
        if constexpr (std::same_as<Operation, KvOperation>) {
          archive.field(kind, LoggedKv<const KvOperation>{operation, "Verb"});
        } else {
          archive.field(kind, operation);
        }
      },
      logged.operation);
}

/// A ReapTombstonesCommand: {Op, ReapIndex}.
struct ReapRequest {
  Index up_to = 0;
  std::string op = "reap";
};
template <class Archive, codec::Described<ReapRequest> R>
void describe(Archive& archive, R& request) {
  archive.field("Op", request.op);
  archive.field("ReapIndex", request.up_to);
}

/// A whole transaction: {Ops}.
struct TxnToLog {
  std::vector<OperationToLog> operations;
};

template <class Archive>
void describe(Archive& archive, const TxnToLog& request) {
  archive.field("Ops", request.operations);
}

/// Appends the log's form of a command.
class Encoder {
 public:
  explicit Encoder(std::string& out) : out_(out) {}

  void operator()(const RegisterCommand& command) {
    out_.reserve(kUsualRegistration);
    append(kRegister, command, Zeros::kLeftOut);
  }
  void operator()(const DeregisterCommand& command) { append(kDeregister, command); }
  void operator()(const KvOperation& command) {
    out_.reserve(kKvOverhead + command.key.size() + command.value.size());
    append(kKvs, LoggedKv<const KvOperation>{command, "Op"}, Zeros::kLeftOut);
  }
  void operator()(const ReapTombstonesCommand& command) { append(kTombstone, ReapRequest{command.up_to}); }
  void operator()(const UpdateCoordinatesCommand& command) {
    append(static_cast<MessageType>(kCoordinateBatch | kMayBeIgnored), command.updates);
  }
  void operator()(const TxnCommand& command) {
    TxnToLog request;
    request.operations.reserve(command.operations.size());
    for (const TxnOperation& operation : command.operations) request.operations.push_back({operation});
    const auto is_key = [](const TxnOperation& one) { return std::holds_alternative<KvOperation>(one); };
    const bool keys = std::all_of(command.operations.begin(), command.operations.end(), is_key);
    out_.reserve(2 * kKvOverhead * command.operations.size());
    append(kTxn, request, keys ? Zeros::kLeftOut : Zeros::kWritten);
  }
  void operator()(const SessionCommand& command) {
    const std::string op(kSessionVerbNames[static_cast<std::size_t>(command.verb)]);
    append(kSession, SessionRequest<const Session>{command.session, op});
  }
  void operator()(const AuthorityCommand& command) {
    const AuthorityChange& change = *command.change;
    if (change.verb == AuthorityVerb::kIncrementLeafIndex)
      return append(static_cast<MessageType>(kConnectCaLeaf | kMayBeIgnored), LoggedLeaf());
    LoggedAuthority logged{.op = std::string(kAuthorityVerbNames.at(static_cast<std::size_t>(change.verb))),
                           .index = change.index,
                           .key = change.key,
                           .as_of = change.as_of};
    for (const CaRoot& root : change.roots) logged.roots.push_back({root});
    if (change.config) logged.config = {*change.config};
    append(kConnectCa, logged);
  }
  /// The whole request is one text, which begins with the kind.
  void operator()(const ConfigEntryCommand& command) {
    std::string request;
    codec::append_msgpack(request, command.entry->kind->name);
    codec::append_msgpack(request, LoggedEntry{*command.entry, command.verb});
    append(kConfigEntry, request);
  }
  void operator()(const IntentionCommand& command) { append(kIntention, LoggedIntention{*command.change}); }
  void operator()(const PreparedQueryCommand& command) {
    const bool changes = command.query->index.create != 0;
    const std::string_view op = command.deletes ? kDeleteQuery : changes ? "update" : "create";
    append(kPreparedQuery, LoggedQuery{std::string(op), command.query});
  }
  void operator()(const AutopilotCommand& command) {
    append(kAutopilot, LoggedAutopilot{*command.config, command.if_index});
  }
  void operator()(const FederationStateCommand& command) {
    append(kFederationState, LoggedFederation{command.deletes ? "delete" : "upsert", *command.state});
  }
  void operator()(const PeeringCommand& command) { out_ += encode_peering_change(*command.change); }
  void operator()(const SystemMetadataCommand& command) {
    append(kSystemMetadata,
           LoggedMetadata{command.value.empty() ? "delete" : "upsert", {command.key, command.value}});
  }
  void operator()(const VirtualAddressCommand& command) {
    append(kVirtualAddress, LoggedAddresses{{{command.service}, ""}, command.addresses});
  }
  void operator()(const AclCommand& command) { append_acl_change(out_, *command.change); }
  template <class Other>
  void operator()(const Other&) {}

 private:
  template <class C>
  void append(MessageType type, const C& command, Zeros zeros = Zeros::kWritten) {
    out_ += static_cast<char>(type);
    codec::MsgpackWriter(out_, zeros).value(command);
  }

  std::string& out_;
};

template <class C>
Result<Command> decode_as(const LogEntry& entry) {
  Command command(std::in_place_type<C>);
  if (Status status = entry.read(std::get<C>(command)); !status.ok()) return status;
  return command;
}

Result<Command> decode_kv(const LogEntry& entry) {
  Command command(std::in_place_type<KvOperation>);
  auto& operation = std::get<KvOperation>(command);
  LoggedKv<KvOperation> logged{operation, "Op"};
  if (Status status = entry.read(logged); !status.ok()) return status;
  if (writes(operation.verb)) return command;
  if (operation.key.empty()) return damaged("unknown operation on a key");
  // Consul's leaders log whatever verb a caller names, a read even without a token; then it changes nothing.
  return Status(Code::kNotFound, "unknown operation on a key");
}

Result<Command> decode_session(const LogEntry& entry) {
  SessionCommand command;
  SessionRequest<Session> request{command.session, {}};
  if (Status status = entry.read(request); !status.ok()) return status;
  const auto* verb = std::find(kSessionVerbNames.begin(), kSessionVerbNames.end(), request.op);
  if (verb == kSessionVerbNames.end()) return damaged("unknown operation on a session");
  command.verb = static_cast<SessionVerb>(verb - kSessionVerbNames.begin());
  return Command(std::move(command));
}

Result<Command> decode_reaping(const LogEntry& entry) {
  ReapRequest request;
  if (Status status = entry.read(request); !status.ok()) return status;
  if (request.op != ReapRequest().op) return damaged("unknown operation on tombstones");
  return Command(ReapTombstonesCommand{request.up_to});
}

Result<Command> decode_coordinates(const LogEntry& entry) {
  UpdateCoordinatesCommand command;
  if (Status status = entry.read(command.updates); !status.ok()) return status;
  return Command(std::move(command));
}

/// What a verb is called in a log; nothing if it is none of these.
template <class Verb, std::size_t N>
std::optional<Verb> find_verb(const std::array<std::string_view, N>& names, std::string_view name) {
  const auto* const at = std::find(names.begin(), names.end(), name);
  if (at == names.end()) return std::nullopt;
  return static_cast<Verb>(at - names.begin());
}

Result<Command> decode_authority(const LogEntry& entry) {
  LoggedAuthority logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  const auto verb = find_verb<AuthorityVerb>(kAuthorityVerbNames, logged.op);
  if (!verb) return damaged("unknown operation on the authority");
  auto change = std::make_shared<AuthorityChange>();
  change->verb = *verb;
  change->index = logged.index;
  change->as_of = logged.as_of;
  for (StoredCaRoot& root : logged.roots) change->roots.push_back(std::move(root.root));
  if (logged.config) change->config = std::move(logged.config->config);
  change->key = std::move(logged.key);
  return Command(AuthorityCommand{std::move(change)});
}

Result<Command> decode_leaf(const LogEntry& entry) {
  LoggedLeaf logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  if (logged.op != LoggedLeaf().op) return damaged("unknown operation on leaf certificates");
  auto change = std::make_shared<AuthorityChange>();
  change->verb = AuthorityVerb::kIncrementLeafIndex;
  return Command(AuthorityCommand{std::move(change)});
}

/// The record that a parsed value is, or that its bytes are.
Result<ConfigEntry> take_entry(std::string_view kind, codec::Value value, std::vector<std::string>& unknown) {
  if (value.kind() != codec::Kind::kString) return restore_config_entry(kind, value, unknown);
  std::size_t taken = 0;
  auto inner = codec::parse_msgpack(value.text(), taken);
  if (!inner.ok()) return damaged(inner.status().message());
  Result<ConfigEntry> entry = restore_config_entry(kind, inner->root(), unknown);
  if (!entry.ok() || kind != kProxyDefaults || default_protocol(*entry).empty()) return entry;
  // A `Protocol` that was left empty stays beside the entry's fields, for who decides whether it is written.
  codec::Value name = inner->root().first();
  for (std::size_t left = inner->root().size(); left > 0; --left, name = name.next().next()) {
    if (name.text() != "Protocol" || !name.next().text().empty()) continue;
    entry->content.as_object()->push_back({"Protocol", {}});
    break;
  }
  return entry;
}

Result<Command> decode_config_entry(const LogEntry& entry) {
  std::string_view request;
  if (Status status = entry.read(request); !status.ok()) return status;
  std::string_view kind;
  if (Status status = codec::take_msgpack(request, kind); !status.ok()) return damaged(status.message());
  ConfigEntryCommand command;
  std::string_view op;
  std::vector<std::string> unknown;
  std::string_view fields;
  codec::MsgpackReader reader(request);
  const bool read = reader.each_member([&](std::string_view name) {
    if (name == "Op") return reader.read(op);
    if (name == "Entry") fields = reader.rest();
    return reader.skip();
  });
  if (!read) return damaged(reader.status().message());
  std::size_t taken = 0;
  auto tree = codec::parse_msgpack(fields, taken);
  if (!tree.ok()) return damaged(tree.status().message());
  Result<ConfigEntry> config = take_entry(kind, tree->root(), unknown);
  if (!config.ok()) return damaged(config.status().message());
  // Snapshots name none.
  const auto verb = op.empty() ? ConfigVerb::kSet : find_verb<ConfigVerb>(kConfigVerbNames, op);
  if (!verb) return damaged("unknown operation on a configuration entry");
  if (entry.ignored != nullptr) entry.ignored->insert(entry.ignored->end(), unknown.begin(), unknown.end());
  return Command(ConfigEntryCommand{*verb, std::make_shared<const ConfigEntry>(*std::move(config))});
}

Result<Command> decode_intention(const LogEntry& entry) {
  auto change = std::make_shared<IntentionChange>();
  std::string_view op;
  std::string_view value;
  const Status status = entry.read_by([&](codec::MsgpackReader& reader) {
    const auto read_service = [&](std::string& out) {
      ServiceName service;
      const bool read = reader.read(service);
      out = std::move(service.name);
      return read;
    };
    reader.each_member([&](std::string_view name) {
      if (name == "Op") return reader.read(op);
      if (name != "Mutation" || reader.skip_nil()) return name == "Mutation" || reader.skip();
      return reader.each_member([&](std::string_view part) {
        if (part == "ID") return reader.read(change->id);
        if (part == "Source") return read_service(change->source);
        if (part == "Destination") return read_service(change->destination);
        if (part == "Value" && !reader.skip_nil()) value = reader.rest();
        return part == "Value" && value.empty() ? true : reader.skip();
      });
    });
  });
  if (!status.ok()) return status;
  const auto verb = find_verb<IntentionVerb>(kIntentionVerbNames, op);
  if (!verb) return damaged("unknown operation on an intention");
  change->verb = *verb;
  if (!value.empty()) {
    std::size_t taken = 0;
    auto tree = codec::parse_msgpack(value, taken);
    std::vector<std::string> unknown;
    auto source = tree.ok() ? read_content(tree->root(), source_shape(), unknown) : tree.status();
    if (!source.ok()) return damaged(source.status().message());
    if (entry.ignored != nullptr) entry.ignored->insert(entry.ignored->end(), unknown.begin(), unknown.end());
    change->value = *std::move(source);
  }
  return Command(IntentionCommand{std::move(change)});
}

Result<Command> decode_prepared_query(const LogEntry& entry) {
  LoggedQuery logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  if (!logged.query) return damaged("a prepared query is missing");
  return Command(PreparedQueryCommand{logged.op == kDeleteQuery, std::move(logged.query)});
}

Result<Command> decode_autopilot(const LogEntry& entry) {
  LoggedAutopilot logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  return Command(
      AutopilotCommand{std::make_shared<const AutopilotConfig>(std::move(logged.config)), logged.if_index});
}

Result<Command> decode_federation(const LogEntry& entry) {
  LoggedFederation logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  if (logged.op != "upsert" && logged.op != "delete")
    return damaged("unknown operation on a federation state");
  return Command(FederationStateCommand{logged.op == "delete",
                                        std::make_shared<const FederationState>(std::move(logged.state))});
}

Result<Command> decode_peering(std::uint8_t type, const LogEntry& entry) {
  std::vector<std::string> unknown;
  Result<PeeringChange> change = decode_peering_change(type, entry.bytes, unknown);
  if (!change.ok()) return change.status();
  if (entry.ignored != nullptr) entry.ignored->insert(entry.ignored->end(), unknown.begin(), unknown.end());
  return Command(PeeringCommand{std::make_shared<const PeeringChange>(*std::move(change))});
}

Result<Command> decode_metadata(const LogEntry& entry) {
  LoggedMetadata logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  if (logged.op == "delete") logged.entry.value.clear();
  return Command(SystemMetadataCommand{std::move(logged.entry.key), std::move(logged.entry.value)});
}

Result<Command> decode_addresses(const LogEntry& entry) {
  LoggedAddresses logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  return Command(VirtualAddressCommand{std::move(logged.service.service.name), std::move(logged.addresses)});
}

/// Reads an operation of this kind.
template <class Operation>
bool read_operation_as(codec::MsgpackReader& reader, TxnOperations& out) {
  auto& operation = std::get<Operation>(out.emplace_back(std::in_place_type<Operation>));
  if constexpr (std::same_as<Operation, KvOperation>) {
    LoggedKv<KvOperation> logged{operation, "Verb"};
    return reader.read(logged);
  } else {
    return reader.read(operation);
  }
}

/// Consul's servers put an intention of before 1.9 into a table that nobody reads any more. So all that
/// counts is whether it makes its transaction fail.
bool read_old_intention(codec::MsgpackReader& reader, bool& fails) {
  std::string_view op;
  std::string_view id;
  const bool read = reader.each_member([&](std::string_view name) {
    if (name == "Op") return reader.read(op);
    if (name != "Intention") return reader.skip();
    return reader.skip_nil() || reader.each_member([&](std::string_view field) {
      return field == "ID" ? reader.read(id) : reader.skip();
    });
  });
  constexpr std::size_t kUuidSize = 36;
  fails = id.size() != kUuidSize || (op != "create" && op != "update" && op != "delete");
  return read;
}

/// An operation is its one member that is there, called after its kind: {KV: {...}, Node: nil, ...}. Consul's
/// leaders also log those with none, which fail, and those with several, of which the first kind counts.
bool read_operation(codec::MsgpackReader& reader, TxnOperations& out) {
  constexpr std::array kReaders{read_operation_as<KvOperation>, read_operation_as<NodeOperation>,
                                read_operation_as<ServiceOperation>, read_operation_as<CheckOperation>,
                                read_operation_as<SessionOperation>};
  static_assert(kReaders.size() == std::size(kTxnKinds));
  const std::size_t before = out.size();
  bool fails = true;
  const bool read = reader.each_member([&](std::string_view name) {
    if (reader.skip_nil()) return true;
    if (name == "Intention") return read_old_intention(reader, fails);
    const auto kind = static_cast<std::size_t>(std::find(std::begin(kTxnKinds), std::end(kTxnKinds), name) -
                                               std::begin(kTxnKinds));
    if (kind == kReaders.size()) return false;
    if (out.size() > before) {
      if (out.back().index() < kind) return reader.skip();
      out.pop_back();
    }
    return kReaders[kind](reader, out);
  });
  if (fails && out.size() == before)
    std::get<KvOperation>(out.emplace_back(std::in_place_type<KvOperation>)).verb = Verb::kUnknown;
  return read;
}

/// Not by a list of fields: there are many operations in a transaction, and each would be asked for every
/// kind.
Result<Command> decode_txn(const LogEntry& entry) {
  TxnCommand command;
  command.operations.reserve(std::min(entry.bytes.size() / kKvOverhead, kUsualOperations));
  const Status status = entry.read_by([&](codec::MsgpackReader& reader) {
    reader.each_member([&](std::string_view name) {
      if (name != "Ops") return reader.skip();
      return reader.skip_nil() ||
             reader.each_element([&] { return read_operation(reader, command.operations); });
    });
  });
  if (!status.ok()) return status;
  return Command(std::move(command));
}

}  // namespace

std::string encode(const Command& command) {
  std::string out;
  std::visit(Encoder(out), command);
  return out;
}

Result<Command> decode_command(std::string_view bytes, std::vector<std::string>* ignored,
                               std::size_t max_elements) {
  if (bytes.empty()) return damaged("it is empty");
  const auto type = static_cast<std::uint8_t>(bytes[0]);
  const LogEntry entry{bytes.substr(1), ignored, max_elements};
  switch (type & ~kMayBeIgnored) {
    case kRegister:
      return decode_as<RegisterCommand>(entry);
    case kDeregister:
      return decode_as<DeregisterCommand>(entry);
    case kKvs:
      return decode_kv(entry);
    case kSession:
      return decode_session(entry);
    case kOldAcl:
      return Status(Code::kNotFound, "a change of the first ACL system, which Consul ignores as well");
    case kTombstone:
      return decode_reaping(entry);
    case kCoordinateBatch:
      return decode_coordinates(entry);
    case kPreparedQuery:
      return decode_prepared_query(entry);
    case kTxn:
      return decode_txn(entry);
    case kAutopilot:
      return decode_autopilot(entry);
    case kIntention:
      return decode_intention(entry);
    case kConnectCa:
      return decode_authority(entry);
    case kConnectCaLeaf:
      return decode_leaf(entry);
    case kConfigEntry:
      return decode_config_entry(entry);
    case kFederationState:
      return decode_federation(entry);
    case kSystemMetadata:
      return decode_metadata(entry);
    case kResourceOperation:
      return Status(Code::kNotFound, "a change of a resource, which is not kept here");
    case kCensus:
      return Status(Code::kNotFound, "a usage report for licensing, which is not kept here");
    case kVirtualAddress:
      return decode_addresses(entry);
    default:
      if (is_peering_change(type)) return decode_peering(type, entry);
      if (is_acl_change(type)) return decode_acl_change(type, entry);
      return Status((type & kMayBeIgnored) != 0 ? Code::kNotFound : Code::kDataLoss,
                    "log entry of type " + std::to_string(type & ~kMayBeIgnored) +
                        ", which this version does not know");
  }
}

}  // namespace discovery::model
