// The members of Registry for protection thresholds.

#include <memory>
#include <utility>

#include <discovery/registry.h>

#include "lib/sdk/api/reads.h"
#include "lib/sdk/api/writes.h"

namespace discovery::inline v0 {

Async<Unit> Registry::enable_protection(ProtectionPolicy policy, const Call& call) const {
  return api::write_once(*core_, model::ProtectionCommand{false, std::move(policy)}, call);
}

Async<Unit> Registry::disable_protection(std::string service, const Call& call) const {
  return api::write_once(*core_, model::ProtectionCommand{true, {std::move(service)}}, call);
}

Async<View<std::vector<ProtectionStatus>>> Registry::protections(std::string service, Read read) const {
  if (!read.filter.empty()) return invalid_argument("protection thresholds cannot be filtered");
  return api::read_view<model::Protections>(
      *core_, model::ListProtections{std::move(service)}, api::to_model(std::move(read)),
      [](const model::Value& value) {
        return std::make_shared<const model::Protections>(std::get<model::Protections>(value));
      });
}

}  // namespace discovery::inline v0
