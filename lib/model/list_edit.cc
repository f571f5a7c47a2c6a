#include "lib/model/list_edit.h"

#include <algorithm>
#include <string>

#include "lib/foundation/base/strings.h"

namespace discovery::model {
namespace {

constexpr std::size_t kMaxComparedRows = 16384;

}  // namespace

std::string instance_key(const CheckServiceNode& row) {
  std::string key;
  key.reserve(row.node->name.size() + 1 + row.service->id.size());
  key.append(row.node->name.view()).append(1, '\0').append(row.service->id.view());
  for (char& byte : key) byte = base::to_lower(byte);
  return key;
}

std::optional<HealthEdits> find_edits(const CheckServiceNodes& before, const CheckServiceNodes& after,
                                      std::size_t limit) {
  HealthEdits found;
  std::size_t changes_left = std::min(limit, kMaxEditedRows);
  std::size_t compared = 0;
  std::size_t at = 0;  // the position of `old_row`
  auto old_row = before.begin();
  auto new_row = after.begin();
  while (old_row != before.end() || new_row != after.end()) {
    int order = old_row == before.end() ? 1 : -1;
    if (old_row != before.end() && new_row != after.end()) {
      if (const std::size_t skipped = old_row.skip_shared(new_row); skipped > 0) {
        at += skipped;
        continue;
      }
      if (++compared > kMaxComparedRows) return std::nullopt;
      if (same_records(*old_row, *new_row)) {
        ++old_row;
        ++new_row;
        ++at;
        continue;
      }
      order = instance_key(*old_row).compare(instance_key(*new_row));
    }
    if (changes_left-- == 0) return std::nullopt;
    if (found.edits.empty() || found.edits.back().at + found.edits.back().removed != at)
      found.edits.push_back({.at = at});
    if (order <= 0) {
      ++found.edits.back().removed;
      ++old_row;
      ++at;
    }
    if (order >= 0) {
      ++found.edits.back().inserted;
      found.inserted.push_back(*new_row++);
    }
  }
  return found;
}

}  // namespace discovery::model
