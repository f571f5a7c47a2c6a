#pragma once

#include <discovery/instance.h>

#include "lib/model/query.h"

namespace discovery::api {

/// Metadata in its public form. Pure.
Labels to_labels(const model::Labels& labels);

/// The health that one check stands for. Pure.
Health health_of_check(const model::HealthCheck& check);

/// An instance with its health, as users of the library see it. Pure.
Instance to_instance(const model::CheckServiceNode& row);

}  // namespace discovery::api
