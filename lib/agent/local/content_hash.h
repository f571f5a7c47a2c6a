#pragma once

#include <string>

#include "lib/model/catalog/records.h"

namespace discovery::agent {

/// The digest by which one waits for a change of an agent's service. It is the one that Consul's agents give,
/// since clients compare it: mitchellh/hashstructure over the fields of its Go client
/// (https://pkg.go.dev/github.com/mitchellh/hashstructure). Pure and thread-safe.
std::string content_hash(const model::ServiceInstance& service);

}  // namespace discovery::agent
