#include "lib/model/catalog/describe_records.h"

namespace discovery::model {

ServiceNode filter_sample(std::type_identity<ServiceNode>) {
  return {std::make_shared<const Node>(), std::make_shared<const ServiceInstance>()};
}

CheckServiceNode filter_sample(std::type_identity<CheckServiceNode>) {
  return {std::make_shared<const Node>(), std::make_shared<const ServiceInstance>(), {}};
}

NodeDetail filter_sample(std::type_identity<NodeDetail>) { return {std::make_shared<const Node>(), {}, {}}; }

}  // namespace discovery::model

namespace discovery {

DISCOVERY_CODECS(template, model::LocalityPtr);
DISCOVERY_CODECS(template, model::Node);
DISCOVERY_CODECS(template, model::Weights);
DISCOVERY_CODECS(template, model::ConnectProxy);
DISCOVERY_CODECS(template, model::Upstream);
DISCOVERY_CODECS(template, model::Expose);
DISCOVERY_CODECS(template, model::ServiceInstance);
DISCOVERY_CODECS(template, model::CheckDefinition);
DISCOVERY_CODECS(template, model::HealthCheck);
DISCOVERY_CODECS(template, model::Coordinate);
DISCOVERY_CODECS(template, model::NodeCoordinate);
DISCOVERY_CODECS(template, std::map<std::string, model::ServiceAddress>);

}  // namespace discovery
