#include "lib/audit/event.h"

#include <algorithm>
#include <span>
#include <vector>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::audit {
namespace {

constexpr std::size_t kShortNameBytes = 256, kShortChanges = 4;
/// A line takes no further change once its changes may have this size.
constexpr std::size_t kPartBytes = kMaxLineBytes * 3 / 8;
constexpr std::size_t kEscapeBytes = 6, kChangeOverhead = 32;

/// The length of a prefix of `name` that takes at most `bytes` in a line.
std::size_t fitting_prefix(std::string_view name, std::size_t bytes) {
  if (name.size() * kEscapeBytes <= bytes) return name.size();
  std::size_t length = 0;
  for (const char byte : name) {
    const bool is_plain =
        byte >= ' ' && byte <= '~' && std::string_view("\"\\<>&").find(byte) == std::string_view::npos;
    const std::size_t cost = is_plain ? 1 : kEscapeBytes;
    if (cost > bytes) break;
    bytes -= cost;
    ++length;
  }
  return length;
}

void shorten_name(std::string& name) {
  const std::size_t kept = fitting_prefix(name, kShortNameBytes);
  if (kept < name.size()) name = name.substr(0, kept) + "...";
}

void write_name(codec::JsonWriter& writer, std::string_view field, std::string_view name) {
  const std::size_t kept = fitting_prefix(name.substr(0, kMaxNameBytes), 2 * kMaxNameBytes);
  if (kept == name.size()) return writer.field(field, name);
  writer.field(field, std::string(name.substr(0, kept)) + "...");
}

void write_name_if_any(codec::JsonWriter& writer, std::string_view field, std::string_view name) {
  if (!name.empty()) write_name(writer, field, name);
}

/// JSON allows U+0080 to U+009F unescaped, but terminals obey them and some readers end a line at U+0085.
void escape_c1_controls(std::string& out, std::size_t from) {
  if (out.find('\xc2', from) == std::string::npos) return;
  const std::string line = out.substr(from);
  out.resize(from);
  for (std::size_t at = 0; at < line.size(); ++at) {
    const bool is_control = line[at] == '\xc2' && static_cast<unsigned char>(line[at + 1]) < 0xa0;
    if (is_control) {
      out.append("\\u00").append(base::encode_hex(std::string_view(line).substr(++at, 1)));
    } else {
      out += line[at];
    }
  }
}

struct LineCaller {
  std::string_view node, accessor, subject;
};

/// Appends the line with this number, from 1, and removes its changes from `changes`.
void append_part(std::string& out, const Event& event, const LineCaller& caller, std::uint64_t part,
                 std::span<const model::Activity::Change>& changes) {
  const std::size_t start = out.size();
  const model::Activity& activity = event.activity;
  codec::JsonWriter writer(out);
  writer.begin_object();
  writer.field("time", base::format_timestamp(
                           std::chrono::floor<std::chrono::microseconds>(event.time.time_since_epoch())));
  writer.field("node", caller.node);
  writer.field("accessor", caller.accessor);
  write_name_if_any(writer, "subject", caller.subject);
  writer.field("interface", event.interface);
  writer.field("source", event.source);
  write_name_if_any(writer, "request", event.request);
  write_name_if_any(writer, "datacenter", event.datacenter);
  writer.field("operation", activity.operation);
  write_name(writer, "target", activity.target);
  if (!changes.empty()) {
    writer.key("changes");
    writer.begin_array();
    std::size_t used = 0;
    do {
      const model::Activity::Change& change = changes.front();
      writer.element();
      writer.begin_object();
      writer.field("operation", change.operation);
      write_name(writer, "target", change.target);
      writer.end_object();
      changes = changes.subspan(1);
      used += kChangeOverhead + change.operation.size() +
              std::min(kEscapeBytes * change.target.size(), 2 * kMaxNameBytes);
    } while (!changes.empty() && used < kPartBytes);
    writer.end_array();
  }
  if (part > 1 || !changes.empty()) writer.field("part", part);
  writer.field("omitted", std::uint64_t{event.omitted}, {.omit_empty = true});
  writer.field("result", event.result);
  write_name_if_any(writer, "error", event.error);
  write_name_if_any(writer, "permission", event.permission);
  writer.field("index", event.index, {.omit_empty = true});
  write_name_if_any(writer, "id", event.id);
  write_name_if_any(writer, "description", event.description);
  write_name_if_any(writer, "holder", event.holder);
  writer.end_object();
  escape_c1_controls(out, start);
  out += '\n';
}

}  // namespace

void shorten(Event& event) {
  std::vector<model::Activity::Change>& changes = event.activity.changes;
  if (changes.size() > kShortChanges) {
    event.omitted = changes.size() - kShortChanges;
    changes.resize(kShortChanges);
    changes.shrink_to_fit();
  }
  for (model::Activity::Change& change : changes) shorten_name(change.target);
  for (std::string* name : {&event.request, &event.datacenter, &event.activity.target}) shorten_name(*name);
}

void append_line(std::string& out, const Event& event, std::string_view node, std::string_view accessor,
                 std::string_view subject) {
  std::span<const model::Activity::Change> changes = event.activity.changes;
  for (std::uint64_t part = 1; part == 1 || !changes.empty(); ++part)
    append_part(out, event, {node, accessor, subject}, part, changes);
}

}  // namespace discovery::audit
