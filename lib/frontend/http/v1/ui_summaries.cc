#include "lib/frontend/http/v1/ui_summaries.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/overview.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/topology.h"

namespace discovery::http::v1 {

namespace {

constexpr std::string_view kTransparent = "transparent";

template <class Texts>
void write_list(codec::JsonWriter& writer, std::string_view name, const Texts& texts) {
  writer.key(name);
  if (texts.empty()) return writer.null();
  writer.begin_array();
  for (const std::string& text : texts) {
    writer.element();
    writer.string(text);
  }
  writer.end_array();
}

bool is_proxy(const model::ServiceInstance& service) {
  return service.kind == model::kConnectProxy && service.proxy;
}

void write_neighbour(codec::JsonWriter& writer, const SummaryKey& name, const ServiceSummary& summary,
                     const model::Neighbour& neighbour) {
  writer.element();
  writer.begin_object();
  write_summary(writer, name, summary);
  writer.field("Source", neighbour.source);
  writer.field("Intention", neighbour.intention);
  writer.end_object();
}

void write_neighbours(codec::JsonWriter& writer, std::string_view name, const model::Neighbours& neighbours,
                      const std::string& datacenter) {
  writer.key(name);
  writer.begin_array();
  for (const auto& [service, summary] : summarize(neighbours.instances)) {
    if (!summary.kind.empty() && summary.kind != model::kIngressGateway && summary.kind != model::kApiGateway)
      continue;
    const auto found = neighbours.by_name.find(service.service);
    write_neighbour(writer, service, summary,
                    found == neighbours.by_name.end() ? model::Neighbour() : found->second);
  }
  for (const auto& [service, neighbour] : neighbours.by_name) {
    if (neighbour.source == model::kRoutingSource)
      write_neighbour(writer, {service}, {.datacenter = datacenter}, neighbour);
  }
  writer.end_array();
}

void write_counts(codec::JsonWriter& writer, std::string_view name, const model::HealthCounts& counts) {
  writer.element();
  writer.begin_object();
  writer.field("Name", name, {.omit_empty = true});
  writer.field("Total", std::uint64_t{counts.total()});
  writer.field("Passing", std::uint64_t{counts.passing});
  writer.field("Warning", std::uint64_t{counts.warning});
  writer.field("Critical", std::uint64_t{counts.critical});
  writer.end_object();
}

void write_all_counts(codec::JsonWriter& writer, std::string_view name,
                      const std::map<std::string, model::HealthCounts>& all) {
  writer.key(name);
  writer.begin_array();
  for (const auto& [of, counts] : all) write_counts(writer, of, counts);
  writer.end_array();
}

}  // namespace

model::HealthCounts ServiceSummary::count_checks() const {
  model::HealthCounts counts;
  for (const auto& [check, status] : checks) counts.add(status);
  return counts;
}

ServiceSummaries summarize(const model::CheckServiceNodes& instances) {
  ServiceSummaries summaries;
  for (const model::CheckServiceNode& row : instances) {
    const model::ServiceInstance& service = *row.service;
    ServiceSummary& summary = summaries[{service.name.str(), service.peer.str()}];
    summary.kind = service.kind;
    summary.datacenter = row.node->datacenter;
    summary.nodes.insert(std::string(row.node->name));
    ++summary.instances;
    summary.connect_native |= service.connect.native;
    for (const model::Text& tag : service.tags) summary.tags.insert(std::string(tag));
    if (const model::Text* source = service.meta.find("external-source");
        source != nullptr && !source->empty())
      summary.external_sources.insert(std::string(*source));
    ServiceSummary* destination = nullptr;
    if (is_proxy(service)) {
      destination = &summaries[{service.proxy->destination_service_name, service.peer.str()}];
      ++destination->proxies;
      if (service.proxy->mode == kTransparent) ++destination->transparent_proxies;
    }
    for (const model::CheckPtr& check : row.checks) {
      const std::pair id(std::string(row.node->name), std::string(check->check_id));
      summary.checks[id] = check->status.str();
      if (destination != nullptr) destination->checks[id] = check->status.str();
    }
  }
  return summaries;
}

void write_summary(codec::JsonWriter& writer, const SummaryKey& name, const ServiceSummary& summary) {
  const model::HealthCounts checks = summary.count_checks();
  writer.field("Kind", summary.kind, {.omit_empty = true});
  writer.field("Name", name.service);
  writer.field("Datacenter", summary.datacenter);
  write_list(writer, "Tags", summary.tags);
  write_list(writer, "Nodes", summary.nodes);
  write_list(writer, "ExternalSources", summary.external_sources);
  writer.field("InstanceCount", std::uint64_t{summary.instances});
  writer.field("ChecksPassing", std::uint64_t{checks.passing});
  writer.field("ChecksWarning", std::uint64_t{checks.warning});
  writer.field("ChecksCritical", std::uint64_t{checks.critical});
  writer.key("GatewayConfig");
  writer.begin_object();
  writer.field("AssociatedServiceCount", std::uint64_t{summary.services_behind}, {.omit_empty = true});
  writer.field("Addresses", summary.addresses, {.omit_empty = true});
  writer.end_object();
  writer.field("TransparentProxy", summary.proxies > 0 && summary.proxies == summary.transparent_proxies);
  writer.field("ConnectNative", summary.connect_native);
  writer.field("PeerName", name.peer, {.omit_empty = true});
}

void write_topology(codec::JsonWriter& writer, const model::Topology& topology,
                    const std::string& datacenter) {
  writer.begin_object();
  writer.field("Protocol", topology.protocol);
  writer.field("TransparentProxy", topology.is_transparent);
  write_neighbours(writer, "Upstreams", topology.upstreams, datacenter);
  write_neighbours(writer, "Downstreams", topology.downstreams, datacenter);
  writer.field("FilteredByACLs", topology.filtered);
  writer.end_object();
}

void write_gateway(codec::JsonWriter& writer, const model::GatewayInstances& services,
                   const std::vector<std::string>& zones) {
  model::CheckServiceNodes instances;
  for (const model::ServedService& service : services)
    instances.append(service.instances, 0, service.instances.size());
  ServiceSummaries summaries = summarize(instances);
  for (const model::ServedService& service : services) {
    const model::GatewayService& row = *service.row;
    ServiceSummary& summary = summaries[{row.service}];
    if (row.port == 0) continue;
    std::vector<std::string> hosts = row.hosts;
    if (hosts.empty()) {
      for (const std::string& zone : zones) hosts.push_back(row.service + ".ingress." + zone);
    }
    for (std::string& host : hosts) {
      host.erase(host.find_last_not_of('.') + 1);
      host += ":" + std::to_string(row.port);
      if (std::find(summary.addresses.begin(), summary.addresses.end(), host) == summary.addresses.end())
        summary.addresses.push_back(std::move(host));
    }
  }
  writer.begin_array();
  for (const auto& [name, summary] : summaries) {
    writer.element();
    writer.begin_object();
    write_summary(writer, name, summary);
    writer.end_object();
  }
  writer.end_array();
}

void render_overview(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto* rows = std::get_if<model::NodeDetails>(&value);
  const model::Overview overview = rows == nullptr ? model::Overview() : model::summarize(*rows);
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  writer.key("Nodes");
  writer.begin_array();
  write_counts(writer, {}, overview.nodes);
  writer.end_array();
  write_all_counts(writer, "Services", overview.services);
  write_all_counts(writer, "Checks", overview.checks);
  writer.end_object();
}

}  // namespace discovery::http::v1
