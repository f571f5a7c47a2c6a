#include "lib/audit/event.h"

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::audit {
namespace {

void write_name(codec::JsonWriter& writer, std::string_view field, std::string_view name) {
  if (name.size() <= kMaxNameBytes) return writer.field(field, name);
  writer.field(field, std::string(name.substr(0, kMaxNameBytes)) + "...");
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

}  // namespace

void append_line(std::string& out, const Event& event, std::string_view node, std::string_view accessor) {
  const std::size_t start = out.size();
  const model::Activity& activity = event.activity;
  codec::JsonWriter writer(out);
  writer.begin_object();
  writer.field("time", base::format_timestamp(
                           std::chrono::floor<std::chrono::microseconds>(event.time.time_since_epoch())));
  writer.field("node", node);
  writer.field("accessor", accessor);
  writer.field("interface", event.interface);
  writer.field("source", event.source);
  write_name_if_any(writer, "request", event.request);
  write_name_if_any(writer, "datacenter", event.datacenter);
  writer.field("operation", activity.operation);
  write_name(writer, "target", activity.target);
  if (!activity.changes.empty()) {
    writer.key("changes");
    writer.begin_array();
    for (const model::Activity::Change& change : activity.changes) {
      writer.element();
      writer.begin_object();
      writer.field("operation", change.operation);
      write_name(writer, "target", change.target);
      writer.end_object();
    }
    writer.end_array();
  }
  writer.field("result", event.result);
  write_name_if_any(writer, "error", event.error);
  write_name_if_any(writer, "permission", event.permission);
  writer.field("index", event.index, {.omit_empty = true});
  write_name_if_any(writer, "id", event.id);
  write_name_if_any(writer, "description", event.description);
  writer.end_object();
  escape_c1_controls(out, start);
  out += '\n';
}

}  // namespace discovery::audit
