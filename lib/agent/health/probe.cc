#include "lib/agent/health/probe.h"

namespace discovery::health {

std::string_view to_string(Health health) {
  switch (health) {
    case Health::kPassing:
      return "passing";
    case Health::kWarning:
      return "warning";
    case Health::kCritical:
      break;
  }
  return "critical";
}

}  // namespace discovery::health
