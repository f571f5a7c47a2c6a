#pragma once

#include <memory>

#include "lib/agent/cloud/lookup.h"

namespace discovery::cloud {

/// `provider=k8s`: lists pods page by page and records the ready ones in `lookup`, which must outlive it.
std::unique_ptr<Provider> make_kubernetes_provider(Lookup& lookup);

}  // namespace discovery::cloud
