#include "lib/model/mesh/discovery_chain.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <memory>
#include <set>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/model/config/field_checks.h"

namespace discovery::model {
namespace {

constexpr Duration kConnectTimeout = std::chrono::seconds(5);
constexpr std::string_view kDefaultProtocol = "tcp";
/// One may lead to the next.
constexpr std::size_t kMaxSplitters = 1000;

Status contradiction(std::string message) { return {Code::kFailedPrecondition, std::move(message)}; }

std::string or_else(std::string_view text, std::string_view otherwise) {
  return std::string(text.empty() ? otherwise : text);
}

/// Changes of headers, of which those of `stronger` count where both speak of a header.
hcl::Value merge_headers(const hcl::Value* weaker, const hcl::Value* stronger) {
  if (weaker == nullptr || stronger == nullptr) {
    const hcl::Value* const only = weaker == nullptr ? stronger : weaker;
    return only == nullptr ? hcl::Value() : *only;
  }
  hcl::Value::Object merged = *weaker->as_object();
  for (const hcl::Member& change : *stronger->as_object()) {
    const auto same = std::find_if(merged.begin(), merged.end(),
                                   [&](const hcl::Member& one) { return one.key == change.key; });
    if (same == merged.end()) {
      merged.push_back(change);
    } else if (hcl::Value::List* const removed = same->value.as_list()) {
      for (const hcl::Value& name : *change.value.as_list()) {
        if (std::find(removed->begin(), removed->end(), name) == removed->end()) removed->push_back(name);
      }
    } else {
      hcl::Value::Object& headers = *same->value.as_object();
      for (const hcl::Member& header : *change.value.as_object()) {
        std::erase_if(headers, [&](const hcl::Member& one) { return one.key == header.key; });
        headers.push_back(header);
      }
    }
  }
  return hcl::Value(hcl::Value::Data(std::move(merged)));
}

/// A split that another one leads to, with what that one does to headers. Requests come to the inner one
/// last, answers to the outer one.
EntryPart pass_headers(const EntryPart& outer, const EntryPart& inner) {
  constexpr std::string_view kRequest = "RequestHeaders";
  constexpr std::string_view kResponse = "ResponseHeaders";
  if (!outer.part.has(kRequest) && !outer.part.has(kResponse)) return inner;
  auto holder = std::make_shared<ConfigEntry>();
  holder->kind = inner.entry->kind;
  holder->content = *inner.part.content();
  Editor split(*inner.part.shape(), holder->content);
  split.set(kRequest, merge_headers(outer.part.find(kRequest), inner.part.find(kRequest)));
  split.set(kResponse, merge_headers(inner.part.find(kResponse), outer.part.find(kResponse)));
  const Part part(*inner.part.shape(), &holder->content);
  return {std::move(holder), part};
}

std::string join(const std::vector<std::string>& way) {
  std::string text;
  for (const std::string& part : way) text.append(text.empty() ? "" : " -> ").append(part);
  return text;
}

/// Names a target; an empty field is that of the one before.
struct TargetName {
  std::string service;
  std::string subset{};
  std::string datacenter{};
  std::string peer{};

  std::string id() const {
    const std::string service_id = service + ".default.default.";
    if (!peer.empty()) return service_id + "external." + peer;
    return (subset.empty() ? "" : subset + ".") + service_id + datacenter;
  }
};

TargetName name_of(const Part& part) {
  return {std::string(part.text("Service")), std::string(part.text("ServiceSubset")),
          part.shape()->find("Datacenter") == nullptr ? std::string() : std::string(part.text("Datacenter")),
          part.shape()->find("Peer") == nullptr ? std::string() : std::string(part.text("Peer"))};
}

/// The hash of Go's github.com/mitchellh/hashstructure, which names the clusters that are made of a changed
/// chain: FNV-1 of the parts of each field, put together by exclusive or.
class GoHash {
 public:
  static std::uint64_t of(std::string_view bytes) {
    std::uint64_t hash = 14695981039346656037U;
    for (const char c : bytes) {
      hash *= 1099511628211U;
      hash ^= static_cast<unsigned char>(c);
    }
    return hash;
  }
  static std::uint64_t of(std::uint64_t number) { return of(std::string_view(bytes(number).data(), 8)); }

