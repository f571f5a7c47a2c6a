#include "lib/model/config/entry_review.h"

#include <algorithm>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/config/envoy_checks.h"
#include "lib/model/config/envoy_format.h"
#include "lib/model/config/field_checks.h"
#include "lib/model/config/key_sets.h"

namespace discovery::model {
namespace {

std::string string_member(const hcl::Value& record, std::string_view key) {
  const hcl::Value* const value = record.find(key);
  return value != nullptr && value->as_string() != nullptr ? *value->as_string() : std::string();
}

constexpr std::int64_t kMaxHeaderKb = 8192;

bool is_host_name(std::string_view host) {
  return host.find_first_not_of("0123456789.") != std::string_view::npos &&
         host.find(':') == std::string_view::npos;
}

void add_name(std::set<std::string>& names, std::string_view name) {
  if (!name.empty() && name != checks::kAnyName) names.emplace(name);
}

std::vector<std::string> strings_in(const hcl::Value* value) {
  std::vector<std::string> texts;
  if (value == nullptr) return texts;
  for (const hcl::Value& each : value->as_list() != nullptr ? *value->as_list() : hcl::Value::List{*value}) {
    if (each.as_string() != nullptr && !each.as_string()->empty()) texts.push_back(*each.as_string());
  }
  return texts;
}

/// A field that servers store with any text, although only some values have a meaning.
struct FieldChoices {
  std::string_view record;  ///< the field that holds its record; "*": any
  std::string_view field;
  std::string_view values;
  bool ignores_case = false;
};

constexpr FieldChoices kFieldChoices[] = {
    {"MeshGateway", "Mode", "none, local, remote"},
    {"", "Mode", "direct, transparent"},
    {"Proxy", "Mode", "direct, transparent"},
    {"Paths", "Protocol", "http, http2", true},
    {"*", "Protocol", "tcp, http, http2, grpc", true},
    {"*", "Namespace", "default"},
    {"*", "Partition", "default"},
    {"Config", "protocol", "tcp, http, http2, grpc", true},
    {"Config", "balance_inbound_connections", "exact_balance"},
    {"Config", "balance_outbound_connections", "exact_balance"},
    {"Config", "envoy_dns_discovery_type", "logical_dns, strict_dns", true},
    {"RequestNormalization", "PathWithEscapedSlashesAction",
     "IMPLEMENTATION_SPECIFIC_DEFAULT, KEEP_UNCHANGED, REJECT_REQUEST, UNESCAPE_AND_REDIRECT, "
     "UNESCAPE_AND_FORWARD"},
    {"RequestNormalization", "HeadersWithUnderscoresAction", "ALLOW, REJECT_REQUEST, DROP_HEADER"},
    {"RetryFilter", "RetryOn",
     "5xx, gateway-error, reset, reset-before-request, connect-failure, envoy-ratelimited, retriable-4xx, "
     "refused-stream, retriable-status-codes, cancelled, deadline-exceeded, internal, resource-exhausted, "
     "unavailable"},
};

/// Visits each record of an entry or a registration.
struct Reviewer {
  std::string_view kind;
  std::string_view entry_name{};
  Review result{};

  void warn(const std::string& path, const std::string& problem) {
    result.warnings.push_back(path + " " + problem);
  }

  void check_choices(std::string_view field, const hcl::Value& record, const std::string& path) {
    for (const hcl::Member& member : *record.as_object()) {
      const auto* const row = std::ranges::find_if(kFieldChoices, [&](const FieldChoices& each) {
        return each.field == member.key && (each.record == field || each.record == "*");
      });
      if (row == std::end(kFieldChoices)) continue;
      for (const std::string& text : strings_in(&member.value)) {
        const std::string given = row->ignores_case ? base::to_lower(text) : text;
        const auto matches = [&](std::string_view value) { return base::trim(value) == given; };
        if (std::ranges::none_of(base::split(row->values, ','), matches))
          warn(
              path.empty() ? member.key : path + "." + member.key,
              "has the unknown value " + base::go_quote(text) + " (known: " + std::string(row->values) + ")");
      }
    }
  }

