#include "daemon/mesh/proxy_lookup.h"

#include <functional>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/model/catalog/describe_records.h"

namespace discovery::cli {
namespace {

Result<LocalProxy> read_proxy(const rapidjson::Value& json) {
  LocalProxy proxy{.datacenter = text_of(json, "Datacenter")};
  if (Status status = codec::from_json(to_text(json), proxy.service, {.ignore_unknown_fields = true});
      !status.ok())
    return status;
  if (proxy.service.kind.empty()) {
    return invalid_argument("Service " + base::go_quote(proxy.service.id) +
                            " is not a proxy or gateway; its sidecar has an ID of its own");
  }
  if (!proxy.service.proxy) proxy.service.proxy = std::make_shared<const model::ConnectProxy>();
  return proxy;
}

Result<std::vector<LocalProxy>> local_proxies(ApiClient& client) {
  const Result<rapidjson::Document> services = get_json(client, {.path = "/v1/agent/services"});
  if (!services.ok()) return services.status();
  std::vector<LocalProxy> proxies;
  if (!services->IsObject()) return proxies;
  for (const auto& member : services->GetObject()) {
    if (text_of(member.value, "Kind").empty()) continue;
    Result<LocalProxy> proxy = read_proxy(member.value);
    if (!proxy.ok()) return proxy.status();
    proxies.push_back(*std::move(proxy));
  }
  return proxies;
}

Result<LocalProxy> only_proxy(ApiClient& client, const std::string& description,
                              const std::function<bool(const model::ServiceInstance&)>& matches) {
  Result<std::vector<LocalProxy>> found = local_proxies(client);
  if (!found.ok()) return found.status();
  std::erase_if(*found, [&](const LocalProxy& proxy) { return !matches(proxy.service); });
  if (found->size() == 1) return found->front();
  if (found->empty())
    return Status(Code::kNotFound,
                  "No " + description + " is registered with this agent, or the token may not read it");
  std::string message = "More than one " + description + " is registered. Choose with -proxy-id:";
  for (const LocalProxy& proxy : *found) message += " " + proxy.service.id;
  return invalid_argument(message);
}

Result<LocalProxy> catalog_proxy(ApiClient& client, const std::string& id, const std::string& node) {
  const Result<rapidjson::Document> json = get_json(
      client,
      {.path = "/v1/catalog/node-services/" + escape_path(node), .query = {{"merge-central-config", ""}}});
  if (!json.ok()) return json.status();
  const rapidjson::Value* const services = find_member(*json, "Services");
  const rapidjson::Value* const host = find_member(*json, "Node");
  if (services != nullptr && services->IsArray() && host != nullptr) {
    for (const rapidjson::Value& service : services->GetArray()) {
      if (text_of(service, "ID") != id) continue;
      Result<LocalProxy> proxy = read_proxy(service);
      if (proxy.ok()) proxy->datacenter = text_of(*host, "Datacenter");
      return proxy;
    }
  }
  return Status(Code::kNotFound, "Node " + base::go_quote(node) + " has no proxy " + base::go_quote(id) +
                                     ", or the token may not read it");
}

}  // namespace

Result<rapidjson::Document> get_json(ApiClient& client, const ApiRequest& request) {
  const Result<std::string> body = client.call(request);
  if (!body.ok()) return body.status();
  return parse_reply(*body);
}

Result<LocalProxy> proxy_by_id(ApiClient& client, const std::string& id, const std::string& node) {
  if (!node.empty()) return catalog_proxy(client, id, node);
  const Result<rapidjson::Document> json = get_json(client, {.path = "/v1/agent/service/" + escape_path(id)});
  if (json.ok()) return read_proxy(*json);
  return Status(json.status().code(),
                "Cannot read proxy " + base::go_quote(id) + ": " + json.status().message());
}

Result<LocalProxy> sidecar_for(ApiClient& client, const std::string& service_id) {
  return only_proxy(client, "sidecar proxy for " + base::go_quote(service_id),
                    [&](const model::ServiceInstance& each) {
                      return each.kind == model::kConnectProxy &&
                             base::equal_ignoring_case(each.proxy->destination_service_id, service_id);
                    });
}

Result<LocalProxy> gateway_of_kind(ApiClient& client, std::string_view kind, std::string_view name) {
  return only_proxy(client, std::string(kind) + (name.empty() ? "" : " named " + base::go_quote(name)),
                    [&](const model::ServiceInstance& each) {
                      return each.kind == kind && (name.empty() || each.name == name);
                    });
}

}  // namespace discovery::cli