  explicit GoHash(std::string_view type) : hash_(of(type)) {}
  GoHash& field(std::string_view name, std::uint64_t value) {
    const std::string both = std::string(bytes(of(name)).data(), 8) + std::string(bytes(value).data(), 8);
    hash_ ^= of(both);
    return *this;
  }
  std::uint64_t value() const { return hash_; }

 private:
  static std::array<char, 8> bytes(std::uint64_t number) {
    std::array<char, 8> little{};
    for (char& byte : little) {
      byte = static_cast<char>(number & 0xFFU);
      number >>= 8;
    }
    return little;
  }

  std::uint64_t hash_;
};

class Compiler {
 public:
  Compiler(const ChainRequest& request, const FindEntry& find)
      : request_(request),
        find_(find),
        proxy_defaults_(find(kProxyDefaults, "global")),
        routes_(request.protocol.empty() || is_http_like(request.protocol)) {}

  Result<DiscoveryChain> compile() {
    chain_.service = request_.service;
    chain_.datacenter = request_.datacenter;
    note_extensions();
    if (Status status = begin(); !status.ok()) return status;
    std::vector<std::string> way;
    std::set<std::string> passed;
    if (Status status = refuse_circles(chain_.start, way, passed); !status.ok()) return status;
    flatten_splitters();
    keep_what_is_reached();
    if (!is_http_like(protocol_) && advanced_) {
      return contradiction("discovery chain " + base::go_quote(request_.service) + " uses a protocol " +
                           base::go_quote(protocol_) +
                           " that does not permit advanced routing or splitting behavior");
    }
    if (!request_.protocol.empty() && request_.protocol != protocol_) {
      protocol_ = request_.protocol;
      by_protocol_ = true;
    }
    chain_.protocol = protocol_;
    if (by_protocol_ || by_gateway_ || by_timeout_) chain_.customization = customization();
    const ChainNode& first = chain_.nodes.at(chain_.start);
    chain_.is_default = first.is_default && chain_.targets.at(first.target).service == request_.service;
    return std::move(chain_);
  }

 private:
  void note_extensions() {
    const ConfigEntryPtr own = find_(kServiceDefaults, request_.service);
    for (const ConfigEntryPtr& entry : {proxy_defaults_, own}) {
      if (!entry) continue;
      for (const Part& extension : entry->root().records("EnvoyExtensions"))
        chain_.extensions.push_back({entry, extension});
    }
    if (own) chain_.meta = own->root().labels("Meta");
  }

  Status begin() {
    ConfigEntryPtr router = find_(kServiceRouter, request_.service);
    if (router && !routes_) {
      router = nullptr;
      by_protocol_ = true;
    }
    const TargetName itself{request_.service};
    if (!router) return go_to(itself, chain_.start);
    advanced_ = true;
    if (Status status = note_protocol(request_.service); !status.ok()) return status;
    ChainNode node{.type = "router", .name = request_.service + ".default.default"};
    for (const Part& route : router->root().records("Routes")) {
      const Part destination = route.record("Destination");
      TargetName to{or_else(destination.text("Service"), request_.service),
                    std::string(destination.text("ServiceSubset"))};
      ChainBranch branch{{router, route}, 0, {}};
      if (Status status = go_to(std::move(to), branch.next); !status.ok()) return status;
      node.branches.push_back(std::move(branch));
    }
    ChainBranch rest{everything_else(*router), 0, {}};
    if (Status status = go_to(itself, rest.next); !status.ok()) return status;
    node.branches.push_back(std::move(rest));
    chain_.start = node.key();
    chain_.nodes.emplace(chain_.start, std::move(node));
    return {};
  }

