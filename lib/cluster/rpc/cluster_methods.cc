#include "lib/cluster/rpc/method_forms.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/model/catalog/overview.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/config/central_config.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/peering.h"
#include "lib/model/mesh/topology.h"

namespace discovery::rpc {
namespace {

// Discovery chains, gateways and addresses.

struct Chain {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    const auto& chains = std::get<model::DiscoveryChains>(answer.value());
    writer.field("Chain", chains.empty() ? nullptr : chains.front());
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query& query) {
    return read_chain(bytes, query);
  }
};

struct GatewayRows {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("Services");
    const auto& rows = std::get<model::GatewayServices>(answer.value());
    writer.array(rows.size());
    for (const model::GatewayServicePtr& row : rows) writer.value(*row);
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    model::GatewayServices rows;
    if (Status status = read_reply(bytes, "Services", rows, meta); !status.ok()) return status;
    std::erase(rows, nullptr);
    return make_answer(meta, std::move(rows));
  }
};

struct ServedForm {
  model::GatewayServicePtr row;
  HealthForm instance;
};
template <class Archive>
void describe(Archive& archive, ServedForm& form) {
  archive.field("GatewayService", form.row);
  describe(archive, form.instance);
}

/// The services behind a gateway: a row for each of their instances, or one for a service that has none.
struct GatewayDump {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& services = std::get<model::GatewayInstances>(answer.value());
    std::size_t rows = 0;
    for (const model::ServedService& service : services)
      rows += std::max<std::size_t>(service.instances.size(), 1);
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("Dump");
    rows == 0 ? writer.null() : writer.array(rows);
    for (const model::ServedService& service : services) {
      for (const model::CheckServiceNode& instance : service.instances) {
        writer.map(4);
        writer.field("GatewayService", *service.row);
        describe(writer, instance);
      }
      if (!service.instances.empty()) continue;
      writer.map(1);
      writer.field("GatewayService", *service.row);
    }
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    std::vector<ServedForm> rows;
    if (Status status = read_reply(bytes, "Dump", rows, meta); !status.ok()) return status;
    model::GatewayInstances services;
    for (ServedForm& each : rows) {
      if (!each.row) continue;
      if (services.empty() || services.back().row->service != each.row->service ||
          services.back().row->port != each.row->port)
        services.push_back({each.row, {}});
      if (is_whole(each.instance)) services.back().instances.push_back(to_row(std::move(each.instance)));
    }
    return make_answer(meta, std::move(services));
  }
};

struct TopologyForm {
  model::Topology topology;
};
template <class Archive>
void describe(Archive& archive, TopologyForm& form) {
  const auto side = [&](const char* all, const char* decided, const char* why,
                        model::Neighbours& neighbours) {
    std::vector<HealthForm> instances;
    std::map<std::string, model::IntentionDecision> decisions;
    std::map<std::string, std::string> sources;
    archive.field(all, instances);
    archive.field(decided, decisions);
    archive.field(why, sources);
    for (HealthForm& each : instances)
      if (is_whole(each)) neighbours.instances.push_back(to_row(std::move(each)));
    for (auto& [name, source] : sources) neighbours.by_name[name] = {std::move(source), decisions[name]};
  };
  archive.field("MetricsProtocol", form.topology.protocol);
  archive.field("TransparentProxy", form.topology.is_transparent);
  side("Upstreams", "UpstreamDecisions", "UpstreamSources", form.topology.upstreams);
  side("Downstreams", "DownstreamDecisions", "DownstreamSources", form.topology.downstreams);
}

/// A service with whom it speaks to, and who speaks to it.
struct ServiceTopology {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const model::Topology& topology = *std::get<model::Topologies>(answer.value()).front();
    MsgpackWriter writer = writer_of(out);
    writer.map(2 + kMetaMembers);
    writer.field("FilteredByACLs", topology.filtered);
    writer.raw("ServiceTopology");
    writer.map(8);
    writer.field("MetricsProtocol", topology.protocol);
    writer.field("TransparentProxy", topology.is_transparent);
    write_neighbours(writer, "Upstream", topology.upstreams);
    write_neighbours(writer, "Downstream", topology.downstreams);
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    TopologyForm form;
    if (Status status = read_reply(bytes, "ServiceTopology", form, meta); !status.ok()) return status;
    form.topology.filtered = meta.filtered;
    return make_answer(meta,
                       model::Topologies{std::make_shared<const model::Topology>(std::move(form.topology))});
  }

 private:
  /// Three members: the instances, what intentions say of each, and why it is a neighbour.
  static void write_neighbours(MsgpackWriter& writer, const std::string& side,
                               const model::Neighbours& neighbours) {
    writer.raw(side + "s");
    write_rows(writer, neighbours.instances);
    writer.raw(side + "Decisions");
    writer.map(neighbours.by_name.size());
    for (const auto& [name, neighbour] : neighbours.by_name) writer.field(name, neighbour.intention);
    writer.raw(side + "Sources");
    writer.map(neighbours.by_name.size());
    for (const auto& [name, neighbour] : neighbours.by_name) writer.field(name, neighbour.source);
  }
};

