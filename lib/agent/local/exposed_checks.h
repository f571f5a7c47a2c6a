#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "lib/model/agent/check_spec.h"
#include "lib/model/catalog/records.h"

namespace discovery::agent {

/// Sends the HTTP and gRPC checks of services through listeners of their proxies
/// (https://developer.hashicorp.com/consul/docs/connect/registration/service-registration#expose-paths-configuration-reference).
/// Pure.
class ExposedChecks {
 public:
  /// Runs a check against another target. Port 0: its own again.
  using Reroute = std::function<void(const model::CheckSpec& spec, std::int64_t port)>;

  ExposedChecks(int min_port, int max_port, Reroute reroute);

  /// Notes a check that has just been started against its own target. Ignores other kinds.
  void add(const model::CheckSpec& spec);
  void remove(const std::string& check_id);

  /// Reroutes those of `check_ids` that can be exposed to `address`, and appends their paths. Returns the
  /// first failure; such a check keeps its own target.
  Status expose(const std::vector<std::string>& check_ids, const std::string& address,
                std::vector<model::ExposePath>& paths);
  void restore(const std::vector<std::string>& check_ids);

 private:
  struct Check {
    std::string target;
    /// Without names and target, so that the checks of many instances share one copy.
    std::shared_ptr<const model::CheckSpec> settings;
    base::Text address{};  ///< that it is routed to; empty: its own
    int port = 0;
    bool is_grpc = false;
  };

  Result<model::ExposePath> expose(const std::string& id, Check& check, const std::string& address);
  void run(const std::string& id, const Check& check, const std::string& target) const;

  const int min_port_, max_port_;
  const Reroute reroute_;
  std::map<std::string, Check> checks_;
  std::set<int> used_ports_;
  std::shared_ptr<const model::CheckSpec> last_settings_;
};

}  // namespace discovery::agent
