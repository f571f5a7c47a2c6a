#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lib/agent/remote/link.h"
#include "lib/agent/remote/ownership.h"
#include "lib/net/dial/dial.h"

namespace discovery::remote {

/// Tracks which agents may hold a service, and removes the copies that a move to another URL or address
/// leaves behind as soon as their agent responds. Does nothing if there is only one address.
///
/// Threads: the loop's. Blocks: never.
class ServiceCopies {
 public:
  /// How often agents with leftover copies are tried.
  static constexpr Duration kInterval = std::chrono::seconds(3);
  /// How long an address is tried without a lookup. Requests carry the token, and an address that its name
  /// no longer has may be given to another host.
  static constexpr Duration kAddressGrace = std::chrono::minutes(1);

  /// What the program wants for a service ID.
  enum class Intent : std::uint8_t {
    kRegistered,
    kChanging,  ///< not registered, and its ServiceReconciler still updates the agent in use
    kGone,
  };
  struct Copy {
    std::string token{};  ///< that has registered it; empty: the default token
    Claim claim{};
    std::optional<std::string> node{};  ///< ObservedService::node, if a read has shown the copy
  };

  /// `verify` has a service compared with the agent in use.
  ServiceCopies(Link& link, std::function<Intent(const std::string&)> intent,
                std::function<void(const std::string&)> verify);

  /// The agent has the service, or may have it.
  void note_present(const AgentAddress& agent, const std::string& id, Copy copy);
  void note_absent(const AgentAddress& agent, const std::string& id);
  /// Removes a deregistered service from the other agents now. Link::when_settled() waits for those that have
  /// not failed to respond before.
  void remove_everywhere(const std::string& id);

 private:
  struct Holder {
    std::map<std::string, Copy> copies;  ///< by service ID
    std::optional<Duration> tried_since;
    bool is_unreachable = false;  ///< by the latest request
    bool is_awaited = false;      ///< by Link::when_settled()
    bool needs_another_pass = false;
    std::unique_ptr<health::Dialer::Attempt> lookup;
    std::unique_ptr<Connections> connections;
    std::unique_ptr<Connections::Ticket> request;  ///< in flight
  };

  const AgentAddress& in_use() const { return link_.connections().current(); }
  /// Null unless the agent in use may have the service.
  const Copy* copy_in_use(const std::string& id) const;
  bool is_leftover(const AgentAddress& agent, const std::string& id) const;
  bool is_shared(const AgentAddress& agent, const std::string& id, const Copy& copy) const;
  void sweep_later();
  void sweep(const AgentAddress& agent);
  void on_addresses(const AgentAddress& agent, const Result<health::Dialer::Addresses>& addresses);
  /// Removes the first leftover whose ID is greater than `after`, then the next, while the agent responds.
  void remove_next(const AgentAddress& agent, const std::string& after);
  /// Skips a copy that another process has replaced.
  void on_read(const AgentAddress& agent, const std::string& id, const Ending& ending);
  void on_removed(const AgentAddress& agent, const std::string& id, const Ending& ending);
  void send(const AgentAddress& agent, const std::string& token, Request request, Connections::Done done);

  Link& link_;
  const std::function<Intent(const std::string&)> intent_;
  const std::function<void(const std::string&)> verify_;
  health::Dialer dialer_;
  std::map<AgentAddress, Holder> holders_;
  std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::remote