/// {Checks, Nodes, Services}: how many are how well
struct CatalogOverview {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const model::Overview overview = model::summarize(std::get<model::NodeDetails>(answer.value()));
    MsgpackWriter writer = writer_of(out);
    writer.map(3);
    write_counts(writer, "Checks", overview.checks);
    write_counts(writer, "Nodes", {{"", overview.nodes}});
    write_counts(writer, "Services", overview.services);
  }

 private:
  static void write_counts(MsgpackWriter& writer, std::string_view of,
                           const std::map<std::string, model::HealthCounts>& all) {
    writer.raw(of);
    writer.array(all.size());
    for (const auto& [name, counts] : all) {
      writer.map(5);
      writer.field("Name", name);
      writer.field("Total", std::uint64_t{counts.total()});
      writer.field("Passing", std::uint64_t{counts.passing});
      writer.field("Warning", std::uint64_t{counts.warning});
      writer.field("Critical", std::uint64_t{counts.critical});
    }
  }
};

constexpr std::string_view kNoService = "Must provide a service name";

Result<Question> read_topology(std::string_view bytes) {
  Result<Question> question = read_question<model::GetTopology>(bytes);
  if (question.ok() && std::get<model::GetTopology>(question->query).service.empty())
    return invalid_argument(std::string(kNoService));
  return question;
}

/// A service, of this cluster or another.
struct PeeredName {
  model::ServiceKey service{};
  std::string peer{};
};
template <class Archive, codec::Described<PeeredName> R>
void describe(Archive& archive, R& name) {
  archive.field("Peer", name.peer);
  archive.field("ServiceName", name.service);
}

/// What Consul's agents ask before they register a proxy.
struct CentralConfig {
  ReadOptions options{};
  model::ConnectProxy proxy{};
  std::vector<PeeredName> upstreams{};

  static Result<Question> read(std::string_view bytes);
  static void write(std::string& out, const model::Answer& answer, const Showing& showing) {
    const auto& entries = std::get<model::ConfigEntries>(answer.value());
    const model::ConnectProxy said =
        model::central_config(*showing.proxy, [&](std::string_view kind, std::string_view name) {
          const auto found = std::find_if(entries.begin(), entries.end(), [&](const auto& each) {
            return each->kind->name == kind && each->name == name;
          });
          return found == entries.end() ? nullptr : *found;
        });
    std::string reply;
    MsgpackWriter writer = writer_of(reply);
    writer.map(8 + kMetaMembers);
    writer.field("AccessLogs", said.access_logs);
    writer.field("EnvoyExtensions", said.envoy_extensions);
    writer.field("Expose", said.expose);
    writer.field("MeshGateway", said.mesh_gateway);
    writer.field("Mode", said.mode);
    writer.field("ProxyConfig", said.config);
    writer.field("TransparentProxy", said.transparent_proxy);
    writer.raw("UpstreamConfigs");
    writer.array(said.upstreams.size());
    for (const model::Upstream& upstream : said.upstreams) {
      writer.map(2);
      writer.field("Config", upstream.config);
      writer.field("Upstream", PeeredName{{upstream.destination_name}, upstream.destination_peer});
    }
    write_meta(writer, answer.meta, answer.shared->filtered());
    writer_of(out).raw(reply);
  }
};
template <class Archive>
void describe(Archive& archive, CentralConfig& asked) {
  describe(archive, asked.options);
  archive.field("MeshGateway", asked.proxy.mesh_gateway);
  archive.field("Mode", asked.proxy.mode);
  archive.field("Name", asked.proxy.destination_service_name);
  archive.field("UpstreamServiceNames", asked.upstreams);
}
Result<Question> CentralConfig::read(std::string_view bytes) {
  CentralConfig asked;
  if (MsgpackReader reader(bytes, kMostElements); !reader.read(asked)) return reader.status();
  for (PeeredName& name : asked.upstreams) {
    model::Upstream& upstream = asked.proxy.upstreams.emplace_back();
    upstream.destination_name = std::move(name.service.name);
    upstream.destination_peer = std::move(name.peer);
  }
  auto proxy = std::make_shared<model::ServiceInstance>();
  proxy->kind = model::kConnectProxy;
  proxy->proxy = std::make_shared<const model::ConnectProxy>(std::move(asked.proxy));
  return Question{model::ListConfigEntries{}, to_read(std::move(asked.options)), {.proxy = std::move(proxy)}};
}

