#pragma once

#include <memory>

#include "lib/agent/cloud/lookup.h"

namespace discovery::cloud {

/// `provider=aws`: records the running EC2 instances or ECS tasks with a tag in `lookup`, which must outlive
/// it.
std::unique_ptr<Provider> make_aws_provider(Lookup& lookup);

}  // namespace discovery::cloud
