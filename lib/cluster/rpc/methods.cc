#include "lib/cluster/rpc/methods.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/config/config_entry.h"

namespace discovery::rpc {
namespace {

/// What is written to keys is borrowed from the bytes that it was read from.
void own_values(model::Command& command) {
  const auto own = [](model::KvOperation& kv) { kv.value = std::string(kv.value.view()); };
  if (auto* kv = std::get_if<model::KvOperation>(&command)) own(*kv);
  auto* txn = std::get_if<model::TxnCommand>(&command);
  if (txn == nullptr) return;
  for (model::TxnOperation& operation : txn->operations) {
    if (auto* kv = std::get_if<model::KvOperation>(&operation)) own(*kv);
  }
}

}  // namespace

Status makes_no_sense(std::string_view why) {
  return {Code::kUnavailable, "the server's answer makes no sense: " + std::string(why)};
}

model::Read to_read(ReadOptions options) {
  model::Read read{.min_index = options.min_index,
                   .wait = std::max(options.wait, Duration::zero()),
                   .near = std::move(options.source.node),
                   .filter = std::move(options.filter)};
  if (options.stale) read.consistency = Consistency::kStale;
  if (options.consistent) read.consistency = Consistency::kConsistent;
  read.call.token = std::move(options.token);
  read.call.datacenter = std::move(options.datacenter);
  return read;
}

ReadOptions to_options(const model::Read& read) {
  return {.datacenter = read.call.datacenter,
          .token = read.call.token,
          .filter = read.filter,
          .min_index = read.min_index,
          .wait = read.wait,
          .stale = read.consistency == Consistency::kStale,
          .consistent = read.consistency == Consistency::kConsistent,
          .source = {read.near, {}, read.near.empty() ? std::string() : read.call.datacenter}};
}

namespace {

/// Passes a service or a check over, but for the peer that it names: their records have no place for one.
bool find_peer(MsgpackReader& reader, std::string& peer) {
  return reader.skip_nil() || reader.each_member([&](std::string_view name) {
    return name == "PeerName" && peer.empty() ? reader.read(peer) : reader.skip();
  });
}

}  // namespace

Result<Change> read_entry_as(EntryType type, std::string_view bytes) {
  Change change;
  std::string peer;
  MsgpackReader reader(bytes);
  const bool good = reader.each_member([&](std::string_view name) {
    if (name == "Token") return reader.read(change.call.token);
    if (name == "Datacenter") return reader.read(change.call.datacenter);
    if (type != kRegister) return reader.skip();
    if (name == "Service" || name == "Check") return find_peer(reader, peer);
    if (name == "Checks")
      return reader.skip_nil() || reader.each_element([&] { return find_peer(reader, peer); });
    return reader.skip();
  });
  if (!good) return reader.status();
  std::string entry(1, static_cast<char>(type));
  entry += bytes;
  Result<model::Command> command = model::decode_command(entry, nullptr, kMostElements);
  if (!command.ok()) return invalid_argument(std::string(command.status().message()));
  change.command = *std::move(command);
  if (!peer.empty()) std::get<model::RegisterCommand>(change.command).peer = std::move(peer);
  own_values(change.command);
  return change;
}

std::size_t append_members(std::string& out, std::string_view members) {
  std::size_t count = 0;
  MsgpackReader reader(members);
  reader.each_member([&](std::string_view name) {
    const std::string_view value = reader.rest();
    reader.skip();
    if (name == "Datacenter" || name == "Token") return true;
    ++count;
    writer_of(out).raw(name);
    out += value.substr(0, value.size() - reader.rest().size());
    return true;
  });
  return count;
}

void write_entry(std::string& out, const model::Command& command, const Call& call) {
  std::string members;
  const std::string entry = model::encode(command);
  const std::size_t count = append_members(members, std::string_view(entry).substr(1));
  MsgpackWriter writer = writer_of(out);
  writer.map(2 + count);
  writer.field("Datacenter", call.datacenter);
  writer.field("Token", call.token);
  out += members;
}

void write_meta(MsgpackWriter& writer, const Meta& meta, bool filtered) {
  writer.field("Backend", 0U);
  writer.field("ConsistencyLevel", std::string_view());
  writer.field("Index", std::max<Index>(meta.index, 1));
  writer.field("KnownLeader", meta.known_leader);
  writer.duration("LastContact", meta.last_contact);
  writer.field("NotModified", false);
  writer.field("ResultsFilteredByACLs", filtered);
}

bool take_meta(MsgpackReader& reader, std::string_view name, Meta& meta) {
  if (name == "Index") return reader.read(meta.index);
  if (name == "KnownLeader") return reader.read(meta.known_leader);
  if (name != "LastContact") return reader.skip();
  std::int64_t nanoseconds = 0;
  const bool good = reader.read(nanoseconds);
  meta.last_contact = Duration(std::max<std::int64_t>(nanoseconds, 0));
  return good;
}

// --- methods -----------------------------------------------------------------------------------------------

namespace {

/// One node's coordinate: {Node, Segment, Coord}, and who asks, and where.
struct CoordinateArguments {
  model::NodeCoordinate update;
  Call call;
};
template <class Archive, codec::Described<CoordinateArguments> R>
void describe(Archive& archive, R& arguments) {
  archive.field("Datacenter", arguments.call.datacenter);
  archive.field("Token", arguments.call.token);
  describe(archive, arguments.update);
}
Result<Change> read_coordinate(std::string_view bytes) {
  CoordinateArguments arguments;
  MsgpackReader reader(bytes, kMostElements);
  if (!reader.read(arguments)) return reader.status();
  if (Status status = model::check_coordinate(arguments.update.coordinate); !status.ok()) return status;
  return Change{model::UpdateCoordinatesCommand{{std::move(arguments.update)}}, std::move(arguments.call)};
}
void write_coordinate(std::string& out, const model::Command& command, const Call& call) {
  const auto& updates = std::get<model::UpdateCoordinatesCommand>(command).updates;
  codec::append_msgpack(
      out, CoordinateArguments{updates.empty() ? model::NodeCoordinate() : updates.front(), call});
}

/// A transaction that only reads is asked for as one that does not, and as all questions.
Result<Question> read_txn(std::string_view bytes) {
  ReadOptions options;
  MsgpackReader reader(bytes, kMostElements);
  if (!reader.read(options)) return reader.status();
  Result<Change> change = read_entry<kTxn>(bytes);
  if (!change.ok()) return change.status();
  auto& operations = std::get<model::TxnCommand>(change->command).operations;
  return Question{model::ReadTxn{std::move(operations)}, to_read(std::move(options))};
}
void write_txn(std::string& out, const model::Query& query, const model::Read& read) {
  std::string members;
  const std::string entry = model::encode(model::TxnCommand{std::get<model::ReadTxn>(query).operations});
  const std::size_t count = append_members(members, std::string_view(entry).substr(1));
  MsgpackWriter writer = writer_of(out);
  writer.map(4 + count);
  writer.field("AllowStale", read.consistency == Consistency::kStale);
  writer.field("Datacenter", read.call.datacenter);
  writer.field("RequireConsistent", read.consistency == Consistency::kConsistent);
  writer.field("Token", read.call.token);
  out += members;
}

/// A list of names and nothing else.
struct BareNames {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    codec::append_msgpack(out, std::get<model::Names>(answer.value()));
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    model::Names names;
    if (Status status = codec::from_msgpack(bytes, names); !status.ok())
      return makes_no_sense(status.message());
    return make_answer(kBareMeta, std::move(names));
  }
};

/// One name, empty if there is none.
struct BareName {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& names = std::get<model::Names>(answer.value());
    writer_of(out).raw(names.empty() ? std::string_view() : names.front());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    std::string name;
    if (Status status = codec::from_msgpack(bytes, name); !status.ok())
      return makes_no_sense(status.message());
    model::Names names;
    if (!name.empty()) names.push_back(std::move(name));
    return make_answer(kBareMeta, std::move(names));
  }
};

