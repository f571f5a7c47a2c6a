#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include <discovery/types.h>

#include "lib/agent/remote/connections.h"
#include "lib/agent/remote/ownership.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::remote {

/// What the program wants an agent to have for one service, and the requests that lead there. Pure.
class DesiredService {
 public:
  /// One request. `part` is the ID of the check that it changes, or empty for the whole definition.
  struct Step {
    std::string part;
    Request request;
  };

  /// The agent has just accepted `spec`.
  DesiredService(model::ServiceSpec spec, Duration now);

  /// Every check has an ID.
  const model::ServiceSpec& spec() const noexcept { return spec_; }
  bool has_ttl_check(const std::string& check) const { return reports_.contains(check); }
  /// 0: none.
  Duration lease() const;

  /// \name Changes of the desired state
  /// @{
  /// REQUIRES: has_ttl_check().
  void report(const std::string& check, std::string status, std::string output, Duration now);
  /// No reason disables maintenance mode. `confirmed`: the agent has this change.
  void set_maintenance(std::optional<std::string> reason, bool confirmed);
  void remove_check(const std::string& check);
  void register_again();
  /// The agent may have got this other definition, or may still get it.
  void undo(const model::ServiceSpec& other);
  /// @}

  /// \name What the agent has
  /// @{
  void observe(ObservedService seen, Duration now);
  /// An agent that restarts counts each TTL from then on.
  void note_outage();
  void note_result(const std::string& part, bool applied);
  /// @}

  /// Nothing if the agent is up to date, or another process owns the service.
  std::optional<Step> next_step(Duration now);
  /// When next_step() will have work without any other event.
  std::optional<Duration> next_expiry() const;
  /// Whether `copy` shows another name, tags or metadata, or lacks a check or the maintenance mode.
  bool differs_from(const ObservedService& copy) const;
  /// The ID of the check by which an agent shows the service's maintenance mode.
  std::string maintenance_check() const { return "_service_maintenance:" + id_; }

 private:
  struct Report {
    std::string status{}, output{};
    Duration made{}, ttl{};
    bool enforced = false;  ///< otherwise it is an initial or expired status, which other clients may change
    bool extended = false;  ///< the agent's TTL has started later than the report's
  };

  void mark(const std::string& part);
  void expire(Duration now);
  std::string next_part() const;
  model::ServiceSpec current_spec() const;

  model::ServiceSpec spec_;
  std::string id_;
  std::map<std::string, Report> reports_;  ///< for each TTL check
  std::optional<std::string> maintenance_;
  bool has_padded_notes_ = false;  ///< at the agent
  ObservedService seen_{Owner::kSelf};
  std::set<std::string> stray_checks_;  ///< of definitions that were undone
  std::set<std::string> wrong_;         ///< checks whose status differed at the latest read
  bool renewed_last_ = false;
  std::deque<std::string> pending_;  ///< parts take turns, so that a busy or refused one blocks no other
};

}  // namespace discovery::remote
