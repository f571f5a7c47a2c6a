#include "lib/frontend/envoy/resources.h"

#include <algorithm>
#include <string_view>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/kinds.h"
#include "lib/model/mesh/discovery_chain.h"

namespace discovery::envoy {
namespace {

void report_extension(Context& context, std::string_view name, bool required, std::string_view service) {
  const std::string subject =
      concat({"Envoy extension ", base::go_quote(name), " of service ", base::go_quote(service)});
  if (required) return context.fail(subject + " is required, but extensions are not supported");
  context.warn(subject + " is not applied: extensions are not supported");
}

void report_extensions(Context& context) {
  for (const model::EnvoyExtension& own : context.proxy.envoy_extensions)
    report_extension(context, own.name, own.required, context.config.name());
  // Of another service's extensions, only this one would change the proxies that connect to it.
  const auto report_remote = [&](const Part& remote, std::string_view service) {
    if (remote.text("Name") == "builtin/aws/lambda")
      report_extension(context, remote.text("Name"), remote.flag("Required"), service);
  };
  for (const proxycfg::Upstream& upstream : context.config.upstreams) {
    if (!upstream.chain || context.for_mesh_gateway()) continue;
    for (const model::EntryPart& remote : upstream.chain->extensions)
      report_remote(remote.part, upstream.chain->service);
  }
  for (const auto& [service, linked] : context.config.linked_services) {
    for (const Part& remote : context.entry(model::kServiceDefaults, service).records("EnvoyExtensions"))
      report_remote(remote, service);
  }
}

void add_proxy(Context& context) {
  report_extensions(context);
  const std::string_view kind = context.config.service->kind.view();
  if (kind == model::kConnectProxy) return add_sidecar(context);
  if (kind == model::kIngressGateway) return add_ingress_gateway(context);
  if (kind == model::kApiGateway) return add_api_gateway(context);
  if (kind == model::kTerminatingGateway) return add_terminating_gateway(context);
  if (kind == proxycfg::kMeshGateway) return add_mesh_gateway(context);
  context.fail(
      concat({"service ", base::go_quote(context.config.service->id), " is neither a proxy nor a gateway"}));
}

/// Whether all references in a chain, which may come from another server, can be followed.
bool is_well_formed(const proxycfg::Upstream& upstream) {
  const model::DiscoveryChain& chain = *upstream.chain;
  const auto is_target = [&](const std::string& id) {
    return chain.targets.contains(id) && upstream.targets.contains(id);
  };
  for (const auto& [key, node] : chain.nodes) {
    if (node.type == "resolver") {
      if (!is_target(node.target) || !std::all_of(node.failover.begin(), node.failover.end(), is_target))
        return false;
    } else if (node.branches.empty()) {
      return false;
    }
    for (const model::ChainBranch& branch : node.branches) {
      const auto next = chain.nodes.find(branch.next);
      if (next == chain.nodes.end()) return false;
      if (next->second.type != "resolver" && (node.type != "router" || next->second.type != "splitter"))
        return false;
    }
  }
  return chain.nodes.contains(chain.start);
}

}  // namespace

Result<Resources> generate(const proxycfg::Snapshot& snapshot) {
  for (const proxycfg::Upstream& upstream : snapshot.config->upstreams) {
    if (upstream.chain && !is_well_formed(upstream))
      return invalid_argument(
          concat({"the discovery chain of ", base::go_quote(upstream.chain->service), " is malformed"}));
  }
  Context context(snapshot);
  if (context.for_grpc()) {
    add_grpc_client(context);
  } else {
    add_proxy(context);
  }
  return context.finish();
}

}  // namespace discovery::envoy
