#include "lib/cluster/state/delay_records.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

namespace discovery::state {
namespace {

std::string delay_rows_at(Index index) { return std::string(kLockDelayPrefix) + std::to_string(index) + '/'; }

/// Consumes a decimal number and the colon after it.
std::optional<std::uint64_t> take_delay_number(std::string_view& text) {
  const std::size_t colon = text.find(':');
  std::uint64_t number = 0;
  if (colon == std::string_view::npos ||
      std::from_chars(text.data(), text.data() + colon, number).ec != std::errc())
    return std::nullopt;
  text.remove_prefix(colon + 1);
  return number;
}

/// A value is "<nanoseconds>:", followed by "<length>:<key>" for each key.
DelayRecord parse_delay_record(std::string_view row, std::string_view value) {
  constexpr auto kLongest = static_cast<std::uint64_t>(Duration(model::kMaxLockDelay).count());
  DelayRecord record{std::string(row), Duration(std::min(take_delay_number(value).value_or(0), kLongest))};
  for (auto size = take_delay_number(value); size && *size <= value.size(); size = take_delay_number(value)) {
    record.keys.emplace_back(value.substr(0, *size));
    value.remove_prefix(*size);
  }
  return record;
}

}  // namespace

void record_delay(Transaction& tx, std::string_view session, Duration delay,
                  const std::vector<std::string>& keys) {
  std::string value = std::to_string(delay.count()) + ':';
  for (const std::string& key : keys) value.append(std::to_string(key.size())).append(":").append(key);
  tx.put<SystemMetadataTable>(delay_rows_at(tx.index()).append(session),
                              SystemMetadata{std::move(value), {tx.index(), tx.index()}});
}

std::vector<DelayRecord> delay_records(const Snapshot& snapshot, std::optional<Index> index) {
  std::vector<DelayRecord> records;
  snapshot.table<SystemMetadataTable>().scan(
      index ? delay_rows_at(*index) : std::string(kLockDelayPrefix),
      [&](const SystemMetadataTable::Leaf& leaf) {
        records.push_back(parse_delay_record(leaf.key(), leaf.value().value));
      });
  return records;
}

}  // namespace discovery::state
