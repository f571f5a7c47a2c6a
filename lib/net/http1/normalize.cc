#include "lib/net/http1/normalize.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/net/http1/parser.h"

namespace discovery::http1 {
namespace {

using UnfoldedFields = std::vector<std::pair<std::string_view, std::string>>;

std::string_view take_line(std::string_view& text) {
  std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

/// Empty if `line` is no status line.
std::string normalize_status_line(std::string_view line) {
  if (line.size() < 12 || !line.starts_with("HTTP/") || !base::is_digit(line[5]) || line[6] != '.' ||
      !base::is_digit(line[7]) || line[8] != ' ')
    return {};
  std::string status(base::trim(line.substr(9)));
  std::replace_if(
      status.begin(), status.end(), [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  if (status.size() == 3) status += ' ';
  return (line.substr(5, 3) < "1.1" ? "HTTP/1.0 " : "HTTP/1.1 ") + status + "\r\n";
}

std::optional<UnfoldedFields> unfold_fields(std::string_view text) {
  UnfoldedFields fields;
  for (std::string_view line = take_line(text); !line.empty(); line = take_line(text)) {
    if (line.front() == ' ' || line.front() == '\t') {
      if (fields.empty()) return std::nullopt;
      fields.back().second.append(" ").append(base::trim(line));
      continue;
    }
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos || fields.size() == kMaxFields) return std::nullopt;
    fields.emplace_back(base::trim(line.substr(0, colon)), base::trim(line.substr(colon + 1)));
  }
  return fields;
}

}  // namespace

std::string normalize_line_ends(std::string_view head) {
  std::string normalized;
  while (!head.empty()) normalized.append(take_line(head)).append("\r\n");
  return normalized;
}

std::string normalize_response_head(std::string_view head) {
  std::string normalized = normalize_status_line(take_line(head));
  const std::optional<UnfoldedFields> fields = unfold_fields(head);
  if (normalized.empty() || !fields) return {};
  std::optional<std::string_view> length;
  bool encoded = false;
  for (const auto& [name, value] : *fields) {
    const std::string lower = base::to_lower(name);
    // The parser checks the syntax of the connection options, which no longer matter.
    if (lower == "connection" || lower == "proxy-connection") continue;
    if (name.empty() || name.find(' ') != std::string_view::npos) continue;
    if (lower == "content-length") {
      if (length && *length != value) return {};
      length = value;
      continue;
    }
    if (lower == "transfer-encoding") {
      if (normalized.starts_with("HTTP/1.0")) continue;
      encoded = true;
    }
    normalized.append(name).append(": ").append(value).append("\r\n");
  }
  if (length && !length->empty() && !encoded)
    normalized.append("Content-Length: ").append(*length).append("\r\n");
  return normalized + "\r\n";
}

}  // namespace discovery::http1