/// {Services: names without their tags}
struct ServiceNames {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& services = std::get<model::ServiceTags>(answer.value());
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("Services");
    writer.array(services.size());
    for (const auto& [name, tags] : services) {
      writer.map(1);
      writer.field("Name", name);
    }
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
};

/// A node with its instances, by their ids or in a list; nil or without its node if there is none.
struct NodeWithServices {
  const model::NodeServices& found;
  bool as_list;
};
void write_value(MsgpackWriter& writer, const NodeWithServices& shown) {
  const model::NodeServices& found = shown.found;
  if (!found.node && !shown.as_list) return writer.null();
  writer.map(2);
  writer.field("Node", found.node);
  writer.raw("Services");
  if (shown.as_list) return write_rows(writer, found.services);
  writer.map(found.services.size());
  for (const model::ServicePtr& service : found.services) writer.field(service->id, *service);
}

template <bool kAsList>
struct ServicesOfNode {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("NodeServices");
    write_value(writer, {std::get<model::NodeServices>(answer.value()), kAsList});
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    model::NodeServices found;
    std::map<std::string, model::ServicePtr> by_id;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view name) {
      if (name != "NodeServices") return take_meta(reader, name, meta);
      return reader.skip_nil() || reader.each_member([&](std::string_view part) {
        if (part == "Services") return kAsList ? reader.read(found.services) : reader.read(by_id);
        return part == "Node" ? reader.read(found.node) : reader.skip();
      });
    });
    if (!good) return makes_no_sense(reader.status().message());
    if (found.node && !is_whole(found.node)) return makes_no_sense("the node lacks its name");
    for (auto& [id, service] : by_id) found.services.push_back(std::move(service));
    if (std::count(found.services.begin(), found.services.end(), nullptr) > 0)
      return makes_no_sense("a service is missing");
    return make_answer(meta, std::move(found));
  }
};

