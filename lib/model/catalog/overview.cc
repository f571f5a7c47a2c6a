
#include "lib/model/catalog/overview.h"

namespace discovery::model {
namespace {

/// The worst of some checks' states.
void worsen(std::string_view& worst, std::string_view status) {
  if (status == kCritical || (status == kWarning && worst == kPassing)) worst = status;
}

}  // namespace

void HealthCounts::add(std::string_view status) {
  if (status == kPassing) ++passing;
  if (status == kWarning) ++warning;
  if (status == kCritical) ++critical;
}

Overview summarize(const NodeDetails& nodes) {
  Overview overview;
  for (const NodeDetail& row : nodes) {
    std::string_view own = kPassing;
    std::map<std::string_view, std::string_view> by_service;
    for (const CheckPtr& check : row.checks) {
      overview.checks[check->name.str()].add(check->status);
      if (check->service_id.empty()) {
        worsen(own, check->status);
      } else {
        worsen(by_service.try_emplace(check->service_id.view(), kPassing).first->second,
               check->status.view());
      }
    }
    overview.nodes.add(own);
    for (const ServicePtr& service : row.services) {
      const auto found = by_service.find(service->id.view());
      overview.services[service->name.str()].add(found == by_service.end() ? kPassing : found->second);
    }
  }
  return overview;
}

}  // namespace discovery::model
