#include "lib/frontend/xds/containment.h"

#include <algorithm>
#include <set>

#include <catch2/catch.hpp>

#include "lib/frontend/envoy/parts.h"

namespace discovery::xds {
namespace {

/// Rejects a version for the first of `errors` that it contains, as Envoy reports only its first error.
class PickyClient final : public AdsState {
 public:
  explicit PickyClient(std::vector<std::string> errors) : errors_(std::move(errors)) {}

  Status on_request(const Request&) override { return {}; }
  void set_resources(const ResourceSet&) override {}
  std::optional<Response> next_response() override { return {}; }
  bool holds(ResourceType) const override { return true; }
  std::size_t bytes() const override { return 0; }
  std::vector<std::string> rejected(ResourceType type) const override {
    return type == kRoutes ? std::vector<std::string>{"r"} : std::vector<std::string>();
  }
  std::optional<Status> verdict(ResourceType, const Resource& resource) const override {
    for (const std::string& error : errors_) {
      if (resource.bytes.find(error) != std::string::npos) return invalid_argument(error);
    }
    accepted.insert(resource.parts.size());
    return Status();
  }

  mutable std::set<std::size_t> accepted;  ///< the number of parts in each version that took effect

 private:
  std::vector<std::string> errors_;
};

/// Offers a route configuration of 1000 parts, three of which have the same fault.
std::size_t problems_found(const PickyClient& client) {
  ResourceCache cache;
  envoy::Json hosts;
  for (int at = 0; at < 1000; ++at) {
    const std::string name = std::to_string(at);
    hosts.push(envoy::switchable({"host " + name, name}, {{"name", at % 400 == 7 ? "broken" : "sound"}}));
  }
  const std::string text = envoy::Json{{"virtual_hosts", hosts}}.text();
  envoy::Resource source{"r", envoy::render_parts(text).json};
  source.with_parts = text;
  ResourceMap routes;
  put_resource(routes, cache.encode(kRoutes, source));
  ResourceSet wanted;
  wanted.fill(std::make_shared<const ResourceMap>());
  wanted[kRoutes] = std::make_shared<const ResourceMap>(std::move(routes));

  Containment containment;
  const ResourcePtr offered = containment.offer(wanted, client, cache)[kRoutes]->at("r");
  CHECK(offered->parts.size() == 997);
  CHECK(offered->bytes.find("broken") == std::string::npos);
  CHECK(offered->bytes.find("marker") == std::string::npos);
  return containment.problems().size();
}

TEST_CASE("no trial without a sound part takes effect", "[xds]") {
  const PickyClient client({"broken", "discoveryd-trial-marker"});
  CHECK(problems_found(client) == 3);
  CHECK(client.accepted == std::set<std::size_t>{997});
}

TEST_CASE("faults are found if the marker does not work", "[xds]") {
  const std::vector<std::string> errors =
      GENERATE(std::vector<std::string>{"discoveryd-trial-marker", "broken"},
               std::vector<std::string>{"broken", "-marker"}, std::vector<std::string>{"broken"});
  CAPTURE(errors);
  CHECK(problems_found(PickyClient(errors)) == 3);
}

}  // namespace
}  // namespace discovery::xds
