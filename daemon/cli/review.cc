#include "daemon/cli/review.h"

#include <algorithm>
#include <optional>

#include "daemon/cli/reply.h"
#include "lib/foundation/base/strings.h"

namespace discovery::cli {
namespace {

using KnownNames = std::optional<std::set<std::string>>;

/// In lower case, the keys of an object, or the names in a list whose rows have the member `having`.
KnownNames read_names(ApiClient& client, const std::string& path, const char* having = "Name") {
  const Result<std::string> body = client.call({.path = path});
  const Result<rapidjson::Document> json = body.ok() ? parse_reply(*body) : body.status();
  if (!json.ok()) return std::nullopt;
  std::set<std::string> names;
  if (json->IsObject()) {
    for (const auto& member : json->GetObject()) names.insert(base::to_lower(member.name.GetString()));
  } else if (json->IsArray()) {
    for (const rapidjson::Value& row : json->GetArray()) {
      if (find_member(row, having) != nullptr) names.insert(base::to_lower(text_of(row, "Name")));
    }
  }
  return names;
}

void remove_known(std::set<std::string>& names, const KnownNames& known) {
  std::erase_if(names,
                [&](const std::string& name) { return !known || known->contains(base::to_lower(name)); });
}

}  // namespace

void print_review(Context& context, ApiClient& client, const model::Review& review) {
  for (const std::string& warning : review.warnings) warn(context, warning);

  std::set<std::string> services = review.services, peers = review.peers, gateways = review.gateways;
  // A service may also exist only as a config entry.
  for (const auto& [path, having] :
       {std::pair("/v1/catalog/services", "Name"), std::pair("/v1/config/service-resolver", "Redirect"),
        std::pair("/v1/config/service-resolver", "Failover"),
        std::pair("/v1/config/service-splitter", "Name"), std::pair("/v1/config/service-router", "Name"),
        std::pair("/v1/config/service-defaults", "Destination")}) {
    if (!services.empty()) remove_known(services, read_names(client, path, having));
  }
  if (!peers.empty()) remove_known(peers, read_names(client, "/v1/peerings"));
  if (!gateways.empty()) remove_known(gateways, read_names(client, "/v1/config/api-gateway"));
  for (const std::string& name : gateways)
    warn(context, "there is no api-gateway entry " + base::go_quote(name));
  for (const std::string& name : services)
    warn(context,
         "no service " + base::go_quote(name) + " that this token may read is registered in this datacenter");
  for (const std::string& name : peers) warn(context, "there is no peering " + base::go_quote(name));
}

}  // namespace discovery::cli
