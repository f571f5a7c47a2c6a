#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "daemon/cli/flags.h"
#include "daemon/mesh/proxy_lookup.h"

namespace discovery::cli {

/// The flags of `connect envoy` that find or register a gateway.
class GatewayOptions {
 public:
  void declare(FlagSet& flags);
  /// kInvalidArgument if the flags contradict each other.
  Status validate();
  bool wanted() const { return !type_.empty(); }

  /// Registers the gateway if -register is set, and reads its registration. `proxy_id` may be empty.
  Result<LocalProxy> find(ApiClient& client, const std::string& proxy_id) const;
  /// Where an ingress gateway answers its health check, since it has no listener of its own there. Otherwise
  /// port 0.
  model::ServiceAddress ready_address() const;

 private:
  static constexpr std::uint16_t kDefaultPort = 8443;

  static Status parse_address(const std::string& text, model::ServiceAddress& address);
  std::string kind() const { return type_ + "-gateway"; }
  model::ServiceAddress check_address() const;
  Result<std::string> registration(const std::string& id, const std::string& name) const;

  std::string type_, service_, deregister_after_ = "6h";
  bool mesh_ = false, register_ = false;
  model::ServiceAddress lan_{{}, kDefaultPort}, wan_{{}, kDefaultPort};
  std::map<std::string, model::ServiceAddress> binds_;
};

}  // namespace discovery::cli
