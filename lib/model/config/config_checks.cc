#include "lib/model/config/config_checks.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <map>
#include <set>
#include <tuple>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/filter/expression.h"
#include "lib/model/config/field_checks.h"

namespace discovery::model::checks {

// --- config checks -----------------------------------------------------------------------------------------

namespace {

/// The first of them that is none of these is told.
template <class... Checks>
Status first_of(Checks&&... checks) {
  Status status;
  (void)((status = checks(), !status.ok()) || ...);
  return status;
}

bool is_balance(std::string_view text) { return text.empty() || text == "exact_balance"; }

Status check_mutual_tls(const Part& entry) {
  const std::string_view mode = entry.text("MutualTLSMode");
  if (is_one_of(mode, {"", "strict", "permissive"})) return {};
  return refuse("Invalid MutualTLSMode " + base::go_quote(mode) +
                R"(. Must be one of "", "strict", or "permissive".)");
}

/// Nobody here looks into such a field, but Consul's servers end at anything but a map in their log.
Status require_map(const Part& record, std::string_view field) {
  const hcl::Value* const value = record.find(field);
  return value == nullptr || value->as_object() != nullptr ? Status()
                                                           : refuse(std::string(field) + " must be a map");
}

Status check_extensions(const Part& entry) {
  Mistakes mistakes;
  const std::vector<Part> extensions = entry.records("EnvoyExtensions");
  for (std::size_t at = 0; at < extensions.size(); ++at) {
    const std::string_view name = extensions[at].text("Name");
    const std::string where = "invalid " + element("EnvoyExtensions", at);
    if (name.empty()) {
      mistakes.add(where + ": Name is required");
    } else if (!is_one_of(name, {"builtin/lua", "builtin/aws/lambda", "builtin/property-override",
                                 "builtin/wasm", "builtin/ext-authz"})) {
      mistakes.add(where + "[" + std::string(name) + "]: name " + base::go_quote(name) +
                   " is not a built-in extension");
    }
    mistakes.add(require_map(extensions[at], "Arguments"));
  }
  return mistakes.status();
}

// --- service-defaults

Status check_upstream(const Part& upstream, bool named) {
  const std::string_view name = upstream.text("Name");
  if (named && name.empty()) return refuse("Name is required");
  if (named && name == kAnyName) return refuse("Wildcard name is not supported");
  if (!named && !name.empty()) return refuse("Name must be empty");
  Mistakes mistakes;
  const Part health = upstream.record("PassiveHealthCheck");
  constexpr std::int64_t kHundredPercent = 100;
  if (health.integer("Interval") < 0) {
    mistakes.add("passive health check interval cannot be negative");
  } else if (health.integer("EnforcingConsecutive5xx") > kHundredPercent) {
    mistakes.add("passive health check enforcing_consecutive_5xx must be a percentage between 0 and 100");
  } else if (health.integer("MaxEjectionPercent") > kHundredPercent) {
    mistakes.add("passive health check max_ejection_percent must be a percentage between 0 and 100");
  } else if (health.integer("BaseEjectionTime") < 0) {
    mistakes.add("passive health check base_ejection_time cannot be negative");
  }
  const Part limits = upstream.record("Limits");
  if (limits.integer("MaxConnections") < 0) {
    mistakes.add("max connections cannot be negative");
  } else if (limits.integer("MaxPendingRequests") < 0) {
    mistakes.add("max pending requests cannot be negative");
  } else if (limits.integer("MaxConcurrentRequests") < 0) {
    mistakes.add("max concurrent requests cannot be negative");
  }
  const std::string_view balance = upstream.text("BalanceOutboundConnections");
  if (!is_balance(balance))
    mistakes.add("invalid value for balance_outbound_connections: " + std::string(balance));
  return mistakes.status();
}

void check_destination(const Part& destination, Mistakes& mistakes) {
  if (destination.texts("Addresses").empty())
    mistakes.add("Destination must contain at least one valid address");
  std::set<std::string_view> seen;
  for (const std::string_view address : destination.texts("Addresses")) {
    const std::string text(address);
    if (!seen.insert(address).second) {
      mistakes.add("Duplicate address '" + text + "' is not allowed");
    } else if (!is_domain_name(address) || address.find('*') != std::string_view::npos) {
      mistakes.add("Destination address '" + text + "' is invalid Could not validate address " + text +
                   " as an IP or Hostname");
    }
  }
  constexpr std::int64_t kMaxPort = 65535;
  const std::int64_t port = destination.integer("Port");
  if (port < 1 || port > kMaxPort) mistakes.add("Invalid Port number " + std::to_string(port));
}

}  // namespace

Status service_defaults(ConfigEntry& entry) {
  const auto no_negative_timeout = [](Editor upstream) {
    if (upstream.view().integer("ConnectTimeoutMs") < 0) upstream.set("ConnectTimeoutMs", std::int64_t{0});
  };
  entry.edit().each("UpstreamConfig", [&](Editor upstreams) {
    upstreams.each("Overrides", no_negative_timeout);
    upstreams.each("Defaults", no_negative_timeout);
  });
  const Part root = entry.root();
  if (Status status = require_name(entry); !status.ok()) return status;
  if (entry.name == kAnyName)
    return refuse("service-defaults name must be the name of a service, and not a wildcard");
  Mistakes mistakes;
  mistakes.add(check_meta(root));
  const std::string_view balance = root.text("BalanceInboundConnections");
  if (!is_balance(balance))
    mistakes.add("invalid value for balance_inbound_connections: " + std::string(balance));
  const Part upstreams = root.record("UpstreamConfig");
  const Part destination = root.record("Destination");
  if (upstreams && destination) {
    mistakes.add("UpstreamConfig and Destination are mutually exclusive for service defaults");
    return mistakes.status();
  }
  for (const Part& upstream : upstreams.records("Overrides")) {
    const std::string peer(upstream.text("Peer"));
    mistakes.add(check_upstream(upstream, true),
                 "error in upstream override for " + std::string(upstream.text("Name")) + ":" + peer + ": ");
  }
  if (const Part defaults = upstreams.record("Defaults"))
    mistakes.add(check_upstream(defaults, false), "error in upstream defaults: ");
  if (destination) check_destination(destination, mistakes);
  mistakes.add(check_extensions(root));
  if (Status status = check_mutual_tls(root); !status.ok()) return status;
  return mistakes.status();
}

// --- proxy-defaults

namespace {

Status check_access_logs(const Part& logs) {
  const std::string_view type = logs.text("Type");
  if (!is_one_of(type, {"", "stdout", "stderr", "file"}))
    return refuse("invalid access log type: " + std::string(type));
  if (type == "file" && !logs.has("Path"))
    return refuse("path must be specified when using file type access logs");
  if (logs.has("JSONFormat") && logs.has("TextFormat"))
    return refuse("cannot specify both access log JSONFormat and TextFormat");
  if (type != "file" && logs.has("Path")) return refuse("path is only valid for file type access logs");
  if (!logs.has("JSONFormat")) return {};
  const auto parsed = codec::parse_json(logs.text("JSONFormat"), {.allow_trailing_data = false});
  if (parsed.ok()) return {};
  return refuse("invalid access log json for JSON format: " + std::string(parsed.status().message()));
}

Status check_failover_policy(const Part& policy) {
  if (is_one_of(policy.text("Mode"), {"", "sequential", "order-by-locality"})) return {};
  return refuse("Failover-policy mode must be one of '', 'sequential', or 'order-by-locality'");
}

/// What sorts by locality is left to Consul Enterprise.
Status refuse_locality(const Part& entry) {
  return entry.record("PrioritizeByLocality").text("Mode").empty()
             ? Status()
             : refuse("Prioritize-by-locality requires Consul Enterprise ");
}

}  // namespace

Status proxy_defaults(ConfigEntry& entry) {
  const Part root = entry.root();
  if (entry.name != entry.kind->only_name) {
    return refuse("invalid name (" + base::go_quote(entry.name) + "), only " +
                  base::go_quote(entry.kind->only_name) + " is supported");
  }
  if (Status status = require_map(root, "Config"); !status.ok()) return status;
  return first_of([&] { return check_access_logs(root.record("AccessLogs")); },
                  [&] { return check_meta(root); }, [&] { return check_extensions(root); },
                  [&] { return check_failover_policy(root.record("FailoverPolicy")); },
                  [&] { return refuse_locality(root); }, [&] { return check_mutual_tls(root); });
}

// --- service-router

namespace {

Status check_route(const Part& route, std::size_t number) {
  const std::string where = element("Route", number);
  const Part http = route.record("Match").record("HTTP");
  if (http) {
    Status status = first_of([&] { return check_paths(http, where, " "); },
                             [&] { return check_headers(http, where, " "); });
    if (!status.ok()) return status;
    const std::vector<Part> params = http.records("QueryParam");
    for (std::size_t at = 0; at < params.size(); ++at) {
      const std::string param = where + " " + element("QueryParam", at);
      if (!params[at].has("Name")) return refuse(param + " missing required Name field");
      if (count_set(params[at], {"Present", "Exact", "Regex"}) != 1)
        return refuse(param + " should only contain one of Present, Exact, or Regex");
    }
    if (status = check_methods(http, where, " "); !status.ok()) return status;
  }
  const Part destination = route.record("Destination");
  if (destination.has("PrefixRewrite") && count_set(http, {"PathExact", "PathPrefix"}) == 0) {
    return refuse(where +
                  " cannot make use of PrefixRewrite without configuring either PathExact or PathPrefix");
  }
  for (const std::string_view condition : destination.texts("RetryOn")) {
    if (!is_one_of(condition, {"5xx", "gateway-error", "reset", "connect-failure", "envoy-ratelimited",
                               "retriable-4xx", "refused-stream", "cancelled", "deadline-exceeded",
                               "internal", "resource-exhausted", "unavailable"})) {
      return refuse(where + " contains an invalid retry condition: " + base::go_quote(condition));
    }
  }
  return {};
}

}  // namespace

Status service_router(ConfigEntry& entry) {
  const Part root = entry.root();
  Status status = first_of([&] { return require_name(entry); }, [&] { return check_meta(root); });
  const std::vector<Part> routes = root.records("Routes");
  for (std::size_t at = 0; at < routes.size() && status.ok(); ++at) status = check_route(routes[at], at);
  return status;
}

// --- service-splitter

Status service_splitter(ConfigEntry& entry) {
  constexpr double kScale = 100;  // weights have two decimals
  entry.edit().each("Splits", [](Editor split) {
    const double weight = std::round(split.view().real("Weight") * kScale) / kScale;
    split.set("Weight", weight == 0 ? hcl::Value() : hcl::Value(hcl::Value::Data(weight)));
  });
  const Part root = entry.root();
  if (Status status = require_name(entry); !status.ok()) return status;
  const std::vector<Part> splits = root.records("Splits");
  if (splits.empty()) return refuse("no splits configured");
  if (Status status = check_meta(root); !status.ok()) return status;
  std::set<std::tuple<std::string_view, std::string_view, std::string_view, std::string_view>> found;
  double sum = 0;
  for (const Part& split : splits) {
    sum += std::round(split.real("Weight") * kScale);
    const std::string_view service =
        split.has("Service") ? split.text("Service") : std::string_view(entry.name);
    const std::string_view subset = split.text("ServiceSubset");
    const std::string_view name_space = split.text("Namespace");
    const std::string_view partition = split.text("Partition");
    if (found.emplace(service, subset, name_space, partition).second) continue;
    return refuse("split destination occurs more than once: service=" + base::go_quote(service) +
                  ", subset=" + base::go_quote(subset) + ", namespace=" + base::go_quote(name_space) +
                  ", partition=" + base::go_quote(partition));
  }
  if (sum == kScale * kScale) return {};
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%f", sum / kScale);
  return refuse("the sum of all split weights must be 100, not " + std::string(text.data()));
}

// --- service-resolver

namespace {

Status check_subset(const std::string& name, const Part& subset) {
  constexpr std::size_t kMaxName = 63;
  if (name.empty()) return refuse("Subset defined with empty name");
  const std::string where = "Subset " + base::go_quote(name) + " is invalid: ";
  if (name.size() > kMaxName) return refuse(where + "must be non-empty and 63 characters or fewer");
  const bool plain = std::all_of(name.begin(), name.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || base::is_digit(c) || c == '-';
  });
  if (!plain || name.front() == '-' || name.back() == '-') {
    return refuse(where +
                  "must be 63 characters or fewer, begin or end with lower case alphanumeric characters, and "
                  "contain lower case alphanumeric characters or '-' in between");
  }
  if (!subset.has("Filter")) return {};
  const auto parsed = filter::parse_expression(subset.text("Filter"));
  if (parsed.ok()) return {};
  return refuse("Filter for subset " + base::go_quote(name) +
                " is not a valid expression: " + std::string(parsed.status().message()));
}

/// Of these fields two cannot be set at once.
Status check_apart(const Part& part, const std::string& where, std::string_view field,
                   std::initializer_list<std::string_view> others, std::string_view prefix) {
  if (!part.has(field)) return {};
  for (const std::string_view other : others) {
    if (!part.has(other)) continue;
    const std::string a = std::string(prefix) + std::string(field);
    const std::string b = std::string(prefix) + std::string(other);
    return refuse(where + a + " cannot be set with " + b);
  }
  return {};
}

/// Refuses fields that would be stored without having an effect.
Status refuse_enterprise(const Part& part, const std::string& where,
                         std::initializer_list<std::string_view> fields) {
  for (const std::string_view field : fields) {
    if (part.has(field))
      return refuse(where + "Setting " + std::string(field) + " requires Consul Enterprise");
  }
  return {};
}

class ResolverCheck {
 public:
  explicit ResolverCheck(const ConfigEntry& entry)
      : name_(entry.name), root_(entry.root()), subsets_(root_.record_map("Subsets")) {}

