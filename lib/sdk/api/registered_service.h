#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/model/agent/check_spec.h"
#include "lib/sdk/api/agent_core.h"

namespace discovery::api {

/// The check by which a remote agent notices that the program behind a service has ended without a word.
model::CheckSpec lease_check(const std::string& service_id, Duration lease);

/// What is behind a Registration. Threads: one at a time, but for what is said to be the loop's.
class RegisteredService final : public Attached, public std::enable_shared_from_this<RegisteredService> {
 public:
  /// A check of it that is a function of this program, with the id that it has on the agent.
  struct Function {
    std::string check_id;
    CheckSpec check;
  };
  struct Definition {
    std::string id{};
    std::vector<std::string> ttl_checks{};  ///< those that the holder may report on
    std::vector<Function> functions{};
    Duration lease{};  ///< 0: none
    std::string token{};
  };

  RegisteredService(std::shared_ptr<AgentCore> core, Definition definition);
  ~RegisteredService() override;
  RegisteredService(const RegisteredService&) = delete;
  RegisteredService& operator=(const RegisteredService&) = delete;

  /// The agent has it: it is whose the id is from now on, its functions begin to run and its lease is
  /// renewed. Threads: the loop's.
  /// False if the agent is stopping, which removes the service.
  bool begin();
  /// The program receives it. False if the agent has stopped first, which removes the service.
  bool hand_over() { return !handover_->exchange(true); }

  const std::string& id() const noexcept { return definition_.id; }
  Status report(Health health, std::string text, std::string_view check_id);

  /// \name These do nothing if the id was registered anew since.
  /// @{
  Async<Unit> set_maintenance(bool enable, std::string reason, const Call& limits);
  Async<Unit> drain(Duration grace, std::string reason, const Call& limits);
  Async<Unit> deregister(const Call& limits);
  /// It stays when the program goes.
  void keep();
  /// @}

 private:
  class Lease;
  /// Completes a drain() in progress.
  void end() override;
  template <class Work>
  Async<Unit> change(const Call& limits, Work work);
  /// Threads: the loop's.
  void repeat_maintenance(const std::string& reason, const Status& previous);
  void finish_drain(Duration grace, const Status& maintenance, Completion<Unit> done);
  Call call(Duration timeout = {}) const { return {.token = definition_.token, .timeout = timeout}; }
  bool has_lease() const noexcept { return definition_.lease > Duration::zero(); }

  const std::shared_ptr<AgentCore> core_;
  const Definition definition_;
  std::uint64_t owner_ = 0;  // what ServiceOwners::own() gave
  const ServiceOwners::Handover handover_ = std::make_shared<std::atomic<bool>>(false);
  bool released_ = false;
  std::shared_ptr<RegisteredService> draining_;  // this, while it is attached
  std::vector<std::uint64_t> running_;           // functions, by their numbers
  std::shared_ptr<Lease> lease_;                 // the loop's
};

}  // namespace discovery::api