bool wants_merged(const model::Query& query) { return std::get<model::GetNodeServices>(query).merged; }

/// What a transaction came to: two members.
struct TxnRowWriter {
  MsgpackWriter& writer;

  void operator()(const model::TxnKey& row) const {
    if (row.shows_value) return writer.field("KV", KeyView{*row.entry});
    const model::KvEntry& entry = *row.entry;
    writer.field("KV", KeyForm{std::string(entry.key()),
                               {},
                               std::string(entry.session()),
                               {.flags = entry.flags(),
                                .lock_index = entry.lock_index(),
                                .create_index = entry.create_index(),
                                .modify_index = entry.modify_index()}});
  }
  void operator()(const model::NodePtr& node) const { writer.field("Node", *node); }
  void operator()(const model::ServicePtr& service) const { writer.field("Service", *service); }
  void operator()(const model::CheckPtr& check) const { writer.field("Check", *check); }
};

void write_results(MsgpackWriter& writer, const model::TxnResults& results) {
  writer.raw("Results");
  if (!results.errors.empty()) {
    writer.null();
  } else {
    writer.array(results.rows.size());
    for (const model::TxnRow& row : results.rows) {
      writer.map(1);
      std::visit(TxnRowWriter{writer}, row);
    }
  }
  writer.raw("Errors");
  if (results.errors.empty()) return writer.null();
  writer.array(results.errors.size());
  for (const model::TxnError& error : results.errors) writer.value(TxnErrorForm{error.operation, error.what});
}

struct TxnReply {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(2 + kMetaMembers);
    write_results(writer, std::get<model::TxnResults>(answer.value()));
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    TxnForm form;
    MsgpackReader reader(bytes);
    const bool good = reader.each_member([&](std::string_view name) {
      if (name == "Results") return reader.read(form.rows);
      if (name == "Errors") return reader.read(form.errors);
      return take_meta(reader, name, meta);
    });
    if (!good) return makes_no_sense(reader.status().message());
    std::optional<model::TxnResults> results = to_results(std::move(form));
    if (!results) return makes_no_sense("a result is of no known kind");
    return make_answer(meta, *std::move(results));
  }
};

