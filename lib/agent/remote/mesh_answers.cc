#include "lib/agent/remote/mesh_answers.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/agent/remote/answers.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/peering.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::remote {
namespace {

struct RootsForm {
  std::string trust_domain;
  std::vector<model::CaRoot> roots;
};
template <class Archive>
void describe(Archive& archive, RootsForm& form) {
  archive.field("TrustDomain", form.trust_domain);
  archive.field("Roots", form.roots);
}

struct DecisionForm {
  bool authorized = false;
  std::string reason;
};
template <class Archive>
void describe(Archive& archive, DecisionForm& form) {
  archive.field("Authorized", form.authorized);
  archive.field("Reason", form.reason);
}

struct SubsetForm {
  model::ChainTarget& target;
};
template <class Archive>
void describe(Archive& archive, SubsetForm& form) {
  archive.field("Filter", form.target.filter);
  archive.field("OnlyPassing", form.target.only_passing);
}

struct ChainTargetForm {
  model::ChainTarget target;
};
template <class Archive>
void describe(Archive& archive, ChainTargetForm& form) {
  model::ChainTarget& target = form.target;
  model::MeshGateway gateway;
  model::TransparentProxy transparent;
  SubsetForm subset{target};
  archive.field("ID", target.id);
  archive.field("Service", target.service);
  archive.field("ServiceSubset", target.subset);
  archive.field("Datacenter", target.datacenter);
  archive.field("Peer", target.peer);
  archive.field("MeshGateway", gateway);
  archive.field("Subset", subset);
  archive.field("TransparentProxy", transparent);
  archive.duration("ConnectTimeout", target.connect_timeout);
  archive.field("External", target.external);
  archive.field("SNI", target.sni);
  archive.field("Name", target.name);
  target.mesh_gateway = gateway.mode;
  target.dialed_directly = transparent.dialed_directly;
}

struct BranchForm {
  codec::Opaque definition;
  double weight = 0;
  std::string next;
};
template <class Archive>
void describe(Archive& archive, BranchForm& form) {
  archive.field("Definition", form.definition);
  archive.field("Weight", form.weight);
  archive.field("NextNode", form.next);
}

struct ChainNodeForm {
  model::ChainNode node;
  std::vector<BranchForm> routes, splits;
  codec::Opaque load_balancer, failover_policy;
};
struct FailoverForm {
  ChainNodeForm& parent;
};
template <class Archive>
void describe(Archive& archive, FailoverForm& form) {
  archive.field("Targets", form.parent.node.failover);
  archive.field("Policy", form.parent.failover_policy);
}
struct ResolverForm {
  ChainNodeForm& parent;
};
template <class Archive>
void describe(Archive& archive, ResolverForm& form) {
  model::ChainNode& node = form.parent.node;
  FailoverForm failover{form.parent};
  archive.field("Default", node.is_default);
  archive.duration("ConnectTimeout", node.connect_timeout);
  archive.duration("RequestTimeout", node.request_timeout);
  archive.field("Target", node.target);
  archive.field("Failover", failover);
}
template <class Archive>
void describe(Archive& archive, ChainNodeForm& form) {
  ResolverForm resolver{form};
  archive.field("Type", form.node.type);
  archive.field("Name", form.node.name);
  archive.field("Routes", form.routes);
  archive.field("Splits", form.splits);
  archive.field("Resolver", resolver);
  archive.field("LoadBalancer", form.load_balancer);
}

struct ChainForm {
  model::DiscoveryChain chain;
  std::vector<codec::Opaque> extensions;
  std::map<std::string, ChainNodeForm> nodes;
  std::map<std::string, ChainTargetForm> targets;
};
template <class Archive>
void describe(Archive& archive, ChainForm& form) {
  archive.field("ServiceName", form.chain.service);
  archive.field("Datacenter", form.chain.datacenter);
  archive.field("CustomizationHash", form.chain.customization);
  archive.field("Default", form.chain.is_default);
  archive.field("Protocol", form.chain.protocol);
  archive.field("ServiceMeta", form.chain.meta);
  archive.field("EnvoyExtensions", form.extensions);
  archive.field("StartNode", form.chain.start);
  archive.field("Nodes", form.nodes);
  archive.field("Targets", form.targets);
  archive.field("AutoVirtualIPs", form.chain.virtual_addresses);
  archive.field("ManualVirtualIPs", form.chain.manual_addresses);
}
struct ChainResponseForm {
  ChainForm chain;
};
template <class Archive>
void describe(Archive& archive, ChainResponseForm& form) {
  archive.field("Chain", form.chain);
}

/// Reads a record that a chain quotes from `field` of an entry of `kind`. Sets `status` on failure.
model::EntryPart quoted_part(std::string_view kind, std::string_view field, const codec::Opaque& record,
                             Status& status) {
  const model::ShapeField& shape = *model::find_config_kind(kind)->shape->find(field);
  model::EntryPart absent{nullptr, {*shape.shape, nullptr}};
  if (!record.json.starts_with('{')) return absent;
  const bool is_list = shape.type == model::ShapeField::Type::kRecords;
  const auto entries = decode_config_entry(
      kind, "{\"" + std::string(field) + "\":" + (is_list ? "[" + record.json + "]" : record.json) + "}");
  if (!entries.ok()) {
    status = entries.status();
    return absent;
  }
  const model::Part root = entries->front()->root();
  const std::vector<model::Part> parts = is_list ? root.records(field) : std::vector{root.record(field)};
  return parts.empty() ? absent : model::EntryPart{entries->front(), parts.front()};
}

bool has_valid_links(const model::DiscoveryChain& chain, const model::ChainNode& node) {
  const auto is_target = [&](const std::string& id) { return chain.targets.contains(id); };
  const auto leads_on = [&](const model::ChainBranch& branch) { return chain.nodes.contains(branch.next); };
  if (node.type == "resolver")
    return is_target(node.target) && std::all_of(node.failover.begin(), node.failover.end(), is_target);
  return !node.branches.empty() && std::all_of(node.branches.begin(), node.branches.end(), leads_on);
}

}  // namespace

