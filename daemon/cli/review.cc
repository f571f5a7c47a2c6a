#include "daemon/cli/review.h"

#include <set>
#include <string>
#include <utility>

#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cli {
namespace {

using NameSet = std::set<std::string>;

/// The keys of an object, the strings in a list, or the names of its rows that have the member `having`.
NameSet listed_names(const rapidjson::Value& json, const char* having = "Name") {
  NameSet names;
  if (json.IsObject()) {
    for (const auto& member : json.GetObject()) names.insert(member.name.GetString());
  } else if (json.IsArray()) {
    for (const rapidjson::Value& row : json.GetArray()) {
      if (row.IsString()) names.insert(row.GetString());
      if (find_member(row, having) != nullptr) names.insert(text_of(row, "Name"));
    }
  }
  return names;
}

/// Warns of names that the cluster does not know.
struct NameChecker {
  Context& context;
  ApiClient& client;

  Result<rapidjson::Document> read(const ApiRequest& request) {
    const Result<std::string> body = client.call(request);
    return body.ok() ? parse_reply(*body) : body.status();
  }

  /// Returns the names that are listed at `path`, in that spelling.
  NameSet check_listed(const NameSet& names, const std::string& path, const std::string& what,
                       const std::string& qualifier = " that this token may read") {
    if (names.empty()) return {};
    const Result<rapidjson::Document> json = read({.path = path});
    const NameSet known = json.ok() ? listed_names(*json) : NameSet();
    NameSet found;
    for (const std::string& name : names) {
      const std::string subject = what + " " + base::go_quote(name);
      if (known.contains(name)) {
        found.insert(name);
      } else {
        warn(context, json.ok() ? ("there is no " + subject).append(qualifier)
                                : "cannot check the " + subject + ": " + json.status().message());
      }
    }
    return found;
  }

  /// A service may also exist only as a config entry. An empty `datacenter` is that of the request.
  void check_services(NameSet names, const std::string& datacenter, const std::string& except_kind = {}) {
    for (const auto& [path, having] :
         {std::pair("/v1/catalog/services", "Name"), std::pair("/v1/config/service-resolver", "Redirect"),
          std::pair("/v1/config/service-resolver", "Failover"),
          std::pair("/v1/config/service-splitter", "Name"), std::pair("/v1/config/service-router", "Name"),
          std::pair("/v1/config/service-defaults", "Destination")}) {
      if (path == "/v1/config/" + except_kind) continue;
      if (names.empty()) return;
      const Result<rapidjson::Document> json =
          read({.path = path, .query = datacenter.empty() ? Query() : Query{{"dc", datacenter}}});
      if (!json.ok()) return;
      for (const std::string& known : listed_names(*json, having))
        std::erase_if(names, [&](const std::string& name) { return base::equal_ignoring_case(name, known); });
    }
    for (const std::string& name : names)
      warn(context,
           "no service " + base::go_quote(name) + " that this token may read is registered in " +
               (datacenter.empty() ? "this datacenter" : "datacenter " + base::go_quote(datacenter)));
  }

  void check_imports(const NameSet& names, const std::string& peer) {
    for (const std::string& name : names) {
      const auto lacks = [&](const char* path) {
        const Result<rapidjson::Document> json =
            read({.path = path + escape_path(name), .query = {{"peer", peer}}});
        return json.ok() && json->IsArray() && json->Empty();
      };
      if (lacks("/v1/health/connect/") && lacks("/v1/health/service/"))
        warn(context, "no service " + base::go_quote(name) +
                          " that this token may read is imported from peer " + base::go_quote(peer));
    }
  }

  void check_listeners(const NameSet& names, const std::string& gateway) {
    if (names.empty()) return;
    const Result<rapidjson::Document> json = read({.path = "/v1/config/api-gateway/" + escape_path(gateway)});
    const rapidjson::Value* const listeners = json.ok() ? find_member(*json, "Listeners") : nullptr;
    if (listeners == nullptr) return;
    const NameSet known = listed_names(*listeners);
    for (const std::string& name : names) {
      if (!known.contains(name))
        warn(context, "api-gateway " + base::go_quote(gateway) + " has no listener " + base::go_quote(name));
    }
  }
};

}  // namespace

void print_review(Context& context, ApiClient& client, const model::Review& review) {
  for (const std::string& warning : review.warnings) warn(context, warning);

  NameChecker checker{context, client};
  for (const auto& [kind, names] : review.entries)
    checker.check_listed(names, "/v1/config/" + kind, kind + " entry");
  for (const auto& [gateway, names] : review.listeners) checker.check_listeners(names, gateway);
  checker.check_services(review.services, "");
  if (!review.own_service.empty()) checker.check_services({review.own_service}, "", review.own_kind);
  const NameSet datacenters =
      checker.check_listed(review.datacenters, "/v1/catalog/datacenters", "datacenter", "");
  for (const auto& [datacenter, names] : review.remote_services) {
    if (datacenters.contains(datacenter)) checker.check_services(names, datacenter);
  }
  const NameSet peers = checker.check_listed(review.peers, "/v1/peerings", "peering", "");
  for (const auto& [peer, names] : review.imported_services) {
    if (peers.contains(peer)) checker.check_imports(names, peer);
  }
}

}  // namespace discovery::cli
