#pragma once

#include <string_view>

#include <discovery/check.h>
#include <discovery/instance.h>
#include <discovery/registry.h>
#include <discovery/status.h>

#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::api {

/// A service of the public interface as its agent takes it. Ids that are left open are filled in, so that
/// they are known beforehand; checks that are functions become TTL checks, for those who run them to report
/// on. kInvalidArgument. Pure.
Result<model::ServiceSpec> to_model(const ServiceSpec& service);

/// A check of the same; as above. Pure.
Result<model::CheckSpec> to_model(const CheckSpec& check);

/// Metadata in the model's form. Pure.
model::Labels to_model_labels(const Labels& labels);

/// The catalog's word for a health; what is in maintenance counts as critical. Pure.
std::string_view status_word(Health health) noexcept;

}  // namespace discovery::api
