#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>

namespace discovery::api {

class AgentCore;

/// Which Registration of an agent owns a service ID: the one that registered it last. Threads: the loop's.
class ServiceOwners {
 public:
  /// Set by whichever comes first: the program receives the Registration, or the agent stops.
  using Handover = std::shared_ptr<std::atomic<bool>>;

  explicit ServiceOwners(AgentCore& core) : core_(core) {}

  /// A number for the new owner, greater than 0.
  std::uint64_t own(const std::string& id, std::string token, Handover handover);
  bool owns(const std::string& id, std::uint64_t number) const;
  void disown(const std::string& id, std::uint64_t number);

  /// While an ID is being registered, it is not known who will own it.
  void begin_adding(const std::string& id) { ++additions_[id].running; }
  void end_adding(const std::string& id);
  /// Runs `task` once the ID's owner is known, or when the agent stops.
  void when_owner_known(const std::string& id, UniqueFunction<void()> task);

  /// Deregisters every service that has an owner.
  void deregister_all();
  /// The agent stops: runs the waiting tasks, and deregisters what the program has not received.
  void stop();

 private:
  struct Owner {
    std::uint64_t number = 0;
    std::string token{};
    Handover handover{};
  };
  struct Additions {
    int running = 0;
    std::vector<UniqueFunction<void()>> waiting;
  };

  void deregister(const std::string& id, const Owner& owner);

  AgentCore& core_;
  std::map<std::string, Owner> owners_;
  std::uint64_t last_number_ = 0;
  std::map<std::string, Additions> additions_;
};

}  // namespace discovery::api
