#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/remote/connections.h"
#include "lib/agent/remote/link.h"
#include "lib/agent/remote/ownership.h"
#include "lib/agent/remote/service_copies.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/agent/check_spec.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::remote {

/// What was registered on the remote agent through this process: when there was reason to think that the
/// agent was started anew, it is asked what it has, and given again what it has forgotten, with the last
/// words of TTL checks and its maintenance mode. What was to be removed while it could not be reached is
/// removed then. A service that another process has replaced is left alone (see ownership.h).
///
/// Threads: the loop's. Blocks: never.
class Registrations final : private Link::Observer {
 public:
  /// Which agent is asked, by whom.
  using Caller = std::string;  // a token, or empty

  /// What was said last of a TTL check.
  struct Report {
    std::string status;
    std::string output;
  };

  /// The registration that a change is meant for.
  struct Guard {
    std::string service;
    Claim claim;
    bool replaced = false;  ///< the latest check found a successor
  };

  explicit Registrations(Link& link);
  ~Registrations() override;
  Registrations(const Registrations&) = delete;
  Registrations& operator=(const Registrations&) = delete;

  /// \name What has been done
  /// @{
  void keep(const model::ServiceSpec& spec, const Caller& caller);
  void keep(const model::CheckSpec& spec, const Caller& caller);
  void keep_report(const std::string& check, const std::string& status, const std::string& output);
  /// `reason` is empty if maintenance mode was disabled.
  void keep_maintenance(const std::string& id, std::optional<std::string> reason);
  void forget_service(const std::string& id);
  /// The agent in use has confirmed the removal of a service.
  void note_removed(const std::string& id) { copies_.note_absent(id); }
  void forget_check(const std::string& id);
  /// It could not be removed, and is to go when the agent is there again.
  void owe_removal(bool is_service, const std::string& id, const Caller& caller, std::optional<Guard> guard);
  /// @}

  /// \name Ownership
  /// @{
  /// Names this process as the owner in the service's lease.
  void sign(model::ServiceSpec& spec) const;
  /// Nothing unless the service, or the check's service, was registered through this process.
  std::optional<Guard> guard_of(bool is_service, const std::string& id) const;
  /// Asks the agent who owns the service, and remembers a successor. `done` is called exactly once.
  void find_owner(const Guard& guard, const Call& call, bool precedes_change,
                  UniqueFunction<void(Result<Owner>)> done);
  /// @}

  /// Whether the check was registered through this process.
  bool knows_check(const std::string& id) const { return owners_.contains(id); }
  /// What was said last of such a check.
  std::optional<Report> report(const std::string& check) const {
    const auto found = reports_.find(check);
    return found == reports_.end() ? std::nullopt : std::optional(found->second);
  }
  /// Compares with what the agent has, and mends it; `done` is called when that is over, however it went.
  void verify(UniqueFunction<void()> done);
  /// The agent syncs a service with the token that registered it, so services that use the default token
  /// are registered again when that changes.
  void on_token_changed();

 private:
  struct Service {
    model::ServiceSpec spec;
    Caller caller;
    bool has_old_token = false;
    bool replaced = false;
    std::optional<std::string> maintenance{};  // the reason
  };
  struct Removal {
    Caller caller;
    std::optional<Guard> guard;
  };
  struct Check {
    model::CheckSpec spec;
    Caller caller;
  };
  struct Round;

  void on_up() override;
  void on_down(const Status&) override {}

  /// Observes the link as long as there is anything to look after.
  void look_after();
  bool nothing_to_do() const {
    return services_.empty() && checks_.empty() && removed_services_.empty() && removed_checks_.empty();
  }
  void verify_soon(Duration delay);
  void compare(const std::shared_ptr<Round>& round, std::set<std::string> services,
               std::set<std::string> checks);
  void send(const std::shared_ptr<Round>& round, Request request, const Caller& caller,
            UniqueFunction<void(bool done)> then);
  void restore_service(const std::shared_ptr<Round>& round, const std::string& id, bool listed);
  void put_service(const std::shared_ptr<Round>& round, const std::string& id, Owner owner);
  void put_check(const std::shared_ptr<Round>& round, const std::string& id);
  void put_reports(const std::shared_ptr<Round>& round, const std::vector<std::string>& checks,
                   const Caller& caller);
  void remove(const std::shared_ptr<Round>& round, bool is_service, const std::string& id,
              const Removal& removal);
  void finish(Round& round);

  Link& link_;
  const std::string process_;  // see Claim
  bool observing_ = false;
  std::map<std::string, Service> services_;
  std::map<std::string, Check> checks_;
  std::map<std::string, Report> reports_;      // by check
  std::map<std::string, std::string> owners_;  // the service of each check; empty: it is one of its own
  std::map<std::string, Removal> removed_services_;
  std::map<std::string, Removal> removed_checks_;
  std::weak_ptr<Round> round_;  // under way
  std::vector<UniqueFunction<void()>> waiting_;
  std::uint32_t failures_ = 0;
  std::unique_ptr<env::Timer> timer_;
  ServiceCopies copies_;
  base::Lifetime lifetime_;
};

/// \name Requests that both the agent and its registrations make
/// @{
Request register_request(const model::ServiceSpec& spec);
Request register_request(const model::CheckSpec& spec);
Request deregister_request(bool is_service, const std::string& id);
Request maintenance_request(const std::string& service, bool enable, const std::string& reason);
Request report_request(const std::string& check, std::string_view status, std::string_view output);
/// @}

/// The ids of a service's checks, as the agent makes them where they were left open
/// (https://developer.hashicorp.com/consul/api-docs/agent/check#checkid). Pure.
std::vector<std::string> check_ids(const model::ServiceSpec& spec);

}  // namespace discovery::remote