  /// The route that every router ends with: to the service itself.
  EntryPart everything_else(const ConfigEntry& router) {
    using hcl::Value;
    const auto text = [](std::string value) { return Value(Value::Data(std::move(value))); };
    const auto object = [](Value::Object members) { return Value(Value::Data(std::move(members))); };
    auto entry = std::make_shared<ConfigEntry>();
    entry->kind = router.kind;
    Value route = object({{"Match", object({{"HTTP", object({{"PathPrefix", text("/")}})}})},
                          {"Destination", object({{"Service", text(request_.service)},
                                                  {"Namespace", text("default")},
                                                  {"Partition", text("default")}})}});
    entry->content = object({{"Routes", Value(Value::Data(Value::List{std::move(route)}))}});
    const Part part = entry->root().records("Routes").front();
    return {std::move(entry), part};
  }

  /// Finds out which node a name leads to. One of a subset goes past the service's splitter.
  Status go_to(TargetName name, std::string& next) {
    if (name.subset.empty()) {
      if (Status status = add_splitter(name.service, next); !status.ok() || !next.empty()) return status;
    }
    return add_resolver(std::move(name), next);
  }

  /// `next` stays empty if the service has no splitter.
  Status add_splitter(const std::string& service, std::string& next) {
    ChainNode node{.type = "splitter", .name = service + ".default.default"};
    const std::string key = node.key();
    if (chain_.nodes.contains(key)) return next = key, Status();
    const ConfigEntryPtr splitter = find_(kServiceSplitter, service);
    if (!splitter) return {};
    if (!routes_) {
      by_protocol_ = true;
      return {};
    }
    advanced_ = true;
    if (++splitters_ > kMaxSplitters)
      return contradiction("discovery chain " + base::go_quote(request_.service) + " has more than " +
                           std::to_string(kMaxSplitters) + " splitters");
    chain_.nodes.emplace(key, node);  // splits may lead back to it
    for (const Part& split : splitter->root().records("Splits")) {
      ChainBranch branch{{splitter, split}, split.real("Weight"), {}};
      TargetName to{or_else(split.text("Service"), service), std::string(split.text("ServiceSubset"))};
      const bool elsewhere = to.service != service;
      Status status =
          elsewhere ? go_to(std::move(to), branch.next) : add_resolver(std::move(to), branch.next);
      if (!status.ok()) return status;
      const EntryPart& balancer = chain_.nodes.at(branch.next).load_balancer;
      if (!node.load_balancer.part &&
          checks::is_one_of(balancer.part.text("Policy"), {"maglev", "ring_hash"}))
        node.load_balancer = balancer;
      node.branches.push_back(std::move(branch));
    }
    chain_.nodes.insert_or_assign(key, std::move(node));
    next = key;
    return {};
  }

  ChainTarget& target(TargetName name) {
    if (name.peer.empty() && name.datacenter.empty()) name.datacenter = request_.datacenter;
    if (!name.peer.empty()) name.datacenter.clear();
    const std::string id = name.id();
    const auto [at, is_new] = chain_.targets.try_emplace(id);
    ChainTarget& target = at->second;
    if (!is_new) return target;
    target.id = id;
    target.service = name.service;
    target.subset = name.subset;
    target.datacenter = name.datacenter;
    target.peer = name.peer;
    if (name.peer.empty()) {
      target.sni = (name.subset.empty() ? "" : name.subset + ".") + name.service + ".default." +
                   name.datacenter + ".internal." + request_.trust_domain;
      target.name = target.sni;
    }
    return target;
  }

  /// The target that a redirect or a failover makes of another.
  ChainTarget& rewritten(const ChainTarget& from, const TargetName& to) {
    TargetName name{from.service, from.subset, from.datacenter, to.peer};
    if (!to.service.empty() && to.service != from.service) {
      name.service = to.service;
      name.subset.clear();
    }
    if (!to.subset.empty()) name.subset = to.subset;
    if (!to.datacenter.empty()) name.datacenter = to.datacenter;
    return target(std::move(name));
  }