  Status redirect() const {
    const Part redirect = root_.record("Redirect");
    if (!redirect) return {};
    if (Status status =
            refuse_enterprise(redirect, "Redirect: ", {"Partition", "Namespace", "SamenessGroup"});
        !status.ok())
      return status;
    if (!root_.record_map("Failover").empty()) return refuse("Redirect and Failover cannot both be set");
    if (redirect.content()->as_object()->empty()) return refuse("Redirect is empty");
    Status status = check_apart(redirect, "", "Peer", {"ServiceSubset", "Datacenter"}, "Redirect.");
    if (!status.ok()) return status;
    const std::string_view service = redirect.text("Service");
    if (service.empty()) {
      for (const std::string_view field : {"ServiceSubset", "Peer"}) {
        if (redirect.has(field))
          return refuse("Redirect." + std::string(field) + " defined without Redirect.Service");
      }
    } else if (const std::string_view subset = redirect.text("ServiceSubset");
               service == name_ && !subset.empty() && !has_subset(subset)) {
      return refuse("Redirect.ServiceSubset " + base::go_quote(subset) + " is not a valid subset of " +
                    base::go_quote(name_));
    }
    return {};
  }

  Status failover(const std::string& subset, const Part& failover) const {
    const std::string where = "Bad Failover[" + base::go_quote(subset) + "]";
    if (Status status = refuse_enterprise(failover, where + ": ", {"Namespace", "SamenessGroup"});
        !status.ok())
      return status;
    if (subset != kAnyName && !has_subset(subset)) return refuse(where + ": not a valid subset subset");
    const std::vector<std::string_view> datacenters = failover.texts("Datacenters");
    const std::vector<Part> targets = failover.records("Targets");
    if (count_set(failover, {"Service", "ServiceSubset", "Namespace", "SamenessGroup"}) == 0 &&
        datacenters.empty() && targets.empty()) {
      return refuse(
          where +
          ": one of Service, ServiceSubset, Namespace, Targets, SamenessGroup, or Datacenters is required");
    }
    if (!failover.record("Policy").text("Mode").empty())
      return refuse(where + ": Setting failover policies requires Consul Enterprise");
    const std::string_view service = failover.text("Service");
    const std::string_view into = failover.text("ServiceSubset");
    if (!into.empty() && (service.empty() || service == name_) && !has_subset(into)) {
      return refuse(where + ": ServiceSubset " + base::go_quote(into) + " is not a valid subset of " +
                    base::go_quote(service));
    }
    if (!targets.empty()) {
      if (!datacenters.empty()) return refuse(where + ": Targets cannot be set with Datacenters");
      if (!into.empty()) return refuse(where + ": Targets cannot be set with ServiceSubset");
      if (!service.empty()) return refuse(where + ": Targets cannot be set with Service");
    }
    for (std::size_t at = 0; at < targets.size(); ++at) {
      if (Status status = target(where + "." + element("Targets", at) + ": ", targets[at]); !status.ok())
        return status;
    }
    if (std::find(datacenters.begin(), datacenters.end(), "") != datacenters.end())
      return refuse(where + ".Datacenters: found empty datacenter");
    return {};
  }

