// The DiscoveryChain RPC service.

#include "lib/model/mesh/discovery_chain.h"

#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/model/catalog/records.h"
#include "lib/model/config/config_entry.h"

namespace discovery::rpc {

template <>
struct QueryFields<model::CompileChain> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    constexpr codec::FieldOptions kOmitted{.omit_empty = true};
    model::MeshGateway gateway{query.mesh_gateway};
    archive.field("Name", query.service);
    archive.field("EvaluateInDatacenter", query.datacenter, kOmitted);
    archive.field("OverrideProtocol", query.protocol, kOmitted);
    archive.field("OverrideMeshGateway", gateway, kOmitted);
    archive.duration("OverrideConnectTimeout", query.connect_timeout, kOmitted);
    if constexpr (!std::is_const_v<R>) query.mesh_gateway = std::move(gateway.mode);
  }
};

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

Result<model::Answer> read_chain(std::string_view bytes, const model::Query& /*query*/) {
  Meta meta;
  ChainForm form;
  if (Status status = read_reply(bytes, "Chain", form, meta); !status.ok()) return status;
  return make_answer(
      meta, model::DiscoveryChains{std::make_shared<const model::DiscoveryChain>(std::move(form.chain))});
}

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

constexpr QueryMethod kDiscoveryChainQueries[] = {
    question<model::CompileChain, Chain>("DiscoveryChain.Get"),
};

}  // namespace

constinit const MethodTable kDiscoveryChainMethods{.queries = kDiscoveryChainQueries};

}  // namespace discovery::rpc
