#include "lib/foundation/base/line_diff.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <vector>

namespace discovery::base {
namespace {

using DiffLines = std::span<const std::string_view>;

constexpr std::size_t kMaxDiffEdits = 256;
constexpr std::size_t kMaxDiffBytesCompared = std::size_t{2} << 20;
constexpr std::size_t kDiffContext = 3;

std::vector<std::string_view> lines_with_ends(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    lines.push_back(text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1));
    text.remove_prefix(lines.back().size());
  }
  return lines;
}

/// One of ' ', '-' and '+' per line, by Myers's greedy algorithm; nothing if that exceeds a limit.
std::optional<std::string> shortest_edit_script(DiffLines a, DiffLines b) {
  // reach[d][i] is how far into `a` a path gets with d edits, of which i are deletions.
  std::vector<std::vector<std::size_t>> reach;
  const auto inserts = [&](std::size_t d, std::size_t i) {
    return i == 0 || (i < d && reach[d - 1][i - 1] < reach[d - 1][i]);
  };
  const auto start = [&](std::size_t d, std::size_t i) -> std::size_t {
    if (d == 0) return 0;
    return inserts(d, i) ? reach[d - 1][i] : reach[d - 1][i - 1] + 1;
  };
  const auto trace_back = [&](std::size_t d, std::size_t i) {
    std::string script;
    for (; d > 0; --d) {
      script.append(reach[d][i] - start(d, i), ' ');
      script += inserts(d, i) ? '+' : '-';
      if (script.back() == '-') --i;
    }
    script.append(reach[0][0], ' ');
    return std::string(script.rbegin(), script.rend());
  };
  std::size_t compared = 0;
  for (std::size_t d = 0; d <= kMaxDiffEdits; ++d) {
    reach.emplace_back(d + 1);
    for (std::size_t i = 0; i <= d; ++i) {
      std::size_t x = start(d, i);
      std::size_t y = x + d - 2 * i;
      for (; x < a.size() && y < b.size() && a[x] == b[y]; ++x, ++y) compared += a[x].size();
      reach[d][i] = x;
      if (x == a.size() && y == b.size()) return trace_back(d, i);
      if (compared > kMaxDiffBytesCompared) return std::nullopt;
    }
  }
  return std::nullopt;
}

std::string edit_script(DiffLines a, DiffLines b) {
  const std::size_t shorter = std::min(a.size(), b.size());
  std::size_t head = 0;
  std::size_t tail = 0;
  while (head < shorter && a[head] == b[head]) ++head;
  while (head + tail < shorter && a[a.size() - 1 - tail] == b[b.size() - 1 - tail]) ++tail;
  a = a.subspan(head, a.size() - head - tail);
  b = b.subspan(head, b.size() - head - tail);
  return std::string(head, ' ') +
         shortest_edit_script(a, b).value_or(std::string(a.size(), '-') + std::string(b.size(), '+')) +
         std::string(tail, ' ');
}

std::string hunk_range(std::size_t begin, std::size_t end) {
  return std::to_string(begin == end ? begin : begin + 1) + "," + std::to_string(end - begin);
}

}  // namespace

std::string line_diff(std::string_view before, std::string_view after) {
  if (before == after) return {};
  if (before.find('\0') != std::string_view::npos || after.find('\0') != std::string_view::npos)
    return "Binary values differ\n";
  const std::vector<std::string_view> a = lines_with_ends(before);
  const std::vector<std::string_view> b = lines_with_ends(after);
  const std::string script = edit_script(a, b);
  const std::string gap(2 * kDiffContext + 1, ' ');
  std::string out;
  std::size_t x = 0, y = 0, at = 0;
  for (std::size_t change = 0; (change = script.find_first_not_of(' ', at)) != std::string::npos;) {
    for (; at + kDiffContext < change; ++at, ++x) ++y;
    const std::size_t last = script.find_last_not_of(' ', script.find(gap, change));
    const std::size_t first_x = x, first_y = y;
    std::string hunk;
    for (; at < script.size() && at <= last + kDiffContext; ++at) {
      hunk += script[at];
      hunk += script[at] == '+' ? b[y] : a[x];
      if (hunk.back() != '\n') hunk += "\n\\ No newline at end of value\n";
      if (script[at] != '+') ++x;
      if (script[at] != '-') ++y;
    }
    out += "@@ -" + hunk_range(first_x, x) + " +" + hunk_range(first_y, y) + " @@\n";
    out += hunk;
  }
  return out;
}

}  // namespace discovery::base
