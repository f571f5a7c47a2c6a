#include "lib/agent/diagnosis/condition.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <system_error>

#include "lib/agent/diagnosis/symptoms.h"
#include "lib/foundation/base/strings.h"

namespace discovery::diagnosis {
namespace {

constexpr std::array<std::string_view, 3> kSeverityCodes = {"a", "w", "c"};

/// In the year 2255; later times overflow in nanoseconds.
constexpr std::int64_t kLatestExpiry = 9'000'000'000;

bool parse_expiry(std::string_view text, Time& expires) {
  std::int64_t seconds = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), seconds);
  if (error != std::errc() || end != text.data() + text.size() || seconds < 0 || seconds > kLatestExpiry)
    return false;
  expires = Time(std::chrono::seconds(seconds));
  return true;
}

}  // namespace

std::string_view to_string(Severity severity) {
  constexpr std::array<std::string_view, 3> kNames = {"advice", "warning", "critical"};
  return kNames.at(static_cast<std::size_t>(severity));
}

const Condition* find(std::span<const Condition> conditions, Symptom symptom) {
  const auto found = std::ranges::find(conditions, symptom, &Condition::symptom);
  return found == conditions.end() ? nullptr : &*found;
}

std::string encode_conditions(std::vector<Condition> conditions, std::size_t max_bytes) {
  std::stable_sort(conditions.begin(), conditions.end(),
                   [](const Condition& a, const Condition& b) { return a.severity > b.severity; });
  std::string tag;
  for (const Condition& condition : conditions) {
    std::string item = tag.empty() ? "" : ",";
    item.append(info_of(condition.symptom).code).append(":");
    item.append(kSeverityCodes.at(static_cast<std::size_t>(condition.severity)));
    if (const std::int64_t seconds = condition.expires.time_since_epoch().count(); seconds > 0)
      item.append(":").append(std::to_string(std::min(seconds, kLatestExpiry)));
    if (tag.size() + item.size() > max_bytes) break;
    tag += item;
  }
  return tag;
}

std::vector<Condition> decode_conditions(std::string_view tag) {
  std::vector<Condition> conditions;
  for (const std::string_view item : base::split(tag, ',')) {
    const std::vector<std::string_view> fields = base::split(item, ':');
    if (fields.size() < 2) continue;
    const std::span<const SymptomInfo> symptoms = all_symptoms();
    const auto code = std::ranges::find(symptoms, fields[0], &SymptomInfo::code);
    const auto* const severity = std::ranges::find(kSeverityCodes, fields[1]);
    if (code == symptoms.end() || severity == kSeverityCodes.end()) continue;
    Condition condition{static_cast<Symptom>(code - symptoms.begin()),
                        static_cast<Severity>(severity - kSeverityCodes.begin())};
    if (fields.size() > 2 && !parse_expiry(fields[2], condition.expires)) continue;
    if (find(conditions, condition.symptom) == nullptr) conditions.push_back(condition);
  }
  return conditions;
}

}  // namespace discovery::diagnosis