/// Addresses that somebody gives a service, and who has lost them.
struct ManualAddresses {
  model::VirtualAddressCommand command{};
  Call call{};

  static Result<Change> read_arguments(std::string_view bytes);
  static void write_arguments(std::string& out, const model::Command& given, const Call& by);
  static void write(std::string& out, const model::Outcome& outcome, Losing) {
    std::vector<PeeredName> losers;
    if (outcome.details)
      for (const std::string& name : std::get<model::Names>(outcome.details->value()))
        losers.push_back({{name}});
    writer_of(out).map(2);
    writer_of(out).field("Found", outcome.result);
    writer_of(out).field("UnassignedFrom", losers);
  }
  static Result<model::Outcome> read(std::string_view bytes, Losing) {
    Meta none;
    model::Outcome outcome;
    std::vector<PeeredName> losers;
    if (Status status = read_reply(bytes, "Found", outcome.result, none); !status.ok()) return status;
    if (Status status = read_reply(bytes, "UnassignedFrom", losers, none); !status.ok()) return status;
    model::Names names;
    for (PeeredName& loser : losers) names.push_back(std::move(loser.service.name));
    if (outcome.result) outcome.details = std::make_shared<const model::SharedAnswer>(std::move(names));
    return outcome;
  }
};
template <class Archive, codec::Described<ManualAddresses> R>
void describe(Archive& archive, R& arguments) {
  archive.field("Datacenter", arguments.call.datacenter);
  archive.field("ManualVIPs", arguments.command.addresses);
  archive.field("Service", arguments.command.service);
  archive.field("Token", arguments.call.token);
}
Result<Change> ManualAddresses::read_arguments(std::string_view bytes) {
  ManualAddresses arguments;
  if (MsgpackReader reader(bytes, kMostElements); !reader.read(arguments)) return reader.status();
  return Change{std::move(arguments.command), std::move(arguments.call)};
}
void ManualAddresses::write_arguments(std::string& out, const model::Command& given, const Call& by) {
  codec::append_msgpack(out, ManualAddresses{std::get<model::VirtualAddressCommand>(given), by});
}

// Other clusters. Consul's agents ask for peerings by gRPC; these two methods are ours.

struct PeeringRows {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.field("Peerings", std::get<model::Peerings>(answer.value()));
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    model::Peerings rows;
    if (Status status = read_reply(bytes, "Peerings", rows, meta); !status.ok()) return status;
    std::erase(rows, nullptr);
    return make_answer(meta, std::move(rows));
  }
};

Result<Change> read_peering_change(std::string_view bytes) {
  std::map<std::string, std::string> arguments;
  if (Status status = codec::from_msgpack(bytes, arguments); !status.ok()) return status;
  Result<model::Command> command = model::decode_command(arguments["Entry"], nullptr, kMostElements);
  if (!command.ok() || !std::holds_alternative<model::PeeringCommand>(*command))
    return invalid_argument("this is no change of a peering");
  return Change{*std::move(command), {.token = arguments["Token"]}};
}
void write_peering_change(std::string& out, const model::Command& command, const Call& call) {
  codec::append_msgpack(
      out, std::map<std::string, std::string>{{"Entry", model::encode(command)}, {"Token", call.token}});
}

/// {Services: their names}
struct NamedServices {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    std::vector<model::ServiceKey> services;
    for (const std::string& name : std::get<model::Names>(answer.value())) services.push_back({name});
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.field("Services", services);
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    ReplyMeta meta;
    std::vector<model::ServiceKey> services;
    if (Status status = read_reply(bytes, "Services", services, meta); !status.ok()) return status;
    model::Names names;
    for (model::ServiceKey& service : services) names.push_back(std::move(service.name));
    return make_answer(meta, std::move(names));
  }
};

/// {Services: names by peer}, which mesh gateways open ways for: none, since no peer ever connects.
struct NoExports {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("Services");
    writer.map(0);
    write_meta(writer, answer.meta);
  }
};

