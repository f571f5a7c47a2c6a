#pragma once

/// \file
/// The leader's reply to a model::CheckReport. Pure.

#include <cstdint>
#include <string>
#include <vector>

#include "lib/agent/agentless/silence.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::agentless {

/// What the leader knows of a check whose results have not changed its status yet.
struct PendingCheck {
  std::string key{};
  Index defined = 0;
  Index modified = 0;                        ///< of its record
  Duration known_for{};                      ///< no accepted probe began within this time
  std::int64_t failures = 0, successes = 0;  ///< counted, in a row
  Duration next_count_in{};
  std::string server{}, status{};  ///< a result that awaits confirmation, if any
  Duration suspected_for{};        ///< since its probe began
  bool is_restricted = false;      ///< see Verdict
};
template <class Archive, codec::Described<PendingCheck> R>
void describe(Archive& archive, R& check) {
  archive.field("Key", check.key);
  archive.field("Defined", check.defined);
  archive.field("Modified", check.modified);
  archive.duration("KnownFor", check.known_for);
  archive.field("Failures", check.failures);
  archive.field("Successes", check.successes);
  archive.duration("NextCountIn", check.next_count_in);
  archive.field("Server", check.server);
  archive.field("Status", check.status);
  archive.duration("SuspectedFor", check.suspected_for);
  archive.field("Restricted", check.is_restricted);
}

/// What has been lost since the last complete ProbeRound.
struct LostProbes {
  std::uint64_t interruptions = 0;
  bool has_counts = false;  ///< every leader since then has inherited the threshold counts
};
template <class Archive, codec::Described<LostProbes> R>
void describe(Archive& archive, R& lost) {
  archive.field("Interruptions", lost.interruptions);
  archive.field("HasCounts", lost.has_counts);
}

/// Encoded in Outcome::id.
struct CheckPlan {
  std::uint64_t id = 0;  ///< 0: a new leader has no plan yet
  std::string leader{};
  std::vector<std::string> servers{};   ///< that share the probes
  std::vector<std::string> confirm{};   ///< the keys of checks that the recipient must run once
  std::vector<PendingCheck> pending{};  ///< sorted by key; the next leader continues from these
  SilencePage silences{};
  LostProbes lost{};
};
template <class Archive, codec::Described<CheckPlan> R>
void describe(Archive& archive, R& plan) {
  archive.field("ID", plan.id);
  archive.field("Leader", plan.leader);
  archive.field("Servers", plan.servers);
  archive.field("Confirm", plan.confirm);
  archive.field("Pending", plan.pending);
  archive.field("Silences", plan.silences);
  archive.field("Lost", plan.lost);
}

}  // namespace discovery::agentless