bool asks_for_all(const model::Query& query) {
  return std::get<model::ListServiceHealth>(query).role == model::ServiceRole::kAny;
}
bool asks_for_one(const model::Query& query) { return !asks_for_all(query); }

/// All instances of all services, or of a kind.
struct KindFilter {
  std::string kind;
  bool by_kind = false;
};
template <class Archive, codec::Described<KindFilter> R>
void describe(Archive& archive, R& filter) {
  archive.field("ServiceKind", filter.kind);
  archive.field("UseServiceKind", filter.by_kind);
}
Result<Question> read_dump(std::string_view bytes) {
  Result<Question> question = read_question<model::ListServiceHealth>(bytes);
  KindFilter filter;
  MsgpackReader reader(bytes, kMostElements);
  if (!question.ok() || !reader.read(filter)) return question.ok() ? reader.status() : question;
  auto& query = std::get<model::ListServiceHealth>(question->query);
  query = {};
  query.role = model::ServiceRole::kAny;
  if (!filter.by_kind) return question;
  std::string& said = question->read.filter;
  said = "Service.Kind == " + base::go_quote(filter.kind) + (said.empty() ? "" : " and (" + said + ")");
  return question;
}

/// The gateways of a kind that lead to a service. Terminating ones are among those who speak for it.
Result<Question> read_gateway_search(std::string_view bytes) {
  Result<Question> question = read_question<model::ListServiceHealth>(bytes);
  if (!question.ok()) return question;
  KindFilter filter;
  if (MsgpackReader reader(bytes, kMostElements); !reader.read(filter)) return reader.status();
  model::ListServiceHealth query;
  query.service = std::get<model::ListServiceHealth>(question->query).service;
  if (query.service.empty()) return invalid_argument("Must provide gateway name");
  query.role =
      filter.kind == model::kTerminatingGateway ? model::ServiceRole::kConnect : model::ServiceRole::kIngress;
  std::get<model::ListServiceHealth>(question->query) = std::move(query);
  question->read.filter = "Service.Kind == " + base::go_quote(filter.kind);
  return question;
}

/// Who looks for an address gets what has it: a node by a filter, an instance by a method's own argument.
void write_node_search(std::string& out, const model::Query& query, const model::Read& read) {
  model::Read search = read;
  search.filter = "Address == " + base::go_quote(std::get<model::FindNodeByAddress>(query).address);
  write_question<model::ListNodes>(out, model::ListNodes{}, search);
}
Result<Question> read_instances(std::string_view bytes) {
  Result<Question> by_address = read_question<model::FindServiceByAddress>(bytes);
  if (!by_address.ok()) return by_address;
  const bool has_address = !std::get<model::FindServiceByAddress>(by_address->query).address.empty();
  return has_address ? by_address : read_question<model::ListServiceInstances>(bytes);
}

bool names_no_node(const model::Query& query) { return std::get<model::ListNodeDetails>(query).node.empty(); }
bool names_node(const model::Query& query) {
  const auto* coordinates = std::get_if<model::ListCoordinates>(&query);
  return coordinates != nullptr && !coordinates->node.empty();
}

using KeyRows = Rows<"Entries", model::KvEntries, KeyForm>;
using CheckRows = Rows<"HealthChecks", model::Checks, model::CheckPtr>;
using CoordinateRows = Rows<"Coordinates", model::Coordinates, model::CoordinatePtr>;
using DumpRows = Rows<"Dump", model::NodeDetails, NodeDetailForm>;
using HealthRows = Rows<"Nodes", model::CheckServiceNodes, HealthForm>;
using NodeRows = Rows<"Nodes", model::Nodes, model::NodePtr>;
using SessionRows = Rows<"Sessions", model::Sessions, model::SessionPtr>;
using InstanceRows = Rows<"ServiceNodes", model::ServiceNodes, ServiceNodeForm>;

