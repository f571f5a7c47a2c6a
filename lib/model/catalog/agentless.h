#pragma once

/// \file
/// Registrations that the cluster owns, and the messages by which servers share their checks. See
/// docs/operators/agentless.md. Pure.

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "lib/model/agent/local_agent.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

/// The catalog node of all agentless instances. It is no valid host name, and has no address.
inline constexpr std::string_view kAgentlessNode = "_agentless";
/// Marks the HTTP response about such an instance.
inline constexpr std::string_view kAgentlessHeader = "X-Discovery-Agentless";
/// The node metadata by which consul-esm finds its nodes, with the value "true".
inline constexpr std::string_view kExternalNodeKey = "external-node";

bool marks_external(const Labels& node_meta);
/// Whether the check has a network target. Servers run no other probes.
bool has_target(const CheckSpec& spec);
/// The catalog's form of a probe, and its inverse. The catalog has no thresholds and expectations.
CheckDefinition to_definition(const CheckSpec& spec);
CheckSpec to_check_spec(const CheckDefinition& definition);

/// A definition in the log and in the state. It has no token.
struct LoggedCheck {
  CheckSpec spec{};
};
template <class Archive, codec::Described<LoggedCheck> R>
void describe(Archive& archive, R& check) {
  archive.field("CheckID", check.spec.id);
  describe_check(archive, check.spec, check.spec.args);
}

/// The result of one probe.
struct CheckObservation {
  std::string key{};  ///< in the state's table of checks
  Index defined = 0;  ///< identifies the definition that ran
  std::string status{}, output{};
  bool confirms = false;    ///< the leader has requested this probe
  Duration age{};           ///< since the probe began
  Duration waited{};        ///< since it ended
  bool is_partial = false;  ///< it failed, and some of the target's addresses were not allowed
};
template <class Archive, codec::Described<CheckObservation> R>
void describe(Archive& archive, R& observation) {
  archive.field("Key", observation.key);
  archive.field("Defined", observation.defined);
  archive.field("Status", observation.status);
  archive.field("Output", observation.output);
  archive.field("Confirms", observation.confirms);
  archive.duration("Age", observation.age);
  archive.duration("Waited", observation.waited);
  archive.field("Partial", observation.is_partial);
}

/// How far a server has read the leader's agentless::SilenceJournal.
struct JournalPosition {
  std::uint64_t journal = 0;
  std::uint64_t offset = 0;

  bool operator==(const JournalPosition&) const = default;
};
template <class Archive, codec::Described<JournalPosition> R>
void describe(Archive& archive, R& position) {
  archive.field("Journal", position.journal);
  archive.field("Offset", position.offset);
}

/// What each server sends the leader several times a second.
struct CheckReport {
  std::string server{};
  std::uint64_t plan = 0;  ///< the ID of the plan that it follows
  std::vector<CheckObservation> observations{};
  JournalPosition silences{};
  std::uint64_t kept_journal = 0;  ///< see agentless::SilenceCopy
  bool has_probed = false;         ///< its share of that plan; see agentless::ProbeRound
};
template <class Archive, codec::Described<CheckReport> R>
void describe(Archive& archive, R& report) {
  archive.field("Server", report.server);
  archive.field("Plan", report.plan);
  archive.field("Observations", report.observations);
  archive.field("Silences", report.silences);
  archive.field("KeptJournal", report.kept_journal);
  archive.field("HasProbed", report.has_probed);
}

/// Orders the writes to an instance; see agentless::WriteOrder.
struct WriteTicket {
  std::uint64_t issuer = 0;
  Duration issued{};
};
template <class Archive, codec::Described<WriteTicket> R>
void describe(Archive& archive, R& ticket) {
  archive.field("Issuer", ticket.issuer);
  archive.duration("Issued", ticket.issued);
}

struct AgentlessChange {
  enum class Verb : std::uint8_t {
    kRegisterService,    ///< `service` with `checks`
    kDeregisterService,  ///< the instance `id`
    kRegisterCheck,      ///< adds `checks` to the instance `id`
    kDeregisterCheck,    ///< the check `id`
    kUpdateCheck,        ///< sets `status` and `output` of the TTL check `id`
    kStartMaintenance,   ///< of the instance `id`, with `output` as the reason
    kEndMaintenance,
    kReport,  ///< `report`; never logged
    kTicket,  ///< requests a WriteTicket; never logged
    kStall,   ///< requests an agentless::Stall; never logged
    kUnknown,
  };
  static constexpr std::array<std::string_view, 10> kVerbNames{
      "service.register",  "service.deregister", "check.register", "check.deregister", "check.update",
      "maintenance.start", "maintenance.end",    "report",         "ticket",           "stall"};

  Verb verb = Verb::kUnknown;
  std::string id{};
  /// The service for which the leader has authorized the change. An earlier entry may give `id` to another.
  std::string service_name{};
  std::optional<ServiceInstance> service{};
  std::vector<LoggedCheck> checks{};
  bool replace_checks = false;
  std::string status{}, output{};
  std::string datacenter{};  ///< set by the leader
  std::optional<CheckReport> report{};
  std::optional<WriteTicket> ticket{};  ///< without one, it counts as the latest write; never logged

  std::string_view verb_name() const {
    return verb == Verb::kUnknown ? "unknown" : kVerbNames.at(static_cast<std::size_t>(verb));
  }
  bool registers() const { return verb == Verb::kRegisterService || verb == Verb::kRegisterCheck; }
  bool names_check() const { return verb == Verb::kDeregisterCheck || verb == Verb::kUpdateCheck; }
  /// These change and grant nothing, and a follower's token may be outdated.
  bool needs_no_token() const { return verb == Verb::kTicket || verb == Verb::kStall; }
  bool is_from_server() const { return verb == Verb::kReport || needs_no_token(); }
  /// An agent's error for an `id` that it does not have.
  Status not_found() const;
};

template <class Archive, codec::Described<AgentlessChange> R>
void describe(Archive& archive, R& change) {
  std::string verb(change.verb_name());
  archive.field("Op", verb);
  if constexpr (!std::is_const_v<R>) {
    const auto& names = AgentlessChange::kVerbNames;
    change.verb = static_cast<AgentlessChange::Verb>(std::ranges::find(names, verb) - names.begin());
  }
  archive.field("ID", change.id);
  archive.field("ServiceName", change.service_name, {.omit_empty = true});
  archive.field("Service", change.service, {.omit_empty = true});
  archive.field("Checks", change.checks, {.omit_empty = true});
  archive.field("ReplaceChecks", change.replace_checks, {.omit_empty = true});
  archive.field("Status", change.status, {.omit_empty = true});
  archive.field("Output", change.output, {.omit_empty = true});
  archive.field("Datacenter", change.datacenter, {.omit_empty = true});
  archive.field("Report", change.report, {.omit_empty = true});
  archive.field("Ticket", change.ticket, {.omit_empty = true});
}

/// Whether it has the parts that its verb needs. kInvalidArgument.
Status validate(const AgentlessChange& change);

}  // namespace discovery::model
