// The input is two texts separated by '|'. They are diffed, and read as a setting in the log and as a derived
// row of a snapshot. A diff turns the first text into the second, and what was read can be written again.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/cluster/state/kv_history.h"
#include "lib/cluster/state/protection.h"
#include "lib/cluster/state/settings.h"
#include "lib/foundation/base/line_diff.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/log/settings.h"

namespace discovery {
namespace {

void require(bool condition) {
  if (!condition) std::abort();
}

/// REQUIRES: the texts of the diff end in a newline.
std::string patched(std::string_view before, std::string_view diff) {
  const auto lines = base::split(before, '\n');
  std::string out;
  std::size_t at = 0;
  const auto copy_until_line = [&](std::size_t number) {
    for (; at + 1 < number; ++at) out.append(lines.at(at)).append("\n");
  };
  for (const std::string_view line : base::split(diff, '\n')) {
    if (line.starts_with("@@ -")) {
      copy_until_line(std::stoul(std::string(line.substr(4))));
    } else if (!line.empty()) {
      if (line[0] != '+') require(lines.at(at++) == line.substr(1));
      if (line[0] != '-') out.append(line.substr(1)).append("\n");
    }
  }
  copy_until_line(lines.size());
  return out;
}

void read_as_state(const model::SystemMetadataCommand& entry) {
  if (const auto command = to_history_command(entry)) require(to_metadata(*command).key == entry.key);
  if (const auto command = to_protection_command(entry)) require(to_metadata(*command).key == entry.key);
  const std::string clock = model::ClockEntry::parse(entry.value).to_string();
  require(model::ClockEntry::parse(clock).to_string() == clock);
  state::Store store;
  state::Transaction tx = store.begin(9);
  require(change_history(tx, {.policy = {"a"}}).ok());
  restore_setting(tx, entry);
  (void)restore_derived_row(tx, entry.key, entry.value);
  expire_versions(tx, std::chrono::hours(24 * 365 * 400));
  expire_lapses(tx, {});
  tx.table<state::HistoryPolicyTable>().scan("", [&](const auto& leaf) {
    require(leaf.value().versions == tx.table<state::VersionTable>().count(leaf.key()));
  });
}

void check_input(std::string_view input) {
  const std::size_t cut = input.find('|');
  if (cut == std::string_view::npos) return;
  const std::string first(input.substr(0, cut));
  const std::string second(input.substr(cut + 1));
  read_as_state({first, second});
  require(base::line_diff(first, second).empty() == (first == second));
  if (input.find('\0') == std::string_view::npos)
    require(patched(first + '\n', base::line_diff(first + '\n', second + '\n')) == second + '\n');
}

}  // namespace
}  // namespace discovery

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  discovery::check_input({reinterpret_cast<const char*>(data), size});
  return 0;
}