  Status note_protocol(const std::string& service) {
    std::string protocol;
    if (const ConfigEntryPtr defaults = find_(kServiceDefaults, service)) {
      protocol = defaults->root().text("Protocol");
    } else if (proxy_defaults_) {
      protocol = default_protocol(*proxy_defaults_);
    }
    if (protocol.empty()) protocol = kDefaultProtocol;
    if (protocol_.empty()) protocol_ = protocol;
    if (protocol_ == protocol) return {};
    return contradiction("discovery chain " + base::go_quote(request_.service) +
                         " uses inconsistent protocols; service " + base::go_quote(service) + " has " +
                         base::go_quote(protocol) + " which is not " + base::go_quote(protocol_));
  }

  Status add_resolver(TargetName name, std::string& next) {
    ConfigEntryPtr resolver;
    ChainTarget* at = nullptr;
    bool known = false;
    if (Status status = follow(target(std::move(name)), at, resolver, known); !status.ok()) return status;
    next = "resolver:" + at->id;
    if (known) return {};
    Result<ChainNode> node = resolve(*at, resolver);
    if (!node.ok()) return node.status();
    chain_.nodes.emplace(next, *node);
    if (!resolver) return {};
    if (Status status = add_failover(*at, resolver, *node); !status.ok()) return status;
    chain_.nodes.insert_or_assign(next, *std::move(node));
    return {};
  }

  /// Goes where redirects and default subsets lead. `known`: there is a node already.
  Status follow(ChainTarget& from, ChainTarget*& at, ConfigEntryPtr& resolver, bool& known) {
    std::vector<std::string> way;
    for (at = &from;;) {
      known = chain_.nodes.contains("resolver:" + at->id);
      if (known) return {};
      if (at->peer.empty()) {
        if (Status status = note_protocol(at->service); !status.ok()) return status;
      }
      const bool again = std::find(way.begin(), way.end(), at->id) != way.end();
      way.push_back(at->id);
      if (again) return contradiction("detected circular resolver redirect: [" + join(way) + "]");
      resolver = find_(kServiceResolver, at->service);
      if (!resolver) return {};
      const Part root = resolver->root();
      if (const Part redirect = root.record("Redirect")) {
        ChainTarget& to = rewritten(*at, name_of(redirect));
        if (to.id != at->id) {
          at = &to;
          continue;
        }
      }
      if (!at->subset.empty() || !root.has("DefaultSubset")) return {};
      at = &rewritten(*at, {{}, std::string(root.text("DefaultSubset")), {}, {}});
    }
  }

  /// The node of a target, and what is said of it.
  Result<ChainNode> resolve(ChainTarget& at, const ConfigEntryPtr& resolver) {
    const ConfigEntryPtr defaults = find_(kServiceDefaults, at.service);
    const Part root = resolver ? resolver->root() : Part();
    ChainNode node{.type = "resolver", .name = at.id};
    node.target = at.id;
    node.connect_timeout = kConnectTimeout;
    node.is_default = true;
    if (resolver) {
      const std::map<std::string, Part> subsets = root.record_map("Subsets");
      const auto subset = subsets.find(at.subset);
      if (!at.subset.empty() && subset == subsets.end()) return no_subset(at);
      if (subset != subsets.end()) {
        at.filter = subset->second.text("Filter");
        at.only_passing = subset->second.flag("OnlyPassing");
      }
      if (root.duration("ConnectTimeout") > Duration::zero())
        node.connect_timeout = root.duration("ConnectTimeout");
      node.request_timeout = root.duration("RequestTimeout");
      if (const Part balancer = root.record("LoadBalancer")) node.load_balancer = {resolver, balancer};
      node.is_default =
          checks::count_set(root, {"DefaultSubset", "Redirect", "ConnectTimeout", "RequestTimeout",
                                   "LoadBalancer", "PrioritizeByLocality"}) == 0 &&
          subsets.empty() && root.record_map("Failover").empty();
    } else if (!at.subset.empty()) {
      return no_subset(at);
    }
    if (request_.connect_timeout > Duration::zero() && node.connect_timeout != request_.connect_timeout) {
      node.connect_timeout = request_.connect_timeout;
      by_timeout_ = true;
    }
    at.connect_timeout = node.connect_timeout;
    if (defaults && defaults->root().has("ExternalSNI")) {
      at.sni = defaults->root().text("ExternalSNI");
      at.external = true;
      if (Status status = check_external(at, root); !status.ok()) return status;
    } else {
      choose_gateway(at, defaults);
    }
    reached_.insert(at.id);
    return node;
  }