constexpr QueryMethod kQueryMethods[] = {
    question<model::ListDatacenters, BareNames>("Catalog.ListDatacenters"),
    question<model::ListNodes, NodeRows>("Catalog.ListNodes"),
    {"Catalog.ListNodes", kIndexOf<model::FindNodeByAddress, model::Query>, nullptr,
     read_question<model::ListNodes>, write_node_search, &NodeRows::write, &NodeRows::read},
    question<model::ListServices, Rows<"Services", model::ServiceTags, void>>("Catalog.ListServices"),
    question<model::GetNodeServices, ServicesOfNode<true>>("Catalog.NodeServiceList", wants_merged),
    question<model::GetNodeServices, ServicesOfNode<false>>("Catalog.NodeServices"),
    question<model::ListServices, ShownOnly<ServiceNames>>("Catalog.ServiceList", never),
    {"Catalog.ServiceNodes", kIndexOf<model::ListServiceInstances, model::Query>, nullptr, read_instances,
     write_question<model::ListServiceInstances>, &InstanceRows::write, &InstanceRows::read},
    {"Catalog.ServiceNodes", kIndexOf<model::FindServiceByAddress, model::Query>, nullptr, read_instances,
     write_question<model::FindServiceByAddress>, &InstanceRows::write, &InstanceRows::read},
    question<model::GetVirtualAddress, BareName>("Catalog.VirtualIPForService"),
    question<model::ListCoordinates, CoordinateRows>("Coordinate.Node", names_node),
    question<model::ListCoordinates, CoordinateRows>("Coordinate.ListNodes"),
    question<model::ListChecksInState, CheckRows>("Health.ChecksInState"),
    question<model::ListNodeChecks, CheckRows>("Health.NodeChecks"),
    question<model::ListServiceChecks, CheckRows>("Health.ServiceChecks"),
    question<model::ListServiceHealth, HealthRows>("Health.ServiceNodes", asks_for_one),
    question<model::ListNodeDetails, DumpRows>("Internal.NodeDump", names_no_node),
    question<model::ListNodeDetails, DumpRows>("Internal.NodeInfo"),
    {"Internal.ServiceDump", kIndexOf<model::ListServiceHealth, model::Query>, asks_for_all, read_dump,
     write_question<model::ListServiceHealth>, &HealthRows::write, &HealthRows::read},
    {"Internal.ServiceGateways", kIndexOf<model::ListServiceHealth, model::Query>, never, read_gateway_search,
     write_question<model::ListServiceHealth>, &HealthRows::write, &HealthRows::read},
    question<model::GetKey, KeyRows>("KVS.Get"),
    question<model::ListKeysWithValues, KeyRows>("KVS.List"),
    question<model::ListLockedKeys, KeyRows>("KVS.ListLocked"),  // ours
    question<model::ListKeys, Rows<"Keys", model::Names, std::string>>("KVS.ListKeys"),
    question<model::GetSession, SessionRows>("Session.Get"),
    question<model::ListSessions, SessionRows>("Session.List"),
    question<model::ListNodeSessions, SessionRows>("Session.NodeSessions"),
    question<model::GetLeader, BareName>("Status.Leader"),
    question<model::ListPeers, BareNames>("Status.Peers"),
    {"Txn.Read", kIndexOf<model::ReadTxn, model::Query>, nullptr, read_txn, write_txn, &TxnReply::write,
     &TxnReply::read},
};

/// The results of a transaction, or its errors.
struct TxnDone {
  static void write(std::string& out, const model::Outcome& outcome, Losing) {
    const auto* results =
        outcome.details ? std::get_if<model::TxnResults>(&outcome.details->value()) : nullptr;
    MsgpackWriter writer = writer_of(out);
    writer.map(2);
    write_results(writer, results == nullptr ? model::TxnResults() : *results);
  }
  static Result<model::Outcome> read(std::string_view bytes, Losing) {
    TxnForm form;
    if (Status status = codec::from_msgpack(bytes, form); !status.ok())
      return makes_no_sense(status.message());
    std::optional<model::TxnResults> results = to_results(std::move(form));
    if (!results) return makes_no_sense("a result is of no known kind");
    model::Outcome outcome{.result = results->errors.empty()};
    outcome.details = std::make_shared<const model::SharedAnswer>(*std::move(results));
    return outcome;
  }
};

