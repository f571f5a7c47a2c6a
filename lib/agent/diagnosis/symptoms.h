#pragma once

/// \file
/// The table of symptoms. Pure and thread-safe.

#include <chrono>
#include <optional>
#include <span>
#include <string_view>

#include "lib/agent/diagnosis/condition.h"

namespace discovery::diagnosis {

struct TaskRule {
  Severity severity = Severity::kWarning;
  /// Shorter failures, as during an election, are not reported.
  std::chrono::seconds grace{10};
};

struct SymptomInfo {
  std::string_view code;  ///< in the gossip tag; other releases read it, so it never changes its meaning
  std::string_view check;
  std::string_view message;  ///< for a certificate, its expiry follows
  std::string_view remedy;
  std::optional<TaskRule> task{};  ///< set if `check` is the name of a background task
};

/// By Symptom.
std::span<const SymptomInfo> all_symptoms();
const SymptomInfo& info_of(Symptom symptom);
/// kOtherTask for a name that is not in the table.
Symptom symptom_of_task(std::string_view name);

}  // namespace discovery::diagnosis
