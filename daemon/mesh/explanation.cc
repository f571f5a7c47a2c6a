#include "daemon/mesh/explanation.h"

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/model/config/envoy_checks.h"

namespace discovery::cli {
namespace {

using Grade = Finding::Grade;
using JsonValue = rapidjson::Value;

/// A member, or null.
const JsonValue& child(const JsonValue& object, std::string_view name) {
  static const JsonValue absent;
  const JsonValue* const found = find_member(object, std::string(name).c_str());
  return found != nullptr ? *found : absent;
}

std::span<const JsonValue> elements(const JsonValue& array) {
  return array.IsArray() ? std::span(array.Begin(), array.Size()) : std::span<const JsonValue>();
}

/// Empty if the instance gets traffic.
std::string failing_check(const JsonValue& instance, bool only_passing) {
  if (child(instance, "Protected").IsTrue()) return {};
  constexpr std::size_t kMaxOutput = 120;
  for (const JsonValue& check : elements(child(instance, "Checks"))) {
    const std::string status = text_of(check, "Status");
    if (status == "passing" || (status == "warning" && !only_passing)) continue;
    return text_of(child(instance, "Service"), "ID") + ": check " + base::go_quote(text_of(check, "Name")) +
           " is " + status + ": " + base::go_quote(text_of(check, "Output").substr(0, kMaxOutput));
  }
  return {};
}

/// Empty if Envoy can dial the instance.
std::string unusable_address(const JsonValue& instance) {
  const JsonValue& service = child(instance, "Service");
  std::string host = text_of(service, "Address");
  if (host.empty()) host = text_of(child(instance, "Node"), "Address");
  if (host.find_first_not_of("0123456789.") == std::string::npos || host.find(':') != std::string::npos)
    return {};
  return text_of(service, "ID") + ": its address " + base::go_quote(host) +
         " is a host name, which Envoy does not dial";
}

class Explainer {
 public:
  Explainer(const GetJson& get, std::string source, std::string destination, std::string now)
      : get_(get), source_(std::move(source)), destination_(std::move(destination)), now_(std::move(now)) {}

  std::vector<Finding> run() && {
    if (!check_authority()) return std::move(findings_);
    check_source();
    check_routes();
    check_local_proxies();
    return std::move(findings_);
  }

 private:
  void add(Grade grade, std::string topic, std::string text) {
    findings_.push_back({grade, std::move(topic), std::move(text)});
  }

  std::optional<rapidjson::Document> read(const char* topic, const std::string& path, Query query = {}) {
    Result<rapidjson::Document> json = get_({.path = escape_path(path), .query = std::move(query)});
    if (json.ok()) return *std::move(json);
    add(Grade::kUnknown, topic, "cannot read " + path + ": " + json.status().message());
    return std::nullopt;
  }

  void check_expiry(const std::string& what, const std::string& expiry) {
    const bool expired = expiry < now_;
    add(expired ? Grade::kFail : Grade::kGood, "certificate",
        what + (expired ? " expired at " : " is valid until ") + expiry);
  }

  bool check_authority() {
    const auto authority = read("certificate", "/v1/connect/ca/roots");
    if (!authority) return false;
    for (const JsonValue& root : elements(child(*authority, "Roots"))) {
      if (!child(root, "Active").IsTrue()) continue;
      check_expiry("the CA root", text_of(root, "NotAfter"));
      return true;
    }
    add(Grade::kFail, "certificate", "the CA has no active root");
    return true;
  }

  /// How an instance of the source dials the destination; empty if it cannot.
  std::string way_out(const JsonValue& service) {
    if (child(child(service, "Connect"), "Native").IsTrue()) return "connects without a proxy";
    const JsonValue& proxy = child(service, "Proxy");
    for (const JsonValue& upstream : elements(child(proxy, "Upstreams"))) {
      if (!base::equal_ignoring_case(text_of(upstream, "DestinationName"), destination_) ||
          child(upstream, "CentrallyConfigured").IsTrue())
        continue;
      datacenter_ = text_of(upstream, "Datacenter");
      peer_ = text_of(upstream, "DestinationPeer");
      const std::string path = text_of(upstream, "LocalBindSocketPath");
      return "has the upstream on " +
             (path.empty() ? "port " + std::to_string(number_of(upstream, "LocalBindPort")) : path);
    }
    return text_of(proxy, "Mode") == "transparent" ? "is a transparent proxy" : "";
  }

