// /v1/discovery-chain: compiled discovery chains.

#include "lib/model/mesh/discovery_chain.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_reader.h"
#include "lib/frontend/http/read.h"
#include "lib/frontend/http/reply.h"
#include "lib/frontend/http/request.h"
#include "lib/frontend/http/v1/reads.h"
#include "lib/frontend/http/v1/routes.h"
#include "lib/frontend/http/write.h"
#include "lib/model/config/shape.h"

namespace discovery::http::v1 {
namespace {

namespace shapes = model::shapes;

constexpr model::ShapeField kGatewayFields[] = {shapes::text("Mode")};
constexpr model::Shape kGateway{kGatewayFields};
/// What a chain is compiled with instead of what the entries say.
constexpr model::ShapeField kOverrideFields[] = {shapes::record("OverrideMeshGateway", kGateway),
                                                 shapes::text("OverrideProtocol"),
                                                 shapes::duration("OverrideConnectTimeout")};
constexpr model::Shape kOverrides{kOverrideFields};

void render_chain(std::string& out, const model::Value& value, codec::JsonStyle style) {
  const auto& chains = std::get<model::DiscoveryChains>(value);
  codec::JsonWriter writer(out, style);
  writer.begin_object();
  writer.field("Chain", chains.empty() ? nullptr : chains.front());
  writer.end_object();
}

constexpr View kChain{.render = render_chain, .caching = Caching::kBackground};

/// Reads the body of a request for a chain. kInvalidArgument.
Status read_overrides(std::string_view body, model::CompileChain& query) {
  auto json = codec::parse_json(body);
  if (!json.ok()) return json.status();
  std::vector<std::string> unknown;  // is not looked at
  const Result<hcl::Value> content = model::read_content(json->root(), kOverrides, unknown);
  if (!content.ok()) return content.status();
  const model::Part overrides(kOverrides, &*content);
  query.protocol = overrides.text("OverrideProtocol");
  query.connect_timeout = overrides.duration("OverrideConnectTimeout");
  if (const model::Part gateway = overrides.record("OverrideMeshGateway"))
    query.mesh_gateway = gateway.text("Mode");
  return {};
}

bool is_gateway_mode(std::string_view mode) {
  return mode.empty() || mode == "none" || mode == "local" || mode == "remote";
}

/// GET, POST /v1/discovery-chain/:service: where requests to a service go (.../api-docs/discovery-chain).
void discovery_chain(Request& request, Reply reply) {
  ReadParams params;
  if (!parse_named_read(request, reply, params, "Missing chain name")) return;
  model::CompileChain query{.service = std::string(request.tail),
                            .datacenter = std::string(request.params.get("compile-dc"))};
  if (request.method == Method::kPost) {
    if (refuse_large_body(request, reply, request.context.options.max_body_size)) return;
    if (Status status = read_overrides(request.message.body, query); !status.ok())
      return std::move(reply).text(400, "Request decoding failed: " + std::string(status.message()));
    if (!is_gateway_mode(query.mesh_gateway))
      return std::move(reply).text(400, "Invalid OverrideMeshGateway.Mode parameter");
  }
  params.read.filter.clear();
  show(request, std::move(reply), std::move(query), std::move(params), kChain);
}

constexpr Route kDiscoveryChainRoutes[] = {
    {"/v1/discovery-chain/", kGetPost, discovery_chain},
};

}  // namespace

std::span<const Route> discovery_chain_routes() { return kDiscoveryChainRoutes; }

}  // namespace discovery::http::v1
