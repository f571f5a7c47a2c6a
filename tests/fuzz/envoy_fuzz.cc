// Any bytes as a proxy's config, as its overrides and as a key server's URL give valid JSON or a refusal.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "lib/frontend/envoy/resources.h"
#include "tests/frontend/envoy/fixtures.h"

namespace discovery::test {
namespace {

void check_output(const SnapshotBuilder& builder) {
  const auto result = envoy::generate(builder.build());
  if (!result) {
    if (result.status().code() != Code::kInvalidArgument) std::abort();
    return;
  }
  for (const auto* resources : {&result->clusters, &result->listeners, &result->routes}) {
    for (const envoy::Resource& resource : *resources) {
      if (hcl::parse_json(resource.json).status().code() == Code::kInvalidArgument) std::abort();
    }
  }
}

void check_input(const std::string& text) {
  SnapshotBuilder gateway = mesh_gateway(), sidecar = http_sidecar();
  const envoy::Json provider{
      {"Kind", "jwt-provider"}, {"Name", "remote"}, {"JSONWebKeySet", {{"Remote", {{"URI", text}}}}}};
  if (model::parse_config_entry(provider.text()).ok()) sidecar.entries({provider.text()});
  for (const char* key :
       {"envoy_public_listener_json", "envoy_local_cluster_json", "envoy_listener_tracing_json", "unused"}) {
    sidecar.proxy.config.json = envoy::Json{{"protocol", "http"}, {key, text}}.text();
    check_output(sidecar);
  }
  gateway.proxy.config.json = sidecar.proxy.config.json = text;
  sidecar.upstream("db", 1, text);
  check_output(sidecar);
  check_output(gateway);
}

}  // namespace
}  // namespace discovery::test

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  discovery::test::check_input(std::string(reinterpret_cast<const char*>(data), size));
  return 0;
}