 private:
  bool has_subset(std::string_view name) const { return subsets_.contains(std::string(name)); }

  Status target(const std::string& where, const Part& target) const {
    Status status = refuse_enterprise(target, where, {"Partition", "Namespace"});
    if (status.ok()) status = check_apart(target, where, "Peer", {"ServiceSubset", "Datacenter"}, "");
    const std::string_view subset = target.text("ServiceSubset");
    const std::string_view service = target.text("Service");
    if (!status.ok() || subset.empty() || !(service.empty() || service == name_) || has_subset(subset))
      return status;
    return refuse(where + "ServiceSubset " + base::go_quote(subset) + " is not a valid subset of " +
                  base::go_quote(name_));
  }

  const std::string& name_;
  const Part root_;
  const std::map<std::string, Part> subsets_;
};

Status check_hash_policy(const Part& policy, const std::string& where) {
  const std::string_view field = policy.text("Field");
  const std::string quoted = base::go_quote(field);
  if (!is_one_of(field, {"", "header", "cookie", "query_parameter"}))
    return refuse(where + quoted + " is not a supported field");
  const bool by_source = policy.flag("SourceIP");
  if (by_source && !field.empty())
    return refuse(where + "A single hash policy cannot hash both a source address and a " + quoted);
  if (by_source && policy.has("FieldValue"))
    return refuse(where + "A FieldValue cannot be specified when hashing SourceIP");
  if (!field.empty() && !policy.has("FieldValue"))
    return refuse(where + "Field " + quoted + " was specified without a FieldValue");
  if (field.empty() && policy.has("FieldValue"))
    return refuse(where + "FieldValue requires a Field to apply to");
  const Part cookie = policy.record("CookieConfig");
  if (cookie && field != "cookie") return refuse(where + "cookie_config provided for " + quoted);
  if (cookie.flag("Session") && cookie.has("TTL"))
    return refuse(where + "a session cookie cannot have an associated TTL");
  return {};
}

Status check_load_balancer(const Part& balancer) {
  const std::string_view policy = balancer.text("Policy");
  const std::string quoted = base::go_quote(policy);
  if (!is_one_of(policy, {"", "random", "round_robin", "least_request", "ring_hash", "maglev"}))
    return refuse("Bad LoadBalancer policy: " + quoted + " is not supported");
  const std::string incompatible = " specified for incompatible load balancing policy " + quoted;
  if (policy != "ring_hash" && balancer.has("RingHashConfig"))
    return refuse("Bad LoadBalancer configuration. RingHashConfig" + incompatible);
  // Consul's servers end at a negative one in their log.
  if (const Part ring = balancer.record("RingHashConfig");
      ring.integer("MinimumRingSize") < 0 || ring.integer("MaximumRingSize") < 0)
    return refuse("Bad LoadBalancer configuration. The size of a ring cannot be negative");
  if (policy != "least_request" && balancer.has("LeastRequestConfig"))
    return refuse("Bad LoadBalancer configuration. LeastRequestConfig" + incompatible);
  const std::vector<Part> policies = balancer.records("HashPolicies");
  if (!policies.empty() && !is_one_of(policy, {"ring_hash", "maglev"}))
    return refuse("Bad LoadBalancer configuration: HashPolicies specified for non-hash-based Policy: " +
                  quoted);
  for (std::size_t at = 0; at < policies.size(); ++at) {
    Status status = check_hash_policy(policies[at], "Bad LoadBalancer " + element("HashPolicy", at) + ": ");
    if (!status.ok()) return status;
  }
  return {};
}

}  // namespace

