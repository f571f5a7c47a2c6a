// Any bytes as a proxy's config, as its overrides and as a key server's URL give valid JSON,
// also with its parts off. Escaping a format string twice changes nothing.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "lib/frontend/envoy/parts.h"
#include "lib/frontend/envoy/resources.h"
#include "lib/model/config/entry_review.h"
#include "lib/model/config/envoy_checks.h"
#include "lib/model/config/envoy_format.h"
#include "tests/unit/frontend/envoy/fixtures.h"

namespace discovery::test {
namespace {

void check_output(const SnapshotBuilder& builder) {
  const envoy::Resources result = envoy::generate(builder.build());
  for (const auto* resources : {&result.clusters, &result.listeners, &result.routes}) {
    for (const envoy::Resource& resource : *resources) {
      const envoy::Rendering whole = envoy::render_parts(resource.with_parts);
      const std::string reduced =
          envoy::render_parts(resource.with_parts, {whole.included.begin(), whole.included.end()}).json;
      for (const std::string& json : {resource.json, reduced.empty() ? "{}" : reduced}) {
        if (hcl::parse_json(json).status().code() == Code::kInvalidArgument) std::abort();
      }
    }
  }
}

void check_input(const std::string& text) {
  const std::string format = model::to_envoy_format(text).text;
  if (model::to_envoy_format(format).text != format) std::abort();
  if (const auto entry = model::parse_config_entry(text); entry.ok()) {
    (void)model::check_for_envoy(**entry);
    (void)model::review(**entry);
  }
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