  void check_config(const hcl::Value& config, const std::string& path) {
    for (const std::string& key :
         unused_config_keys(hcl::to_json(config), path.find("Upstreams") != std::string::npos))
      warn(path + "." + key, "has no effect: no proxy reads this key");
    if (config.as_object() == nullptr) return;
    check_choices("Config", config, path);
    for (const hcl::Member& member : *config.as_object()) {
      const std::string key = base::to_lower(member.key), text = string_member(config, member.key);
      const bool is_number = key.ends_with("_ms") || key.ends_with("_port") || key.starts_with("max_");
      const std::int64_t number = member.value.as_int() != nullptr ? *member.value.as_int() : 0;
      const std::int64_t most = key.ends_with("_port") ? UINT16_MAX
                                : key.ends_with("_kb") ? kMaxHeaderKb
                                                       : UINT32_MAX;
      if (is_number &&
          (!std::all_of(text.begin(), text.end(), base::is_digit) || number < 0 || number > most))
        warn(path + "." + member.key,
             "is not a number from 0 to " + std::to_string(most) + ", so the default applies");
      if (key == "bind_address" && is_host_name(text))
        warn(path + "." + member.key, "is not an IP address, so Envoy does not open the public listener");
    }
  }

  void check_headers(const hcl::Value& headers, const std::string& path) {
    if (headers.as_object() == nullptr) return;
    for (const hcl::Member& header : *headers.as_object()) {
      if (header.key.empty()) warn(path, "has a header without a name, which has no effect");
      for (const std::string& name : to_envoy_format(string_member(headers, header.key)).unknown)
        warn(path + "." + header.key,
             "has " + name + ", which is not a variable of Envoy and is sent as text");
    }
  }

  void check_extension(const hcl::Value& record, const std::string& path) {
    const hcl::Value *const required = record.find("Required"), *const arguments = record.find("Arguments");
    EnvoyExtension extension;
    extension.name = string_member(record, "Name");
    extension.required = required != nullptr && *required == hcl::Value(true);
    if (arguments != nullptr) extension.arguments.json = hcl::to_json(*arguments);
    const bool blocks =
        std::ranges::any_of(std::initializer_list<std::string_view>{kConnectProxy, kIngressGateway,
                                                                    kApiGateway, kTerminatingGateway},
                            [&](std::string_view proxy) {
                              const ExtensionEffect effect = effect_of(extension, proxy);
                              return effect.blocks_inbound || effect.blocks_outbound;
                            });
    warn(path, blocks ? "is not supported, so proxies refuse the traffic that it applies to"
                      : "is not supported and has no effect");
  }

  /// Empty if the record refers to no service.
  std::string service_in(std::string_view field, const hcl::Value& record) const {
    if (checks::is_one_of(field, {"Sources", "Services", "Overrides"})) return string_member(record, "Name");
    if (string_member(record, "DestinationType") == "prepared_query") return {};
    return string_member(record, "Service") + string_member(record, "DestinationName");
  }

  void collect_services(std::string_view field, const hcl::Value& record) {
    const std::string peer = string_member(record, "Peer") + string_member(record, "DestinationPeer");
    const hcl::Value* const several = record.find("Datacenters");
    const std::vector<std::string> datacenters =
        strings_in(several != nullptr ? several : record.find("Datacenter"));
    std::string service = service_in(field, record);
    if (peer.empty() && datacenters.empty()) return add_name(result.services, service);
    if (service.empty() && kind == kServiceResolver) service = entry_name;
    add_name(result.peers, peer);
    // A peer does not tell which callers it has.
    if (!peer.empty() && field != "Sources") add_name(result.imported_services[peer], service);
    for (const std::string& datacenter : datacenters) {
      result.datacenters.insert(datacenter);
      add_name(result.remote_services[datacenter], service);
    }
  }

  void collect_entries(std::string_view field, const hcl::Value& record) {
    const std::string name = string_member(record, "Name");
    if (field == "Providers") add_name(result.entries[std::string(kJwtProvider)], name);
    if (field == "Certificates") {
      const bool in_files = string_member(record, "Kind") == kFileSystemCertificate;
      add_name(result.entries[std::string(in_files ? kFileSystemCertificate : kInlineCertificate)], name);
    }
    if (field != "Parents") return;
    add_name(result.entries[std::string(kApiGateway)], name);
    add_name(result.listeners[name], string_member(record, "SectionName"));
  }