constexpr ChangeMethod kChangeMethods[] = {
    change<model::RegisterCommand, kRegister, Done>("Catalog.Register"),
    change<model::DeregisterCommand, kDeregister, Done>("Catalog.Deregister"),
    {"Coordinate.Update",
     kIndexOf<model::UpdateCoordinatesCommand, model::Command>,
     {},
     nullptr,
     read_coordinate,
     write_coordinate,
     &Done::write,
     &Done::read},
    change<model::KvOperation, kKvs, Won>("KVS.Apply", kRaftApplyFailed),
    change<model::SessionCommand, kSession, Made>("Session.Apply", "apply failed: "),
    change<model::TxnCommand, kTxn, TxnDone>("Txn.Apply", kRaftApplyFailed),
};

template <class Method>
const Method* find_named(std::span<const Method> methods, std::string_view name) {
  const auto at =
      std::find_if(methods.begin(), methods.end(), [&](const Method& method) { return method.name == name; });
  return at == methods.end() ? nullptr : &*at;
}

/// Of several methods for one kind the first that fits.
template <class Method, class Asked>
const Method* find_fitting(std::span<const Method> methods, const Asked& asked) {
  const auto at = std::find_if(methods.begin(), methods.end(), [&](const Method& method) {
    return method.kind == asked.index() && (method.fits == nullptr || method.fits(asked));
  });
  return at == methods.end() ? nullptr : &*at;
}

std::span<const QueryMethod> own_query_methods() { return kQueryMethods; }
std::span<const ChangeMethod> own_change_methods() { return kChangeMethods; }

/// The parts of the table.
constexpr std::array kAllQueryMethods{own_query_methods, mesh_query_methods, cluster_query_methods,
                                      acl_query_methods};
constexpr std::array kAllChangeMethods{own_change_methods, mesh_change_methods, cluster_change_methods,
                                       acl_change_methods};

/// What `find` finds in the first part where it finds something; else null.
template <class Parts, class Find>
auto find_first(const Parts& parts, const Find& find) -> decltype(find(parts.front())) {
  for (const auto part : parts) {
    if (const auto* found = find(part)) return found;
  }
  return nullptr;
}

}  // namespace

const QueryMethod* find_query_method(std::string_view name) {
  return find_first(kAllQueryMethods, [&](auto methods) { return find_named(methods(), name); });
}
const QueryMethod* method_of(const model::Query& query) {
  return find_first(kAllQueryMethods, [&](auto methods) { return find_fitting(methods(), query); });
}
const ChangeMethod* find_change_method(std::string_view name) {
  return find_first(kAllChangeMethods, [&](auto methods) { return find_named(methods(), name); });
}
const ChangeMethod* method_of(const model::Command& command) {
  return find_first(kAllChangeMethods, [&](auto methods) { return find_fitting(methods(), command); });
}

Losing losing_of(const model::Command& command) {
  if (const auto* autopilot = std::get_if<model::AutopilotCommand>(&command))
    return autopilot->if_index ? Losing::kCan : Losing::kCannot;
  const auto* kv = std::get_if<model::KvOperation>(&command);
  const bool can = kv != nullptr && (kv->verb == model::Verb::kCas || kv->verb == model::Verb::kDeleteCas ||
                                     kv->verb == model::Verb::kLock || kv->verb == model::Verb::kUnlock);
  return kv == nullptr || can ? Losing::kCan : Losing::kCannot;
}

bool knows_service(std::string_view prefix) {
  const auto begins_so = [&](auto methods) {
    const auto all = methods();
    const auto found = std::find_if(all.begin(), all.end(),
                                    [&](const auto& method) { return method.name.starts_with(prefix); });
    return found == all.end() ? nullptr : &*found;
  };
  return find_first(kAllQueryMethods, begins_so) != nullptr ||
         find_first(kAllChangeMethods, begins_so) != nullptr;
}

}  // namespace discovery::rpc
