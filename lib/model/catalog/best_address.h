#pragma once

#include <cstdint>
#include <string_view>

#include "lib/model/catalog/records.h"

namespace discovery::model {

struct BestAddress {
  std::string_view host;  ///< points into the records
  std::int64_t port = 0;
};

/// Where an instance is reached from its own datacenter, or with `wan` from elsewhere. Pure.
inline BestAddress best_address(const CheckServiceNode& row, bool wan) {
  BestAddress best{row.service->address.view(), row.service->port};
  if (wan) {
    const auto& tagged = row.service->tagged_addresses;
    if (const auto own = tagged.find("wan"); own != tagged.end()) {
      best.host = own->second.address;
      if (own->second.port != 0) best.port = own->second.port;
    }
    if (const Text* node = row.node->tagged_addresses.find("wan"); node != nullptr && best.host.empty())
      best.host = node->view();
  }
  if (best.host.empty()) best.host = row.node->address.view();
  return best;
}

}  // namespace discovery::model