// What transparent proxies may be asked to connect to. The method says among what.

using Among = model::ListUpstreams::Among;

Result<Question> read_upstreams(std::string_view bytes, Among among) {
  Result<Question> question = read_question<model::ListUpstreams>(bytes);
  if (!question.ok()) return question;
  auto& query = std::get<model::ListUpstreams>(question->query);
  if (among != Among::kImported && query.service.empty()) return invalid_argument(std::string(kNoService));
  query.among = among;
  return question;
}

template <Among kAmong>
constexpr QueryMethod upstreams(std::string_view name) {
  QueryMethod method = question<model::ListUpstreams, NamedServices>(
      name, [](const model::Query& query) { return std::get<model::ListUpstreams>(query).among == kAmong; });
  method.read_arguments = [](std::string_view bytes) { return read_upstreams(bytes, kAmong); };
  return method;
}

// The cluster.

struct AutopilotSettings {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    writer_of(out).value(std::get<model::AutopilotConfigs>(answer.value()).front());
  }
  static Result<model::Answer> read(std::string_view bytes, const model::Query&) {
    auto config = std::make_shared<model::AutopilotConfig>();
    if (Status status = codec::from_msgpack(bytes, *config); !status.ok())
      return makes_no_sense(status.message());
    return make_answer(kBareMeta, model::AutopilotConfigs{std::move(config)});
  }
};

using FederationRows = Rows<"States", model::FederationStates, model::FederationStatePtr>;

/// {State}, nil if there is none.
struct OneFederationState {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& states = std::get<model::FederationStates>(answer.value());
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.field("State", states.empty() ? model::FederationStatePtr() : states.front());
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
};
/// {DatacenterNodes: gateways by datacenter}
struct MeshGateways {
  static void write(std::string& out, const model::Answer& answer, const Showing&) {
    const auto& states = std::get<model::FederationStates>(answer.value());
    MsgpackWriter writer = writer_of(out);
    writer.map(1 + kMetaMembers);
    writer.raw("DatacenterNodes");
    writer.map(states.size());
    for (const model::FederationStatePtr& state : states)
      writer.field(state->datacenter, state->mesh_gateways);
    write_meta(writer, answer.meta, answer.shared->filtered());
  }
};

/// How much there is of what, in one datacenter.
struct Usage {
  static constexpr std::string_view kMeshKinds[] = {"api-gateway",   "connect-native",
                                                    "connect-proxy", "ingress-gateway",
                                                    "mesh-gateway",  "terminating-gateway"};
  /// The last three are ours.
  static constexpr std::pair<std::string_view, std::string_view> kFields[] = {
      {"Nodes", "nodes"},
      {"Services", "services"},
      {"ServiceInstances", "instances"},
      {"BillableServiceInstances", "billable"},
      {"Checks", "checks"},
      {"KVCount", "keys"},
      {"Sessions", "sessions"}};
  std::map<std::string_view, std::uint64_t> counts;

  static void write(std::string& out, const model::Answer& answer, const Showing& showing);
  static Result<model::Answer> read(std::string_view bytes, const model::Query&);
};
template <class Archive, codec::Described<Usage> R>
void describe(Archive& archive, R& usage) {
  auto counts = usage.counts;
  std::map<std::string, std::uint64_t> mesh;
  for (const std::string_view kind : Usage::kMeshKinds) mesh.emplace(kind, counts[kind]);
  archive.field("ConnectServiceInstances", mesh);
  for (const auto& [field, of] : Usage::kFields) archive.field(field, counts[of]);
  for (const std::string_view kind : Usage::kMeshKinds) counts[kind] = mesh[std::string(kind)];
  if constexpr (!std::is_const_v<R>) usage.counts = std::move(counts);
}
void Usage::write(std::string& out, const model::Answer& answer, const Showing& showing) {
  Usage usage;
  for (const model::Count& count : std::get<model::Counts>(answer.value()))
    usage.counts[count.of] = count.number;
  MsgpackWriter writer = writer_of(out);
  writer.map(1 + kMetaMembers);
  writer.field("Usage", std::map<std::string, Usage>{{showing.datacenter, usage}});
  write_meta(writer, answer.meta);
}
Result<model::Answer> Usage::read(std::string_view bytes, const model::Query&) {
  Meta meta;
  std::map<std::string, Usage> all;
  if (Status status = read_reply(bytes, "Usage", all, meta); !status.ok()) return status;
  if (all.empty()) return makes_no_sense("nothing is counted");
  model::Counts found;
  for (const auto& [of, number] : all.begin()->second.counts) found.push_back({of, number});
  return make_answer(meta, std::move(found));
}

