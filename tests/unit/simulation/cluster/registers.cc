#include "tests/unit/simulation/cluster/registers.h"

#include <variant>

namespace discovery::node {

model::Command write_command(const std::string& key, const std::string& value) {
  if (key != kProbe) return model::KvOperation{.key = key, .value = value};
  model::RegisterCommand command;
  command.datacenter = "dc1";
  command.node = key;
  command.address = "192.0.2.1";
  command.node_meta.set(key, value);
  command.service = model::ServiceInstance();
  command.service->id = key;
  command.service->name = key;
  return command;
}

model::Query read_query(const std::string& key) {
  if (key != kProbe) return model::GetKey{key};
  model::ListServiceHealth query;
  query.service = key;
  return query;
}

std::string register_value(const model::Answer& answer) {
  if (const auto* entries = std::get_if<model::KvEntries>(&answer.value()))
    return entries->empty() ? std::string() : std::string((*entries)[0]->value());
  std::string value;
  for (const auto& row : std::get<model::CheckServiceNodes>(answer.value()))
    value += register_value(*row.node);
  return value;
}

std::string register_value(const model::Node& node) {
  const base::Text* const value = node.meta.find(kProbe);
  return value == nullptr ? std::string() : value->str();
}

}  // namespace discovery::node
