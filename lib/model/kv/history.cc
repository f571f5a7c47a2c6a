#include "lib/model/kv/history.h"

#include "lib/foundation/base/line_diff.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/command.h"

namespace discovery::model {

Status validate(const HistoryCommand& command) {
  const KvHistoryPolicy& policy = command.policy;
  if (command.verb == HistoryVerb::kPurgeKey && policy.prefix.empty())
    return invalid_argument("Missing key name");
  if (command.verb != HistoryVerb::kEnable) return {};
  if (policy.max_versions < 1 || policy.max_versions > kMaxKeyVersions)
    return invalid_argument("MaxVersions must be between 1 and " + std::to_string(kMaxKeyVersions));
  if (policy.max_age < std::chrono::seconds(1)) return invalid_argument("MaxAge must be at least 1s");
  if (policy.max_bytes < kMinHistoryBytes || policy.max_bytes > kMaxHistoryBytes) {
    return invalid_argument("MaxBytes must be between " + std::to_string(kMinHistoryBytes) + " and " +
                            std::to_string(kMaxHistoryBytes));
  }
  return {};
}

Status validate(const RollbackCommand& command) {
  if (command.to != 0 && command.to_time)
    return invalid_argument("a rollback takes an index or a time, not both");
  return command.key.empty() && !command.prefix ? invalid_argument("Missing key name") : Status();
}

Status rollback_conflict(std::string_view key) {
  return {Code::kConflict, base::go_quote(key) + " has changed in the meantime; nothing was rolled back"};
}

Outcome rollback_outcome(KvRollbackResult result) {
  const Index index = result.index;
  return {.index = index, .details = std::make_shared<const SharedAnswer>(Rollbacks{std::move(result)})};
}

std::string diff_versions(const KeyVersion& before, const KeyVersion& after) {
  const std::string hunks = base::line_diff(before.entry->value(), after.entry->value());
  if (hunks.empty()) return {};
  const auto label = [](const KeyVersion& version) {
    return version.deleted ? "/dev/null"
                           : std::string(version.entry->key()) + "@" + std::to_string(version.index());
  };
  return "--- " + label(before) + "\n+++ " + label(after) + "\n" + hunks;
}

KeyVersion absent_version(std::string_view key, Index index) {
  return {KvEntry::make(key, {}, {.modify_index = index}), true};
}

KeyVersion to_row(const KeyVersionForm& form) {
  return {KvEntry::make(form.key, form.value, {.flags = form.flags, .modify_index = form.index}),
          form.deleted,
          parse_log_time(form.time),
          form.replaced_index,
          parse_log_time(form.replaced_time),
          VersionAuthor{form.author, form.subject}.stored()};
}

}  // namespace discovery::model