  void check_record(std::string_view field, const hcl::Value& record, const std::string& path) {
    collect_services(field, record);
    collect_entries(field, record);
    check_choices(field, record, path);
    if (field == "JWKSCluster" &&
        checks::is_one_of(string_member(record, "DiscoveryType"), {"EDS", "ORIGINAL_DST"}))
      warn(path + ".DiscoveryType", "cannot reach a key server, so STRICT_DNS applies");
    if (field == "EnvoyExtensions") check_extension(record, path);
    if (field == "Services" && kind == kExportedServices && string_member(record, "Name") == "consul")
      warn(path, "has no effect: the service \"consul\" is never exported");
    if (is_host_name(string_member(record, "LocalBindAddress")))
      warn(path + ".LocalBindAddress", "is not an IP address, so Envoy does not open this upstream");
  }

  void check_weights(const hcl::Value::List& services, const std::string& path) {
    const auto is_weighted = [](const hcl::Value& service) {
      const hcl::Value* const weight = service.find("Weight");
      return weight != nullptr && weight->as_int() != nullptr && *weight->as_int() > 0;
    };
    if (std::any_of(services.begin(), services.end(), is_weighted) &&
        !std::all_of(services.begin(), services.end(), is_weighted))
      warn(path, "has a service with the weight 0, which counts as 1; remove the service to drain it");
  }

  /// The depth is bounded by the parser.
  void visit(std::string_view field, const hcl::Value& value, const std::string& path) {
    if (checks::is_one_of(field, {"Meta", "LegacyMeta", "Arguments", "Status", "Checks", "Check"})) return;
    if (field == "Config") return check_config(value, path);
    if (checks::is_one_of(field, {"Add", "Set"})) return check_headers(value, path);
    if (const hcl::Value::List* const list = value.as_list()) {
      if (field == "Services" && kind == kHttpRoute) check_weights(*list, path);
      for (std::size_t at = 0; at < list->size(); ++at) visit(field, (*list)[at], checks::element(path, at));
    } else if (value.as_object() != nullptr) {
      check_record(field, value, path);
      for (const hcl::Member& member : *value.as_object())
        visit(member.key, member.value, path.empty() ? member.key : path + "." + member.key);
    }
  }
};

bool reaches_own_service(const ConfigEntry& entry) {
  const auto is_own = [&](const Part& target) {
    return !target.has("Service") || target.text("Service") == entry.name;
  };
  if (entry.kind->name == kServiceSplitter)
    return std::ranges::any_of(entry.root().records("Splits"), is_own);
  if (entry.kind->name != kServiceRouter) return false;
  for (const Part& route : entry.root().records("Routes")) {
    if (is_own(route.record("Destination"))) return true;
    const Part match = route.record("Match").record("HTTP");
    if (!match || match.text("PathPrefix") == "/") return false;
  }
  return true;  // by the default route
}

}  // namespace

Review review(const ConfigEntry& entry) {
  Reviewer reviewer{entry.kind->name, entry.name};
  const Part root = entry.root();
  if (root) reviewer.visit({}, *root.content(), {});
  if (checks::is_one_of(entry.kind->name, {kIngressGateway, kTerminatingGateway, kApiGateway}) ||
      (entry.kind->name == kServiceDefaults && !root.has("Destination")) ||
      (entry.kind->name == kServiceResolver && !root.has("Redirect") && !root.has("Failover")))
    add_name(reviewer.result.services, entry.name);
  if (reaches_own_service(entry)) {
    reviewer.result.own_kind = entry.kind->name;
    reviewer.result.own_service = entry.name;
  }
  if (entry.kind->name == kJwtProvider && is_empty_key_set(root.record("JSONWebKeySet")))
    reviewer.warn("JSONWebKeySet", "has no keys, so no token is accepted");
  if (entry.kind->name == kJwtProvider && lacks_trusted_ca(root.record("JSONWebKeySet")))
    reviewer.warn(
        "JSONWebKeySet.Remote",
        "has no JWKSCluster.TLSCertificates.TrustedCA, or no HTTPS, so the key server is not verified, and "
        "whoever impersonates it can forge tokens");
  if (entry.kind->name != kServiceIntentions) return std::move(reviewer.result);
  add_name(reviewer.result.services, entry.name);
  std::set<std::pair<std::string, std::string_view>> sources;
  for (const Part& source : root.records("Sources")) {
    if (!sources.emplace(base::to_lower(source.text("Name")), source.text("Peer")).second)
      reviewer.warn("Sources", "has " + base::go_quote(source.text("Name")) +
                                   " in two spellings, which are one service");
  }
  return std::move(reviewer.result);
}

Review review_registration(const hcl::Value& definition) {
  Reviewer reviewer{{}};
  reviewer.visit({}, definition, {});
  return std::move(reviewer.result);
}

}  // namespace discovery::model
