#include "lib/cluster/state/config_graph.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/field_checks.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/query.h"

namespace discovery::state {
namespace {

using model::ConfigEntry;
using model::ConfigEntryPtr;
using model::Part;
using model::checks::kAnyName;

/// Chains are tried out for what they say, not for where they lead.
constexpr std::string_view kAnyDatacenter = "dc1";

/// In the order in which a request passes them.
constexpr std::string_view kKindsOnTheWay[] = {model::kServiceRouter, model::kServiceSplitter,
                                               model::kServiceResolver};

/// How a resolver leads out of this datacenter; null if it does not.
const char* way_out(const ConfigEntry& resolver) {
  const Part redirect = resolver.root().record("Redirect");
  if (redirect && redirect.has("Datacenter")) return "datacenter resolver redirect";
  if (redirect && redirect.has("Peer")) return "peer resolver redirect";
  for (const auto& [subset, failover] : resolver.root().record_map("Failover")) {
    bool leaves = failover.has("Datacenters");
    for (const Part& target : failover.records("Targets")) leaves = leaves || target.has("Datacenter");
    if (leaves) return "datacenter failover";
  }
  return nullptr;
}

bool is_failover(const model::DiscoveryChain& chain, const std::string& target) {
  for (const auto& [name, node] : chain.nodes) {
    if (std::count(node.failover.begin(), node.failover.end(), target) != 0) return true;
  }
  return false;
}

bool has_permissions(const ConfigEntry& intentions) {
  const std::vector<Part> sources = intentions.root().records("Sources");
  return std::any_of(sources.begin(), sources.end(),
                     [](const Part& source) { return !source.records("Permissions").empty(); });
}

std::set<std::string> jwt_providers(const ConfigEntry& intentions) {
  std::set<std::string> names;
  const auto add = [&](const Part& requirement) {
    for (const Part& provider : requirement.records("Providers")) names.emplace(provider.text("Name"));
  };
  add(intentions.root().record("JWT"));
  for (const Part& source : intentions.root().records("Sources")) {
    for (const Part& permission : source.records("Permissions")) add(permission.record("JWT"));
  }
  return names;
}

class Graph {
 public:
  Graph(const Transaction& tx, const model::ConfigKind& kind, std::string_view name,
        const ConfigEntryPtr& wanted)
      : tx_(tx),
        kind_(kind),
        name_(lower(name)),
        wanted_(wanted),
        find_([this](std::string_view of_kind, std::string_view of_name) {
          if (of_kind == kind_.name && lower(of_name) == name_) return wanted_;
          return find_config_entry(tx_, of_kind, of_name);
        }) {}

  /// Looks at all that the entry has to do with.
  Status check() {
    if (kind_.name == model::kExportedServices) return check_exports();
    collect();
    for (const ConfigEntryPtr& ingress : ingresses_) {
      for (std::string& service : model::linked_services(*ingress)) {
        if (service != kAnyName) services_.insert(std::move(service));
      }
    }
    for (const ConfigEntryPtr& intentions : intentions_) {
      // Other chains cannot be wrong, and there may be thousands of them.
      if (has_permissions(*intentions) || is_routed(intentions->name)) services_.insert(intentions->name);
    }
    for (const std::string& service : services_) {
      const auto chain = compile(service, find_);
      if (!chain.ok()) return chain.status();
      found_.emplace(service, Found{chain->protocol, chain->nodes.at(chain->start).type});
      if (!is_exported(service)) continue;
      if (Status status = check_exported(service, *chain); !status.ok()) return status;
    }
    if (Status status = check_ingresses(); !status.ok()) return status;
    return check_intentions();
  }

 private:
  struct Found {
    std::string protocol;
    std::string first_node;
  };

  static Result<model::DiscoveryChain> compile(const std::string& service, const model::FindEntry& find) {
    return model::compile_chain({service, std::string(kAnyDatacenter), "any.consul"}, find);
  }

  bool is_routed(std::string_view service) const {
    return find_(model::kServiceRouter, service) || find_(model::kServiceSplitter, service) ||
           find_(model::kServiceResolver, service);
  }

  /// Whether another cluster is shown a service. `*` stands for those with a chain of their own, and for the
  /// name of the entry if that is written.
  bool is_exported(std::string_view service) const {
    const ConfigEntryPtr exports = find_(model::kExportedServices, "default");
    if (!exports) return false;
    const bool among_all = lower(service) == name_ ? wanted_ != nullptr : is_routed(service);
    for (const Part& one : exports->root().records("Services")) {
      if (one.text("Name") != service && !(among_all && one.text("Name") == kAnyName)) continue;
      for (const Part& consumer : one.records("Consumers")) {
        if (consumer.has("Peer")) return true;
      }
    }
    return false;
  }