  /// Reports each extension of a proxy's merged registration once, whether or not its Envoy uses this agent.
  void check_extensions(const JsonValue& proxy, const std::string& service, bool is_source) {
    for (const JsonValue& stored : elements(child(child(proxy, "Proxy"), "EnvoyExtensions"))) {
      model::EnvoyExtension extension;
      extension.name = text_of(stored, "Name");
      extension.required = child(stored, "Required").IsTrue();
      extension.arguments.json = to_text(child(stored, "Arguments"));
      const model::ExtensionEffect effect = model::effect_of(extension, text_of(proxy, "Kind"));
      const bool blocks = is_source ? effect.blocks_outbound : effect.blocks_inbound;
      std::string text = text_of(stored, "Name") + " of " + service + " is not supported, so " +
                         (blocks ? "its proxies refuse this traffic" : "it is not applied");
      if (std::ranges::find(findings_, text, &Finding::text) == findings_.end())
        add(blocks ? Grade::kPartial : Grade::kNote, "extension", std::move(text));
    }
  }

  void check_source() {
    const auto instances = read("upstream", "/v1/health/connect/" + source_, {{"merge-central-config", ""}});
    if (!instances) return;
    if (elements(*instances).empty()) return check_gateway_source();
    const std::size_t first = findings_.size();
    bool any_works = false;
    for (const JsonValue& instance : elements(*instances)) {
      const JsonValue& service = child(instance, "Service");
      const std::string way = way_out(service), failure = failing_check(instance, false);
      any_works = any_works || !way.empty();
      home_ = text_of(child(instance, "Node"), "Datacenter");
      calls_with_envoy_ = calls_with_envoy_ || !child(child(service, "Connect"), "Native").IsTrue();
      add(way.empty() ? Grade::kFail : Grade::kGood, "upstream",
          text_of(service, "ID") + " on " + text_of(child(instance, "Node"), "Node") + " " +
              (way.empty() ? "has no upstream " + destination_ : way));
      if (!failure.empty()) add(Grade::kPartial, "source", failure);
      check_extensions(service, source_, /*is_source=*/true);
    }
    if (any_works) limit_grades(first, Grade::kPartial);
  }

  void check_gateway_source() {
    const auto routed = read("upstream", "/v1/catalog/gateway-services/" + source_);
    if (!routed) return;
    for (const JsonValue& row : elements(*routed)) {
      if (text_of(child(row, "Service"), "Name") == destination_ &&
          text_of(row, "GatewayKind") == "ingress-gateway")
        return add(Grade::kGood, "upstream",
                   "the gateway routes to it on port " + std::to_string(number_of(row, "Port")));
    }
    const auto bound = get_({.path = "/v1/config/bound-api-gateway/" + escape_path(source_)});
    if (bound.ok() && !child(child(*bound, "Services"), destination_).IsNull())
      return add(Grade::kGood, "upstream", "a route of the gateway leads to it");
    add(Grade::kFail, "upstream",
        source_ + " has no sidecar, native instance or gateway route to " + destination_ +
            " that this token may read");
  }

  void limit_grades(std::size_t first, Grade worst) {
    for (Finding& finding : std::span(findings_).subspan(first)) {
      if (finding.grade == Grade::kFail) finding.grade = worst;
    }
  }

  void check_routes() {
    if (!peer_.empty()) return void(check_peer(destination_, peer_));
    const auto answer = read("route", "/v1/discovery-chain/" + destination_, {{"compile-dc", datacenter_}});
    if (!answer) return;
    const JsonValue& chain = child(*answer, "Chain");
    const std::size_t first = findings_.size();
    if (follow(chain, text_of(chain, "StartNode"))) limit_grades(first, Grade::kPartial);
  }

  /// Whether any path from a node of the chain works. Each node is reported once.
  bool follow(const JsonValue& chain, const std::string& key) {
    if (!visited_.insert(key).second) return false;
    const JsonValue& node = child(child(chain, "Nodes"), key);
    if (const JsonValue& resolver = child(node, "Resolver"); resolver.IsObject())
      return follow_resolver(chain, resolver);
    bool works = false;
    for (const JsonValue& route : elements(child(node, "Routes"))) {
      add(Grade::kGood, "route",
          to_text(child(child(route, "Definition"), "Match")) + " goes to " + text_of(route, "NextNode"));
      works = follow(chain, text_of(route, "NextNode")) || works;
    }
    for (const JsonValue& split : elements(child(node, "Splits"))) {
      if (!child(split, "Weight").IsNumber()) continue;
      add(Grade::kGood, "route", to_text(child(split, "Weight")) + "% go to " + text_of(split, "NextNode"));
      works = follow(chain, text_of(split, "NextNode")) || works;
    }
    return works;
  }