Status service_resolver(ConfigEntry& entry) {
  const Part root = entry.root();
  Status status = first_of([&] { return require_name(entry); }, [&] { return check_meta(root); });
  if (!status.ok()) return status;
  const std::map<std::string, Part> subsets = root.record_map("Subsets");
  for (const auto& [name, subset] : subsets) {
    if (status = check_subset(name, subset); !status.ok()) return status;
  }
  const std::string default_subset(root.text("DefaultSubset"));
  if (!default_subset.empty() && !subsets.contains(default_subset))
    return refuse("DefaultSubset " + base::go_quote(default_subset) + " is not a valid subset");
  const ResolverCheck check(entry);
  status = first_of([&] { return refuse_locality(root); }, [&] { return check.redirect(); });
  if (!status.ok()) return status;
  for (const auto& [subset, failover] : root.record_map("Failover")) {
    if (status = check.failover(subset, failover); !status.ok()) return status;
  }
  for (const std::string_view field : {"ConnectTimeout", "RequestTimeout"}) {
    if (root.duration(field) < Duration::zero()) {
      return refuse("Bad " + std::string(field) + " '" + base::format_go_duration(root.duration(field)) +
                    "', must be >= 0");
    }
  }
  return check_load_balancer(root.record("LoadBalancer"));
}

