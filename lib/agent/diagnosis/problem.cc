#include "lib/agent/diagnosis/problem.h"

#include <algorithm>
#include <cstddef>

#include "lib/agent/diagnosis/symptoms.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"

namespace discovery::diagnosis {
namespace {

std::string describe_expiry(Time expires, Time now) {
  const std::string date = base::format_timestamp(std::max(expires, Time()).time_since_epoch());
  if (expires <= now) return " expired at " + date;
  const auto days = std::chrono::floor<std::chrono::days>(expires - now).count();
  if (days < 2) return " expires at " + date;
  return " expires in " + std::to_string(days) + " days, at " + date;
}

}  // namespace

std::set<std::string_view> monitored_checks() {
  std::set<std::string_view> checks = {"failure-tolerance", "leader", "non-voter", "version"};
  for (const SymptomInfo& symptom : all_symptoms()) checks.insert(symptom.check);
  checks.erase("setting");
  return checks;
}

std::string printable(std::string_view text) {
  if (std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; })) return std::string(text);
  const std::string quoted = base::go_quote(text);
  return quoted.substr(1, quoted.size() - 2);
}

Problem describe_condition(const Condition& condition, std::string_view node, Time now) {
  const SymptomInfo& wording = info_of(condition.symptom);
  std::string message(wording.message);
  if (wording.check == "certificate") message += describe_expiry(condition.expires, now);
  if (!condition.detail.empty()) message += " (" + printable(condition.detail) + ")";
  return {.check = wording.check,
          .severity = condition.severity,
          .node = printable(node),
          .message = message + ".",
          .remedy = std::string(wording.remedy),
          .rule = static_cast<int>(condition.symptom)};
}

}  // namespace discovery::diagnosis