  /// Chains are not compiled for this: one that is broken does not keep its service from being shown.
  Status check_exports() {
    collect_routed();
    for (const std::string& service : services_) {
      if (!is_exported(service)) continue;
      if (Status status = check_stays_here(service); !status.ok()) return status;
    }
    return {};
  }

  /// Other clusters reach what is here only. All resolvers count that entries name on the way, used or not.
  Status check_stays_here(const std::string& service) const {
    std::set<std::string> seen{service};
    std::vector<std::string> names{service};
    for (const std::string_view kind : kKindsOnTheWay) {
      for (std::size_t at = 0; at < (kind == model::kServiceRouter ? 1 : names.size()); ++at) {
        const ConfigEntryPtr entry = find_(kind, names[at]);
        if (!entry) continue;
        if (const char* const way = kind == model::kServiceResolver ? way_out(*entry) : nullptr)
          return refused("peer exported service " + base::go_quote(service) + " contains cross-" + way);
        for (const std::string& linked : model::linked_services(*entry)) {
          if (seen.insert(linked).second) names.push_back(linked);
        }
      }
    }
    return {};
  }

  /// Other clusters know whom they speak to by what they were told.
  Status check_exported(const std::string& service, const model::DiscoveryChain& chain) const {
    if (Status status = check_stays_here(service); !status.ok()) return status;
    if (model::is_http_like(chain.protocol)) return {};
    const auto before = compile(service, [this](std::string_view kind, std::string_view name) {
      return find_config_entry(tx_, kind, name);
    });
    if (!before.ok()) return before.status();
    for (const auto& one : chain.targets) {
      const bool known = std::any_of(before->targets.begin(), before->targets.end(), [&](const auto& old) {
        return old.second.service == one.second.service && old.second.datacenter == one.second.datacenter &&
               !is_failover(*before, old.first);
      });
      if (known || is_failover(chain, one.first)) continue;
      return refused("peer exported service " + base::go_quote(service) +
                     " uses protocol=" + base::go_quote(chain.protocol) +
                     " and cannot introduce new discovery chain targets like " + base::go_quote(one.first));
    }
    return {};
  }

  /// The entries of a kind as they will be.
  model::ConfigEntries entries_of(std::string_view kind) const {
    model::ConfigEntries entries = config_entries_of(tx_, kind);
    if (kind != kind_.name) return entries;
    std::erase_if(entries, [&](const ConfigEntryPtr& entry) { return lower(entry->name) == name_; });
    if (wanted_) entries.push_back(wanted_);
    return entries;
  }

  void collect_routed() {
    for (const std::string_view kind : kKindsOnTheWay) {
      for (const ConfigEntryPtr& entry : entries_of(kind)) services_.insert(entry->name);
    }
  }

  void collect() {
    if (kind_.name == model::kServiceIntentions) {
      if (wanted_) intentions_.push_back(wanted_);
    } else if (kind_.name == model::kIngressGateway) {
      if (wanted_) ingresses_.push_back(wanted_);
    } else if (kind_.name == model::kProxyDefaults) {
      collect_routed();
      ingresses_ = entries_of(model::kIngressGateway);
      intentions_ = entries_of(model::kServiceIntentions);
    } else if (kind_.name != model::kMesh) {
      // Also for kinds that have no part in chains: Consul's servers refuse them beside a broken one.
      const std::string own(wanted_ ? wanted_->name : name_);
      services_.insert(own);
      // The chain of any other service depends only on its defaults, and was checked when those were written.
      std::set<std::string> destinations{name_};
      for (const std::string_view kind : {model::kServiceRouter, model::kServiceSplitter,
                                          model::kServiceResolver, model::kIngressGateway}) {
        for (const ConfigEntryPtr& entry : entries_of(kind)) {
          if (kind != model::kIngressGateway) destinations.insert(lower(entry->name));
          const std::vector<std::string> linked = model::linked_services(*entry);
          if (std::find(linked.begin(), linked.end(), own) == linked.end()) continue;
          if (kind == model::kIngressGateway) {
            ingresses_.push_back(entry);
          } else {
            services_.insert(entry->name);
          }
        }
      }
      for (const std::string& destination : destinations) {
        if (ConfigEntryPtr entry = find_(model::kServiceIntentions, destination))
          intentions_.push_back(std::move(entry));
      }
    }
  }