  /// Traffic goes to the first target with a healthy instance.
  bool follow_resolver(const JsonValue& chain, const JsonValue& resolver) {
    std::vector<std::string> ids = texts_in(child(child(resolver, "Failover"), "Targets"));
    ids.insert(ids.begin(), text_of(resolver, "Target"));
    const std::size_t first = findings_.size();
    for (const std::string& id : ids) {
      add(Grade::kGood, "route",
          text_of(chain, "Protocol") + (id == ids.front() ? " to " : " fails over to ") + id);
      const JsonValue& target = child(child(chain, "Targets"), id);
      const std::string peer = text_of(target, "Peer");
      if (!(peer.empty() ? check_health(target) : check_peer(text_of(target, "Service"), peer))) continue;
      limit_grades(first, Grade::kNote);
      return check_intention(target);
    }
    check_intention(child(child(chain, "Targets"), ids.front()));
    return false;
  }

  bool check_health(const JsonValue& target) {
    constexpr std::size_t kMaxShown = 5;
    const std::string service = text_of(target, "Service"),
                      filter = text_of(child(target, "Subset"), "Filter");
    const auto instances =
        read("health", "/v1/health/connect/" + service,
             {{"dc", text_of(target, "Datacenter")}, {"filter", filter}, {"merge-central-config", ""}});
    if (!instances) return false;
    const std::size_t total = elements(*instances).size();
    if (total == 0) {
      add(Grade::kFail, "health",
          service + " has no instance in the mesh that this token may read" +
              (filter.empty() ? "" : " and that matches " + filter));
      return false;
    }
    std::size_t failing = 0;
    for (const JsonValue& instance : elements(*instances)) {
      check_extensions(child(instance, "Service"), service, /*is_source=*/false);
      receivers_.insert(text_of(child(instance, "Service"), "Service"));
      std::string failure = failing_check(instance, child(child(target, "Subset"), "OnlyPassing").IsTrue());
      if (failure.empty() && calls_with_envoy_ && text_of(target, "Datacenter") == home_)
        failure = unusable_address(instance);
      if (!failure.empty() && ++failing <= kMaxShown) add(Grade::kNote, "health", failure);
    }
    add(failing < total ? Grade::kGood : Grade::kFail, "health",
        std::to_string(total - failing) + " of " + std::to_string(total) + " instances of " + service +
            " are healthy");
    return failing < total;
  }

  bool check_peer(const std::string& service, const std::string& peer) {
    const auto gateways = read("health", "/v1/health/connect/" + service, {{"peer", peer}});
    if (!gateways) return false;
    for (const JsonValue& gateway : elements(*gateways)) {
      if (!failing_check(gateway, false).empty()) continue;
      add(Grade::kGood, "health", "peer " + peer + " exports " + service + " through a healthy mesh gateway");
      add(Grade::kPartial, "intention", "peer " + peer + " decides by its own intentions");
      return true;
    }
    add(Grade::kFail, "health",
        "peer " + peer + " does not export " + service + " through a healthy mesh gateway");
    return false;
  }

  bool check_intention(const JsonValue& target) {
    if (!text_of(target, "Peer").empty()) return true;
    const std::string service = text_of(target, "Service"), datacenter = text_of(target, "Datacenter");
    const auto matches = read("intention", "/v1/connect/intentions/match",
                              {{"by", "destination"}, {"name", service}, {"dc", datacenter}});
    if (!matches) return false;
    const std::string fix = "; to allow: discoveryd intention create -replace " + source_ + " " + service;
    for (const JsonValue& intention : elements(child(*matches, service))) {
      const std::string from = text_of(intention, "SourceName"), action = text_of(intention, "Action");
      if ((!base::equal_ignoring_case(from, source_) && from != "*") ||
          !text_of(intention, "SourcePeer").empty())
        continue;
      const std::string name = from + " => " + text_of(intention, "DestinationName");
      if (action == "deny") {
        add(Grade::kFail, "intention", (name + " denies").append(fix));
        return false;
      }
      if (action == "allow") add(Grade::kGood, "intention", name + " allows");
      for (const char* condition : {"Permissions", "JWT"}) {
        if (const JsonValue& rules = child(intention, condition); !rules.IsNull())
          add(Grade::kPartial, "intention", name + " needs Envoy and decides per request: " + to_text(rules));
      }
      return true;
    }
    const auto fallback = read("intention", "/v1/connect/intentions/check",
                               {{"source", source_}, {"destination", service}, {"dc", datacenter}});
    if (!fallback) return false;
    const bool allowed = child(*fallback, "Allowed").IsTrue();
    add(allowed ? Grade::kGood : Grade::kFail, "intention",
        "none matches, and the default " + (allowed ? "allows" : "denies" + fix));
    return allowed;
  }

