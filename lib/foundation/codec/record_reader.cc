#include "lib/foundation/codec/record_reader.h"

#include <cmath>
#include <cstdint>
#include <limits>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::codec {
namespace {

/// Writes a value with the names of objects sorted and each of them once, so that equal values give equal
/// text. The recursion is bounded by the depth that the tree was parsed with.
void write_canonical(JsonWriter& writer, Value value) {
  if (write_plain(writer, value)) return;
  if (value.kind() == Kind::kString) return writer.string(value.text());
  if (value.kind() == Kind::kObject) {
    writer.begin_object();
    for (const Value name : sorted_names(value)) {
      writer.key(name.text());
      write_canonical(writer, name.next());
    }
    return writer.end_object();
  }
  writer.begin_array();
  Value element = value.first();
  for (std::size_t left = value.size(); left > 0; --left, element = element.next()) {
    writer.element();
    write_canonical(writer, element);
  }
  writer.end_array();
}

/// Whether a member's name is a field's, without regard to case.
bool is_called(std::string_view member, std::string_view field) {
  return member.size() == field.size() &&
         (base::equal_names(member, field) || base::equal_ignoring_case(member, field));
}

std::uint64_t bit_of(std::string_view name) {
  if (name.empty()) return 0;
  const std::size_t letter = static_cast<unsigned char>(name.front()) & 0x1FU;  // in either case
  return std::uint64_t{1} << (letter + 11 * name.size()) % 64;
}

/// Nanoseconds from a number; a fraction is cut off, as Go's conversion does.
std::optional<Duration> to_nanoseconds(Value number) {
  if (const auto integer = number.to_signed()) return Duration(*integer);
  constexpr double kLimit = 9223372036854775808.0;  // 2^63
  const auto real = number.to_real();
  if (!real || !(std::abs(*real) < kLimit)) return std::nullopt;
  return Duration(static_cast<std::int64_t>(*real));
}

}  // namespace

std::vector<Value> sorted_names(Value object) {
  std::vector<Value> names(object.size());
  Value name = object.first();
  for (auto at = names.rbegin(); at != names.rend(); ++at, name = name.next().next()) *at = name;
  if (names.size() < 2) return names;
  std::stable_sort(names.begin(), names.end(), [](Value a, Value b) { return a.text() < b.text(); });
  names.erase(std::unique(names.begin(), names.end(), [](Value a, Value b) { return a.text() == b.text(); }),
              names.end());
  return names;
}

Opaque to_opaque(Value value) {
  Opaque out;
  JsonWriter writer(out.json);
  write_canonical(writer, value);
  if (out.json.find("\\ufffd") == std::string::npos) return out;
  // MessagePack had bytes that are not UTF-8: with what replaced them, names are in another order, or equal.
  Result<Tree> replaced = parse_json(out.json, {.max_depth = std::numeric_limits<std::size_t>::max()});
  if (!replaced.ok()) return out;
  Opaque again;
  JsonWriter rewriter(again.json);
  write_canonical(rewriter, replaced->root());
  return again;
}

void RecordReader::bytes(std::string_view name, std::string& out, const FieldOptions& options) {
  if (std::string decoded; append_bytes(name, decoded, options)) out = std::move(decoded);
}

bool RecordReader::append_bytes(std::string_view name, std::string& out, const FieldOptions& options) {
  const auto value = find(name, options.alias);
  if (!value || value.kind() == Kind::kNull) return false;
  if (!expect<std::vector<std::uint8_t>>(value, Kind::kString)) return false;
  if (Status status = base::append_decoded_base64(out, value.text()); !status.ok()) fail(std::move(status));
  return status_.ok();
}

void RecordReader::duration(std::string_view name, Duration& out, const FieldOptions& options) {
  const auto value = find(name, options.alias);
  if (!value || value.kind() == Kind::kNull) return;
  if (value.kind() == Kind::kString) {
    const auto parsed = base::parse_go_duration(value.text());
    if (parsed.ok()) {
      out = *parsed;
    } else {
      fail(parsed.status());
    }
  } else if (const auto nanoseconds = to_nanoseconds(value)) {
    out = *nanoseconds;
  } else {
    fail_mismatch(value, "time.Duration", true);
  }
}

void RecordReader::pass_over(std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names) (void)find(name, {});
}

void RecordReader::enter(Value object, std::string_view record, const Members& outer) {
  std::uint64_t names = 0;
  Value name = object.first();
  for (std::size_t left = object.size(); left > 0; --left, name = name.next().next()) {
    name.set_marked(false);
    names |= bit_of(name.text());
  }
  members_ = {.object = object,
              .unmarked = object.size(),
              .thorough = outer.thorough,
              .record = record,
              .names = names,
              .outer = &outer};
}

Value RecordReader::unread() const {
  if (members_.unmarked == 0) return {};
  Value name = members_.object.first();
  for (std::size_t left = members_.object.size(); left > 0; --left, name = name.next().next()) {
    if (!name.marked()) return name;
  }
  return {};
}

Value RecordReader::find(std::string_view name, std::string_view alias) {
  if (members_.unmarked == 0 && !members_.thorough) return {};  // all that is there was found
  if ((members_.names & (bit_of(name) | bit_of(alias))) == 0 || !status_.ok()) return {};
  return search(name, alias);
}

Value RecordReader::search(std::string_view name, std::string_view alias) {
  members_.field = name;
  Value found;
  Value next = members_.next;
  std::size_t ahead = members_.left;
  const std::size_t size = members_.object.size();
  for (std::size_t left = size; left > 0 && (!found || members_.thorough); --left, --ahead) {
    if (ahead == 0) {
      next = members_.object.first();
      ahead = size;
    }
    Value candidate = std::exchange(next, next.next().next());
    if (!is_called(candidate.text(), name) && (alias.empty() || !is_called(candidate.text(), alias)))
      continue;
    if (!candidate.marked()) --members_.unmarked;
    candidate.set_marked(true);
    found = candidate.next();
  }
  members_.next = next;
  members_.left = ahead;
  return found;
}

void RecordReader::fail(Status status) {
  if (status_.ok()) status_ = std::move(status);
}

void RecordReader::fail_mismatch(Value value, const std::string& go_type, bool show_number) {
  std::string message = "json: cannot unmarshal ";
  message += to_string(value.kind());
  if (show_number && value.kind() == Kind::kDigits) message.append(" ").append(value.text());
  std::string path;
  for (const Members* in = &members_; in != nullptr; in = in->outer) {
    if (!in->field.empty()) path.insert(0, "." + std::string(in->field));
  }
  if (path.empty()) {
    message += " into Go value of type ";
  } else {
    message.append(" into Go struct field ").append(members_.record).append(path);
    message += " of type ";
  }
  fail(invalid_argument(message + go_type));
}

void RecordReader::refuse_unknown() {
  if (ignore_unknown_fields_ || members_.lenient || !status_.ok()) return;
  if (const auto name = unread())
    fail(invalid_argument("json: unknown field " + base::go_quote(name.text())));
}

}  // namespace discovery::codec
