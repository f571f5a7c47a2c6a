#pragma once

#include <string>
#include <vector>

#include <discovery/status.h>

#include "lib/model/catalog/records.h"

namespace discovery::proxy {

/// The flags of `connect proxy` that replace a registration.
struct ServiceFlags {
  std::string service{};
  std::vector<std::string> upstreams{};
  std::string listen{};
  std::string service_addr{};
  bool registers = false;
  std::string register_id{};
  bool operator==(const ServiceFlags&) const = default;
};

/// The connect-proxy that the flags describe. kInvalidArgument names the flag. Pure.
Result<model::ServicePtr> service_from_flags(const ServiceFlags& flags);

}  // namespace discovery::proxy