Result<model::Authorities> decode_roots(std::string_view body) {
  RootsForm form;
  if (Status status = read(body, form); !status.ok()) return status;
  if (!form.trust_domain.ends_with(".consul")) return makes_no_sense("the CA has no trust domain");
  auto authority = std::make_shared<model::Authority>();
  authority->config.cluster_id = form.trust_domain.substr(0, form.trust_domain.rfind('.'));
  authority->roots = std::move(form.roots);
  return model::Authorities{std::move(authority)};
}

Result<model::TrustBundles> decode_trust_bundles(std::string_view body) {
  std::vector<model::TrustBundleForm> forms;
  if (Status status = read(body, forms); !status.ok()) return status;
  model::TrustBundles bundles;
  for (model::TrustBundleForm& form : forms)
    bundles.push_back(std::make_shared<const model::TrustBundle>(std::move(form.bundle)));
  return bundles;
}

Result<model::IntentionLists> decode_intention_match(std::string_view body) {
  std::map<std::string, model::Intentions> matches;
  if (Status status = read(body, matches); !status.ok()) return status;
  if (matches.size() != 1) return makes_no_sense("it is not the intentions of one service");
  model::Intentions& intentions = matches.begin()->second;
  for (const model::IntentionPtr& intention : intentions) {
    if (!intention || intention->source.empty()) return makes_no_sense("an intention has no source");
  }
  model::sort_by_precedence(intentions);
  return model::IntentionLists(matches.begin(), matches.end());
}

Result<model::DiscoveryChains> decode_chain(std::string_view body) {
  ChainResponseForm response;
  Status status = read(body, response);
  if (!status.ok()) return status;
  auto chain = std::make_shared<model::DiscoveryChain>(std::move(response.chain.chain));
  chain->has_virtual_address = !chain->virtual_addresses.empty();
  for (const codec::Opaque& extension : response.chain.extensions)
    chain->extensions.push_back(quoted_part(model::kServiceDefaults, "EnvoyExtensions", extension, status));
  for (auto& [id, form] : response.chain.targets) chain->targets[id] = std::move(form.target);
  for (auto& [key, form] : response.chain.nodes) {
    model::ChainNode& node = chain->nodes[key] = std::move(form.node);
    for (const BranchForm& route : form.routes)
      node.branches.push_back(
          {quoted_part(model::kServiceRouter, "Routes", route.definition, status), 0, route.next});
    for (const BranchForm& split : form.splits)
      node.branches.push_back({quoted_part(model::kServiceSplitter, "Splits", split.definition, status),
                               split.weight, split.next});
    node.load_balancer = quoted_part(model::kServiceResolver, "LoadBalancer", form.load_balancer, status);
    node.failover_policy = quoted_part(model::kProxyDefaults, "FailoverPolicy", form.failover_policy, status);
  }
  if (!status.ok()) return status;
  if (!chain->nodes.contains(chain->start)) return makes_no_sense("the chain has no start node");
  for (const auto& [key, node] : chain->nodes) {
    if (!has_valid_links(*chain, node)) return makes_no_sense("the chain's node " + key + " leads nowhere");
  }
  return model::DiscoveryChains{std::move(chain)};
}

Result<model::ConfigEntries> decode_config_entry(std::string_view kind, std::string_view body) {
  Result<codec::Tree> tree = codec::parse_json(body, kTolerant);
  if (!tree.ok()) return makes_no_sense(tree.status().message());
  std::vector<std::string> newer_fields;
  Result<model::ConfigEntry> entry = model::restore_config_entry(kind, tree->root(), newer_fields);
  if (!entry.ok()) return makes_no_sense(entry.status().message());
  return model::ConfigEntries{std::make_shared<const model::ConfigEntry>(*std::move(entry))};
}

Result<model::LeafPtr> decode_leaf(std::string_view body) {
  model::Leaf leaf;
  if (Status status = read(body, leaf); !status.ok()) return status;
  if (leaf.certificate.empty() || leaf.private_key.empty() || !model::parse_spiffe_id(leaf.uri))
    return makes_no_sense("the leaf lacks its certificate, key or SPIFFE ID");
  return std::make_shared<const model::Leaf>(std::move(leaf));
}

Result<std::optional<bool>> decode_default_decision(std::string_view body) {
  DecisionForm form;
  if (Status status = read(body, form); !status.ok()) return status;
  const bool by_default = form.reason.starts_with("Default") || form.reason.starts_with("ACLs disabled");
  return by_default ? std::optional(form.authorized) : std::nullopt;
}

}  // namespace discovery::remote