  static Status no_subset(const ChainTarget& at) {
    return contradiction("service " + base::go_quote(at.service) + " does not have a subset named " +
                         base::go_quote(at.subset));
  }

  static Status check_external(const ChainTarget& at, const Part& resolver) {
    const std::string begin =
        "service " + base::go_quote(at.service) + " has an external SNI set; cannot define ";
    if (!resolver) return {};
    if (resolver.has("Redirect")) return contradiction(begin + "redirects for external services");
    if (!resolver.record_map("Subsets").empty())
      return contradiction(begin + "subsets for external services");
    if (!resolver.record_map("Failover").empty())
      return contradiction(begin + "failover for external services");
    return {};
  }

  void choose_gateway(ChainTarget& at, const ConfigEntryPtr& defaults) {
    for (const ConfigEntryPtr& entry : {defaults, proxy_defaults_}) {
      if (!entry) continue;
      if (at.mesh_gateway.empty()) at.mesh_gateway = entry->root().record("MeshGateway").text("Mode");
      at.dialed_directly =
          at.dialed_directly || entry->root().record("TransparentProxy").flag("DialedDirectly");
    }
    if (request_.mesh_gateway.empty() || request_.mesh_gateway == at.mesh_gateway) return;
    at.mesh_gateway = request_.mesh_gateway;
    by_gateway_ = true;
  }

  Status add_failover(const ChainTarget& from, const ConfigEntryPtr& resolver, ChainNode& node) {
    const std::map<std::string, Part> all = resolver->root().record_map("Failover");
    auto failover = all.find(from.subset);
    if (failover == all.end()) failover = all.find(std::string(checks::kAnyName));
    if (failover == all.end()) return {};
    std::vector<TargetName> names;
    for (const std::string_view datacenter : failover->second.texts("Datacenters")) {
      names.push_back(name_of(failover->second));
      names.back().datacenter = datacenter;
    }
    for (const Part& target : failover->second.records("Targets")) names.push_back(name_of(target));
    if (names.empty()) names.push_back(name_of(failover->second));
    std::vector<std::string> targets;
    for (const TargetName& name : names) {
      ChainTarget& to = rewritten(from, name);
      if (to.id != from.id) targets.push_back(to.id);
    }
    for (const std::string& id : targets) {
      ConfigEntryPtr next_resolver;
      ChainTarget* at = nullptr;
      bool known = false;
      if (Status status = follow(chain_.targets.at(id), at, next_resolver, known); !status.ok())
        return status;
      if (!known) {  // their own failover does not count
        if (Result<ChainNode> reached = resolve(*at, next_resolver); !reached.ok()) return reached.status();
      }
      node.failover.push_back(at->id);
    }
    const Part own_policy = failover->second.record("Policy");
    if (own_policy) {
      node.failover_policy = {resolver, own_policy};
    } else if (proxy_defaults_) {
      node.failover_policy = {proxy_defaults_, proxy_defaults_->root().record("FailoverPolicy")};
    }
    return {};
  }

  /// `way` leads to the node; what `passed` has leads into no circle.
  Status refuse_circles(const std::string& at, std::vector<std::string>& way,
                        std::set<std::string>& passed) const {
    if (passed.contains(at)) return {};
    const bool again = std::find(way.begin(), way.end(), at) != way.end();
    way.push_back(at);
    if (again) return contradiction("detected circular reference: [" + join(way) + "]");
    const std::vector<ChainBranch>& branches = chain_.nodes.at(at).branches;
    for (auto branch = branches.rbegin(); branch != branches.rend(); ++branch) {
      if (Status status = refuse_circles(branch->next, way, passed); !status.ok()) return status;
    }
    way.pop_back();
    passed.insert(at);
    return {};
  }

