#include "lib/agent/remote_mesh/mesh_answers.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/agent/remote/answers.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/chain_form.h"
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

struct ChainResponseForm {
  model::ChainForm chain;
};
template <class Archive>
void describe(Archive& archive, ChainResponseForm& form) {
  archive.field("Chain", form.chain);
}

bool has_valid_links(const model::DiscoveryChain& chain, const model::ChainNode& node) {
  const auto is_target = [&](const std::string& id) { return chain.targets.contains(id); };
  const auto leads_on = [&](const model::ChainBranch& branch) { return chain.nodes.contains(branch.next); };
  if (node.type == "resolver")
    return is_target(node.target) && std::all_of(node.failover.begin(), node.failover.end(), is_target);
  return !node.branches.empty() && std::all_of(node.branches.begin(), node.branches.end(), leads_on);
}

template <class Rows>
Result<model::Value> to_value(Result<Rows> rows) {
  if (!rows.ok()) return rows.status();
  return model::Value(*std::move(rows));
}

}  // namespace

Result<model::Value> decode_with_mesh(const model::Query& query, int status, std::string_view body) {
  if (std::holds_alternative<model::GetAuthority>(query)) return to_value(decode_roots(body));
  if (std::holds_alternative<model::MatchIntentions>(query)) return to_value(decode_intention_match(body));
  if (std::holds_alternative<model::CompileChain>(query)) return to_value(decode_chain(body));
  if (std::holds_alternative<model::ListTrustBundles>(query)) return to_value(decode_trust_bundles(body));
  if (const auto* entry = std::get_if<model::GetConfigEntry>(&query)) {
    if (status == 404) return model::Value(model::ConfigEntries());
    return to_value(decode_config_entry(entry->kind, body));
  }
  return decode_answer(query, status, body);
}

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
  if (matches.size() != 1) return makes_no_sense("expected the intentions of exactly one service");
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
  auto chain = std::make_shared<model::DiscoveryChain>(model::to_chain(std::move(response.chain), status));
  if (!status.ok()) return makes_no_sense(status.message());
  if (!chain->nodes.contains(chain->start)) return makes_no_sense("the chain has no start node");
  for (const auto& [key, node] : chain->nodes) {
    if (!has_valid_links(*chain, node))
      return makes_no_sense("the chain's node " + key + " refers to an unknown node or target");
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