  void check_local_proxies() {
    const auto services = read("proxy", "/v1/agent/services");
    if (!services || !services->IsObject()) return;
    for (const auto& member : services->GetObject()) {
      const std::string name = text_of(member.value, "Service");
      const bool on_path =
          base::equal_ignoring_case(name, source_) || receivers_.contains(name) ||
          base::equal_ignoring_case(text_of(child(member.value, "Proxy"), "DestinationServiceName"), source_);
      const std::string kind = text_of(member.value, "Kind");
      if (on_path && !kind.empty())
        check_proxy(text_of(member.value, "ID"), kind != "connect-proxy", !receivers_.contains(name));
    }
  }

  /// Whether a problem is with a whole part that this connection needs.
  bool blocks_path(std::string_view problem, bool is_source) const {
    const std::string text = base::to_lower(problem), name = base::to_lower(destination_);
    const std::vector<std::string> parts =
        is_source ? std::vector<std::string>{"upstream \"" + name + "\":", "listener \"" + name + ":",
                                             "cluster \"" + name + "."}
                  : std::vector<std::string>{"the public listener:", "the local service:",
                                             "listener \"public_listener:", "cluster \"local_app\""};
    return text.starts_with("the whole proxy:") ||
           std::any_of(parts.begin(), parts.end(),
                       [&](const std::string& part) { return text.starts_with(part); });
  }

  void check_proxy(const std::string& id, bool is_gateway, bool is_source) {
    const auto status = read("proxy", "/v1/agent/connect/status/" + id);
    if (!status) return;
    if (is_gateway && number_of(*status, "Streams") == 0)
      return add(Grade::kPartial, "proxy",
                 id + " has no Envoy connected; start one with `connect envoy -gateway`");
    if (number_of(*status, "Streams") == 0)
      return add(Grade::kNote, "proxy",
                 id + " has no Envoy connected; a built-in proxy reports to its own log");
    const std::string error = text_of(*status, "ReadError");
    const std::vector<std::string> problems = texts_in(child(*status, "Problems"));
    if (!child(*status, "Configured").IsTrue())
      return add(Grade::kFail, "proxy", id + " is waiting for its configuration. " + error);
    for (const std::string& problem : problems)
      add(blocks_path(problem, is_source) ? Grade::kFail : Grade::kPartial, "proxy",
          (id + " is degraded: ").append(problem));
    for (const std::string& warning : texts_in(child(*status, "Warnings")))
      add(Grade::kNote, "proxy", (id + ": ").append(warning));
    if (!error.empty()) add(Grade::kPartial, "proxy", id + " has stale or missing data: " + error);
    if (problems.empty() && error.empty())
      add(Grade::kGood, "proxy", id + " is connected and has rejected nothing");
    if (const std::string expiry = text_of(*status, "CertificateExpiry"); !expiry.empty())
      check_expiry("the leaf certificate of " + id, expiry);
  }

  const GetJson& get_;
  const std::string source_, destination_, now_;
  std::string datacenter_;  ///< that the source's upstream names
  std::string peer_;
  std::string home_;                 ///< the source's datacenter
  bool calls_with_envoy_ = false;    ///< the source has a sidecar
  std::set<std::string> visited_;    ///< nodes of the chain
  std::set<std::string> receivers_;  ///< service names of the destination's proxies
  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> explain_connection(const GetJson& get, const std::string& source,
                                        const std::string& destination, const std::string& now) {
  return Explainer(get, source, destination, now).run();
}

}  // namespace discovery::cli