  /// A splitter that leads to another one deals out in its stead.
  void flatten_splitters() {
    const auto is_splitter = [this](const ChainBranch& branch) {
      return chain_.nodes.at(branch.next).type == "splitter";
    };
    for (auto& [key, node] : chain_.nodes) {
      if (node.type != "splitter") continue;
      while (std::any_of(node.branches.begin(), node.branches.end(), is_splitter)) {
        std::vector<ChainBranch> flat;
        for (const ChainBranch& branch : node.branches) {
          if (!is_splitter(branch)) {
            flat.push_back(branch);
            continue;
          }
          for (ChainBranch inner : chain_.nodes.at(branch.next).branches) {
            inner.weight = std::round(branch.weight * inner.weight) / 100;
            inner.definition = pass_headers(branch.definition, inner.definition);
            flat.push_back(std::move(inner));
          }
        }
        node.branches = std::move(flat);
      }
    }
  }

  void keep_what_is_reached() {
    std::set<std::string> seen;
    std::vector<std::string> todo{chain_.start};
    while (!todo.empty()) {
      const std::string key = std::move(todo.back());
      todo.pop_back();
      if (!seen.insert(key).second) continue;
      for (const ChainBranch& branch : chain_.nodes.at(key).branches) todo.push_back(branch.next);
    }
    std::erase_if(chain_.nodes, [&](const auto& node) { return !seen.contains(node.first); });
    std::erase_if(chain_.targets, [&](const auto& target) { return !reached_.contains(target.first); });
  }

  std::string customization() const {
    const std::uint64_t gateway = GoHash("MeshGatewayConfig")
                                      .field("Mode", GoHash::of(by_gateway_ ? request_.mesh_gateway : ""))
                                      .value();
    const auto timeout = static_cast<std::uint64_t>(by_timeout_ ? request_.connect_timeout.count() : 0);
    const std::uint64_t hash =
        GoHash("")
            .field("OverrideMeshGateway", gateway)
            .field("OverrideProtocol", GoHash::of(by_protocol_ ? request_.protocol : ""))
            .field("OverrideConnectTimeout", GoHash::of(timeout))
            .value();
    std::array<char, 16> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), hash, 16);
    return std::string(digits.data(), end.ptr).substr(0, 8);
  }

  const ChainRequest& request_;
  const FindEntry& find_;
  const ConfigEntryPtr proxy_defaults_;
  const bool routes_;  ///< the protocol that is asked for lets requests be told apart
  DiscoveryChain chain_;
  std::string protocol_;
  std::size_t splitters_ = 0;
  std::set<std::string> reached_;  ///< targets
  bool advanced_ = false;          ///< there is a router or a splitter
  bool by_protocol_ = false;       ///< what was asked for besides changed something
  bool by_gateway_ = false;
  bool by_timeout_ = false;
};

}  // namespace

Result<DiscoveryChain> compile_chain(const ChainRequest& request, const FindEntry& find) {
  return Compiler(request, find).compile();
}

std::vector<std::string> linked_services(const ConfigEntry& entry) {
  std::set<std::string> found;
  const Part root = entry.root();
  const auto add = [&](const Part& part, std::string_view field) {
    if (part) found.insert(or_else(part.text(field), entry.name));
  };
  if (entry.kind->name == kServiceRouter) {
    for (const Part& route : root.records("Routes")) add(route.record("Destination"), "Service");
  } else if (entry.kind->name == kServiceSplitter) {
    for (const Part& split : root.records("Splits")) add(split, "Service");
  } else if (entry.kind->name == kServiceResolver) {
    add(root.record("Redirect"), "Service");
    for (const auto& [subset, failover] : root.record_map("Failover")) {
      const std::vector<Part> targets = failover.records("Targets");
      if (targets.empty()) add(failover, "Service");
      for (const Part& target : targets) {
        if (!target.has("Peer")) add(target, "Service");
      }
    }
  } else if (entry.kind->name == kIngressGateway) {
    for (const Part& listener : root.records("Listeners")) {
      for (const Part& service : listener.records("Services")) add(service, "Name");
    }
  }
  if (entry.kind->name != kIngressGateway) found.erase(entry.name);  // a gateway is not its namesake
  return {found.begin(), found.end()};
}

}  // namespace discovery::model
