#include "lib/node/backup/backup_names.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "lib/foundation/base/encoding.h"

namespace discovery::node {
namespace {

constexpr const char* kBackupExtension = ".snap";

}  // namespace

std::uint64_t to_unix_seconds(std::chrono::system_clock::time_point time) {
  const auto since_epoch = std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch());
  return static_cast<std::uint64_t>(std::max<std::int64_t>(since_epoch.count(), 0));
}

BackupNames::BackupNames(const std::string& datacenter, const std::string& node)
    : prefix_("discovery-" + datacenter + "-"), suffix_("-" + base::percent_encode(node)) {}

BackupName BackupNames::at(std::uint64_t unix_seconds) const {
  return {unix_seconds, prefix_ + std::to_string(unix_seconds) + suffix_ + kBackupExtension, true};
}

std::string BackupNames::unfinished(const std::string& origin) const {
  return prefix_ + (origin.empty() ? "unfinished" : "unfinished-") + origin + suffix_ + ".tmp";
}

std::optional<BackupName> BackupNames::parse(std::string_view text) const {
  if (!text.starts_with(prefix_)) return std::nullopt;
  const char* const end = text.data() + text.size();
  std::uint64_t seconds = 0;
  const auto [digits_end, error] = std::from_chars(text.data() + prefix_.size(), end, seconds);
  const std::string_view rest(digits_end, end);
  const bool names_node = rest == suffix_ + kBackupExtension;
  if (error != std::errc() || (!names_node && rest != kBackupExtension)) return std::nullopt;
  return BackupName{seconds, std::string(text), names_node};
}

std::vector<BackupName> expired_backups(std::vector<BackupName> stored, const BackupName& newest,
                                        std::size_t retain) {
  std::erase_if(stored, [&](const BackupName& name) { return name.text == newest.text; });
  // Those with a future date are from a time when the clock was different, and so older than the rest.
  const auto age_rank = [&](const BackupName& name) {
    return std::pair(name.unix_seconds <= newest.unix_seconds, name.unix_seconds);
  };
  std::stable_sort(stored.begin(), stored.end(),
                   [&](const BackupName& a, const BackupName& b) { return age_rank(a) < age_rank(b); });
  stored.resize(stored.size() - std::min(stored.size(), retain - 1));
  return stored;
}

}  // namespace discovery::node