constexpr QueryMethod kClusterQueries[] = {
    question<model::ListGatewayServices, GatewayRows>("Catalog.GatewayServices"),
    question<model::CompileChain, Chain>("DiscoveryChain.Get"),
    question<model::ListFederationStates, ShownOnly<OneFederationState>>("FederationState.Get", never),
    question<model::ListFederationStates, FederationRows>("FederationState.List"),
    question<model::ListFederationStates, ShownOnly<MeshGateways>>("FederationState.ListMeshGateways", never),
    question<model::ListNodeDetails, ShownOnly<CatalogOverview>>("Internal.CatalogOverview", never),
    question<model::ListGatewayInstances, GatewayDump>("Internal.GatewayServiceDump"),
    {"Internal.ServiceTopology", kIndexOf<model::GetTopology, model::Query>, nullptr, read_topology,
     write_question<model::GetTopology>, &ServiceTopology::write, &ServiceTopology::read},
    question<model::GetAutopilotConfig, AutopilotSettings>("Operator.AutopilotGetConfiguration"),
    question<model::CountRecords, Usage>("Operator.Usage"),
    {"ConfigEntry.ResolveServiceConfig", kIndexOf<model::ListConfigEntries, model::Query>, never,
     &CentralConfig::read, write_question<model::ListConfigEntries>, &CentralConfig::write,
     &ShownOnly<CentralConfig>::read},
    question<model::ListExportedServices, NamedServices>("Internal.ExportedServicesForPeer"),
    question<model::ListExportedServices, ShownOnly<NoExports>>("Internal.ExportedPeeredServices", never),
    upstreams<Among::kServices>("Internal.IntentionUpstreams"),
    upstreams<Among::kDestinations>("Internal.IntentionUpstreamsDestination"),
    upstreams<Among::kImported>("Internal.PeeredUpstreams"),
    question<model::ListPeerings, PeeringRows>("Peering.List"),
};

constexpr ChangeMethod kClusterChanges[] = {
    {"Internal.AssignManualServiceVIPs", kIndexOf<model::VirtualAddressCommand, model::Command>, "", nullptr,
     &ManualAddresses::read_arguments, &ManualAddresses::write_arguments, &ManualAddresses::write,
     &ManualAddresses::read},
    {"Peering.Apply", kIndexOf<model::PeeringCommand, model::Command>, "", nullptr, read_peering_change,
     write_peering_change, &Done::write, &Done::read},
};

}  // namespace

std::span<const QueryMethod> cluster_query_methods() { return kClusterQueries; }
std::span<const ChangeMethod> cluster_change_methods() { return kClusterChanges; }

// --- chain method ------------------------------------------------------------------------------------------
// A discovery chain as it is read from a server's reply. It is written as lib/model/mesh/discovery_chain.h
// shows it.

