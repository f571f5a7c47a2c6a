#pragma once

#include <memory>
#include <string>

#include "lib/agent/remote/link.h"
#include "lib/model/catalog/records.h"

namespace discovery::proxy {

/// Keeps a proxy registered with a passing TTL check, for `connect proxy -register`. Threads: the loop's.
class SelfRegistration {
 public:
  static constexpr Duration kTtl = std::chrono::seconds(30);

  /// `link` outlives it.
  SelfRegistration(remote::Link& link, const model::ServiceInstance& service);
  SelfRegistration(const SelfRegistration&) = delete;
  SelfRegistration& operator=(const SelfRegistration&) = delete;

  /// Deregisters the proxy. Calls `done` within a few seconds, also after a failure, which it logs.
  void remove(UniqueFunction<void()> done);

 private:
  void add();
  void schedule_heartbeat();
  void put(std::string target, std::string body, UniqueFunction<void(const Status&)> done);

  remote::Link& link_;
  const std::string id_;
  std::string body_;
  std::unique_ptr<remote::Link::Ticket> request_;
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::proxy