// --- mesh, exported-services, sameness-group

Status mesh(ConfigEntry& entry) {
  const Part root = entry.root();
  if (Status status = check_meta(root); !status.ok()) return status;
  const Part tls = root.record("TLS");
  for (const auto& [field, way] : {std::pair{"Incoming", "incoming"}, std::pair{"Outgoing", "outgoing"}}) {
    const Status status = check_tls(tls.record(field), "TLSMinVersion", "TLSMaxVersion");
    if (!status.ok())
      return refuse("error in " + std::string(way) + " TLS configuration: " + std::string(status.message()));
  }
  return {};
}

Status exported_services(ConfigEntry& entry) {
  entry.edit().each("Services", [](Editor service) {
    if (service.view().text("Namespace") == "default") service.set("Namespace", std::string());
  });
  const Part root = entry.root();
  if (entry.name != "default") return refuse(R"(exported-services Name must be "default")");
  if (Status status = check_meta(root); !status.ok()) return status;
  const std::vector<Part> services = root.records("Services");
  const auto each_consumer = [&](auto&& check) -> Status {
    for (std::size_t at = 0; at < services.size(); ++at) {
      const std::vector<Part> consumers = services[at].records("Consumers");
      for (std::size_t to = 0; to < consumers.size(); ++to) {
        const std::string where = element("Services", at) + "." + element("Consumers", to) + ": ";
        if (Status status = check(consumers[to], where); !status.ok()) return status;
      }
    }
    return {};
  };
  Status status = each_consumer([](const Part& consumer, const std::string& where) {
    return consumer.has("SamenessGroup") ? refuse(where + "sameness-groups are an enterprise-only feature")
                                         : Status();
  });
  if (!status.ok()) return status;
  for (std::size_t at = 0; at < services.size(); ++at) {
    if (!services[at].has("Name")) return refuse(element("Services", at) + ": service name cannot be empty");
    if (services[at].records("Consumers").empty())
      return refuse(element("Services", at) + ": must have at least one consumer");
  }
  return each_consumer([](const Part& consumer, const std::string& where) {
    if (count_set(consumer, {"Peer", "Partition"}) > 1)
      return refuse(where + "must define at most one of Peer, Partition, or SamenessGroup");
    if (consumer.text("Partition") == kAnyName)
      return refuse(where + "exporting to all partitions (wildcard) is not supported");
    if (consumer.text("Peer") == kAnyName)
      return refuse(where + "exporting to all peers (wildcard) is not supported");
    return Status();
  });
}

Status sameness_group(ConfigEntry&) { return refuse("sameness-groups are an enterprise-only feature"); }

}  // namespace discovery::model::checks