namespace {

/// A record of a configuration entry, which stands there behind the fields of `path`.
model::EntryPart to_entry_part(const codec::Opaque& record, std::string_view kind,
                               std::initializer_list<std::string_view> path) {
  auto holder = std::make_shared<model::ConfigEntry>();
  holder->kind = model::find_config_kind(kind);
  const model::Shape* shape = holder->kind->shape;
  for (const std::string_view field : path) shape = shape->find(field)->shape;
  auto tree = codec::parse_json(record.json);
  if (!tree.ok() || tree->root().kind() != codec::Kind::kObject) return {nullptr, {*shape, nullptr}};
  std::vector<std::string> unknown;  // of a later version
  Result<hcl::Value> content = model::read_content(tree->root(), *shape, unknown);
  if (content.ok()) holder->content = *std::move(content);
  return {holder, {*shape, &holder->content}};
}

struct BranchForm {
  codec::Opaque definition;
  double weight = 0;
  std::string next;
};
template <class Archive>
void describe(Archive& archive, BranchForm& form) {
  archive.field("Definition", form.definition);
  archive.field("NextNode", form.next);
  archive.field("Weight", form.weight);
}

struct FailoverForm {
  model::ChainNode* node = nullptr;
};
template <class Archive>
void describe(Archive& archive, FailoverForm& form) {
  codec::Opaque policy;
  archive.field("Policy", policy);
  archive.field("Targets", form.node->failover);
  form.node->failover_policy = to_entry_part(policy, model::kServiceResolver, {"Failover", "Policy"});
}

struct ResolverForm {
  model::ChainNode* node = nullptr;
};
template <class Archive>
void describe(Archive& archive, ResolverForm& form) {
  FailoverForm failover{form.node};
  archive.duration("ConnectTimeout", form.node->connect_timeout);
  archive.field("Default", form.node->is_default);
  archive.field("Failover", failover);
  archive.duration("RequestTimeout", form.node->request_timeout);
  archive.field("Target", form.node->target);
}

struct ChainNodeForm {
  model::ChainNode node;
};
template <class Archive>
void describe(Archive& archive, ChainNodeForm& form) {
  codec::Opaque balancer;
  ResolverForm resolver{&form.node};
  archive.field("LoadBalancer", balancer);
  archive.field("Name", form.node.name);
  archive.field("Resolver", resolver);
  for (const auto& [field, kind] :
       {std::pair("Routes", model::kServiceRouter), std::pair("Splits", model::kServiceSplitter)}) {
    std::vector<BranchForm> branches;
    archive.field(field, branches);
    for (BranchForm& branch : branches)
      form.node.branches.push_back(
          {to_entry_part(branch.definition, kind, {field}), branch.weight, std::move(branch.next)});
  }
  archive.field("Type", form.node.type);
  form.node.load_balancer = to_entry_part(balancer, model::kServiceResolver, {"LoadBalancer"});
}

struct SubsetForm {
  model::ChainTarget* target = nullptr;
};
template <class Archive>
void describe(Archive& archive, SubsetForm& form) {
  archive.field("Filter", form.target->filter);
  archive.field("OnlyPassing", form.target->only_passing);
}

struct TargetForm {
  model::ChainTarget target;
};
template <class Archive>
void describe(Archive& archive, TargetForm& form) {
  model::ChainTarget& target = form.target;
  model::MeshGateway gateway;
  model::TransparentProxy transparent;
  SubsetForm subset{&target};
  archive.duration("ConnectTimeout", target.connect_timeout);
  archive.field("Datacenter", target.datacenter);
  archive.field("External", target.external);
  archive.field("ID", target.id);
  archive.field("MeshGateway", gateway);
  archive.field("Name", target.name);
  archive.field("Peer", target.peer);
  archive.field("SNI", target.sni);
  archive.field("Service", target.service);
  archive.field("ServiceSubset", target.subset);
  archive.field("Subset", subset);
  archive.field("TransparentProxy", transparent);
  target.mesh_gateway = std::move(gateway.mode);
  target.dialed_directly = transparent.dialed_directly;
}

struct ChainForm {
  model::DiscoveryChain chain;
};
template <class Archive>
void describe(Archive& archive, ChainForm& form) {
  model::DiscoveryChain& chain = form.chain;
  std::vector<codec::Opaque> extensions;
  std::map<std::string, ChainNodeForm> nodes;
  std::map<std::string, TargetForm> targets;
  archive.field("AutoVirtualIPs", chain.virtual_addresses);
  archive.field("CustomizationHash", chain.customization);
  archive.field("Datacenter", chain.datacenter);
  archive.field("Default", chain.is_default);
  archive.field("EnvoyExtensions", extensions);
  archive.field("ManualVirtualIPs", chain.manual_addresses);
  archive.field("Nodes", nodes);
  archive.field("Protocol", chain.protocol);
  archive.field("ServiceMeta", chain.meta);
  archive.field("ServiceName", chain.service);
  archive.field("StartNode", chain.start);
  archive.field("Targets", targets);
  chain.has_virtual_address = !chain.virtual_addresses.empty();
  for (const codec::Opaque& each : extensions)
    chain.extensions.push_back(to_entry_part(each, model::kServiceDefaults, {"EnvoyExtensions"}));
  for (auto& [key, each] : nodes) chain.nodes.emplace(key, std::move(each.node));
  for (auto& [key, each] : targets) chain.targets.emplace(key, std::move(each.target));
}

}  // namespace

Result<model::Answer> read_chain(std::string_view bytes, const model::Query& /*query*/) {
  Meta meta;
  ChainForm form;
  if (Status status = read_reply(bytes, "Chain", form, meta); !status.ok()) return status;
  return make_answer(
      meta, model::DiscoveryChains{std::make_shared<const model::DiscoveryChain>(std::move(form.chain))});
}

}  // namespace discovery::rpc