  Status check_ingresses() const {
    const bool strictly = kind_.name == model::kIngressGateway;
    for (const ConfigEntryPtr& ingress : ingresses_) {
      for (const Part& listener : ingress->root().records("Listeners")) {
        const std::string_view expected = listener.text("Protocol");
        for (const Part& service : listener.records("Services")) {
          const auto found = found_.find(std::string(service.text("Name")));
          if (found == found_.end() || found->second.protocol == expected) continue;
          // Behind a port for any protocol there may be one that more is known of.
          if (!strictly && expected == "tcp" && found->second.first_node == "resolver") continue;
          return refused("service " + base::go_quote(found->first) + " has protocol " +
                         base::go_quote(found->second.protocol) +
                         ", which does not match defined listener protocol " + base::go_quote(expected));
        }
      }
    }
    return {};
  }

  Status check_intentions() const {
    for (const ConfigEntryPtr& intentions : intentions_) {
      if (intentions->name == kAnyName || !has_permissions(*intentions)) continue;
      const std::string& protocol = found_.at(intentions->name).protocol;
      if (model::is_http_like(protocol)) continue;
      return refused("service " + base::go_quote(intentions->name) + " has protocol " +
                     base::go_quote(protocol) + ", which is incompatible with L7 intentions permissions");
    }
    return {};
  }

  const Transaction& tx_;
  const model::ConfigKind& kind_;
  const std::string name_;
  const ConfigEntryPtr& wanted_;
  const model::FindEntry find_;
  std::set<std::string> services_;  ///< whose chains are looked at
  model::ConfigEntries ingresses_;
  model::ConfigEntries intentions_;
  std::map<std::string, Found> found_;
};

Status check_permissive_tls(const Transaction& tx, const ConfigEntry& wanted, const ConfigEntryPtr& before) {
  const auto is_permissive = [](const ConfigEntry& entry) {
    return entry.root().text("MutualTLSMode") == "permissive";
  };
  if (!is_permissive(wanted) || (before && is_permissive(*before))) return {};
  const ConfigEntryPtr mesh = find_config_entry(tx, model::kMesh, "mesh");
  if (mesh && mesh->root().flag("AllowEnablingPermissiveMutualTLS")) return {};
  return refused(
      "cannot set MutualTLSMode=permissive because AllowEnablingPermissiveMutualTLS=false in the mesh config "
      "entry");
}

Status check_other_gateway(const Transaction& tx, const model::ConfigKind& kind, std::string_view name) {
  const std::string_view other =
      kind.name == model::kIngressGateway ? model::kTerminatingGateway : model::kIngressGateway;
  if (!find_config_entry(tx, other, name)) return {};
  return refused("cannot create a " + base::go_quote(kind.name) + " config entry with name " +
                 base::go_quote(name) + ", a " + base::go_quote(other) +
                 " config entry with that name already exists");
}

Status check_jwt_providers(const Transaction& tx, const ConfigEntry& intentions) {
  std::vector<std::string> missing;
  for (const std::string& name : jwt_providers(intentions)) {
    if (!find_config_entry(tx, model::kJwtProvider, name))
      missing.push_back("Referenced JWT Provider does not exist. Provider Name: " + name);
  }
  return missing.empty() ? Status() : refused(base::join_errors(missing));
}

Status check_unused(const Transaction& tx, const std::string& provider) {
  for (const ConfigEntryPtr& intentions : config_entries_of(tx, model::kServiceIntentions)) {
    if (!jwt_providers(*intentions).contains(provider)) continue;
    return refused("cannot delete jwt provider config entry referenced by an intention. Provider name: " +
                   provider + ", intention name: " + intentions->name);
  }
  return {};
}

}  // namespace

Status check_config_graph(const Transaction& tx, const model::ConfigKind& kind, std::string_view name,
                          const ConfigEntryPtr& wanted, const ConfigEntryPtr& before) {
  Status status;
  if (wanted && (kind.name == model::kProxyDefaults || kind.name == model::kServiceDefaults)) {
    status = check_permissive_tls(tx, *wanted, before);
  } else if (kind.name == model::kIngressGateway || kind.name == model::kTerminatingGateway) {
    status = check_other_gateway(tx, kind, name);
  } else if (wanted && kind.name == model::kServiceIntentions) {
    status = check_jwt_providers(tx, *wanted);
  } else if (!wanted && kind.name == model::kJwtProvider) {
    status = check_unused(tx, before->name);
  }
  return status.ok() ? Graph(tx, kind, name, wanted).check() : status;
}

}  // namespace discovery::state
