#include "lib/model/config/shape.h"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/foundation/codec/record_reader.h"

namespace discovery::model {
namespace {

using Type = ShapeField::Type;

/// Whether a name that was written is a field's: without regard to case and underscores.
bool is_called(std::string_view written, std::string_view field) {
  auto at = field.begin();
  for (const char c : written) {
    if (c == '_') continue;
    if (at == field.end() || base::to_lower(c) != base::to_lower(*at)) return false;
    ++at;
  }
  return at == field.end() && !written.empty();
}

std::string to_upper(std::string_view text) {
  std::string upper(text);
  for (char& c : upper) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return upper;
}

hcl::Value make_text(std::string text) { return hcl::Value(hcl::Value::Data(std::move(text))); }
hcl::Value make_integer(std::int64_t number) { return hcl::Value(hcl::Value::Data(number)); }

/// Any value as it is, with the members of objects in the order of their names, so that equal ones are equal.
/// The recursion is bounded by the depth that the text was parsed with.
hcl::Value take_any(codec::Value source) {
  switch (source.kind()) {
    case codec::Kind::kNull:
      return {};
    case codec::Kind::kBool:
      return hcl::Value(hcl::Value::Data(source.truth()));
    case codec::Kind::kString:
      return make_text(std::string(source.text()));
    case codec::Kind::kArray: {
      hcl::Value::List list;
      codec::Value element = source.first();
      for (std::size_t left = source.size(); left > 0; --left, element = element.next())
        list.push_back(take_any(element));
      return hcl::Value(std::move(list));
    }
    case codec::Kind::kObject: {
      std::map<std::string_view, codec::Value> members;
      codec::Value name = source.first();
      for (std::size_t left = source.size(); left > 0; --left, name = name.next().next())
        members.insert_or_assign(name.text(), name.next());
      hcl::Value::Object object;
      for (const auto& [key, value] : members) object.push_back({std::string(key), take_any(value)});
      return hcl::Value(std::move(object));
    }
    default:
      break;
  }
  if (const auto integer = source.to_signed()) return make_integer(*integer);
  const double real = source.to_real().value_or(0);
  constexpr double kExact = 9007199254740992.0;  // 2^53
  if (std::abs(real) <= kExact && real == std::trunc(real))
    return make_integer(static_cast<std::int64_t>(real));
  return hcl::Value(hcl::Value::Data(real));
}

/// Likewise, as it will be when it has gone through the log, which it does as JSON.
hcl::Value take_as_json(codec::Value source) {
  const codec::Opaque text = codec::to_opaque(source);
  auto tree = codec::parse_json(text.json, {.max_depth = codec::kMaxMessageDepth});
  return take_any(tree.ok() ? tree->root() : source);
}

/// As Consul takes a number for 32 bits without a sign. Its servers end at a negative one in their log.
std::int64_t wrap_unsigned(std::int64_t number) { return static_cast<std::uint32_t>(number); }

/// A list of objects, which is what HCL's blocks are in JSON, as one object. Anything else as it is.
hcl::Value join_blocks(hcl::Value value) {
  if (value.as_list() == nullptr) return value;
  hcl::Value::Object joined;
  for (const hcl::Value& block : *value.as_list()) {
    if (block.as_object() == nullptr) return value;
    joined.insert(joined.end(), block.as_object()->begin(), block.as_object()->end());
  }
  // Read anew, the members are in order, and each is there once.
  auto tree = codec::parse_json(hcl::to_json(hcl::Value(std::move(joined))));
  return tree.ok() ? take_any(tree->root()) : value;
}

/// The kind of a value in Go's words.
std::string_view go_kind(codec::Value value) {
  switch (value.kind()) {
    case codec::Kind::kString:
      return "string";
    case codec::Kind::kBool:
      return "bool";
    case codec::Kind::kArray:
      return "slice";
    case codec::Kind::kObject:
      return "map";
    default:
      return "float64";
  }
}

/// Its type.
std::string_view go_type(codec::Value value) {
  if (value.kind() == codec::Kind::kArray) return "[]interface {}";
  if (value.kind() == codec::Kind::kObject) return "map[string]interface {}";
  return go_kind(value);
}

/// The value as Go prints it.
std::string go_text(const hcl::Value& value) {
  if (const std::string* text = value.as_string()) return *text;
  if (const hcl::Value::List* list = value.as_list()) {
    std::string text = "[";
    for (const hcl::Value& item : *list) text.append(text.size() > 1 ? " " : "").append(go_text(item));
    return text + "]";
  }
  if (const hcl::Value::Object* object = value.as_object()) {
    std::string text = "map[";
    for (const hcl::Member& member : *object)
      text.append(text.size() > 4 ? " " : "").append(member.key).append(":").append(go_text(member.value));
    return text + "]";
  }
  return value.is_null() ? "<nil>" : hcl::to_json(value);
}

/// Whether a value is Go's zero value. The recursion is bounded by the depth of the tree.
bool is_zero_value(codec::Value value) {
  if (value.is_number()) return value.to_real() == 0.0;
  if (value.kind() == codec::Kind::kBool) return !value.truth();
  if (value.kind() == codec::Kind::kString) return value.text().empty();
  if (value.kind() == codec::Kind::kArray) return value.size() == 0;
  if (value.kind() != codec::Kind::kObject) return true;
  codec::Value name = value.first();
  for (std::size_t left = value.size(); left > 0; --left, name = name.next().next()) {
    if (!is_zero_value(name.next())) return false;
  }
  return true;
}

class ContentReader {
 public:
  ContentReader(std::vector<std::string>& unknown, bool ignore_empty)
      : unknown_(unknown), ignore_empty_(ignore_empty) {}

  hcl::Value read_record(codec::Value source, const Shape& shape, const std::string& path) {
    if (source.kind() == codec::Kind::kArray && source.size() == 1) source = source.first();
    hcl::Value::Object object;
    if (!expect_map(source, path)) return hcl::Value(std::move(object));
    std::vector<std::optional<codec::Value>> found(shape.fields.size());
    codec::Value name = source.first();
    for (std::size_t left = source.size(); left > 0; --left, name = name.next().next()) {
      const auto field = std::find_if(shape.fields.begin(), shape.fields.end(), [&](const ShapeField& one) {
        return is_called(name.text(), one.name) || (!one.alias.empty() && is_called(name.text(), one.alias));
      });
      if (field == shape.fields.end()) {
        if (!ignore_empty_ || !is_zero_value(name.next())) unknown_.push_back(within(path, name.text()));
      } else {
        found[static_cast<std::size_t>(field - shape.fields.begin())] = name.next();
      }
    }
    for (std::size_t at = 0; at < found.size(); ++at) {
      if (!found[at] || found[at]->kind() == codec::Kind::kNull) continue;
      const ShapeField& field = shape.fields[at];
      hcl::Value value = read_field(*found[at], field, within(path, field.name));
      if (says_something(value, field)) object.push_back({std::string(field.name), std::move(value)});
    }
    return hcl::Value(std::move(object));
  }

  Status status() && {
    if (errors_.empty()) return {};
    std::sort(errors_.begin(), errors_.end());
    std::string message = std::to_string(errors_.size()) + " error(s) decoding:\n";
    for (const std::string& error : errors_) message += "\n* " + error;
    return invalid_argument(std::move(message));
  }

 private:
  static std::string within(const std::string& path, std::string_view name) {
    return path.empty() ? std::string(name) : path + "." + std::string(name);
  }

  static bool says_something(const hcl::Value& value, const ShapeField& field) {
    if (value.is_null()) return false;
    if (field.keeps_zero) return true;
    if (const std::string* text = value.as_string()) return !text->empty();
    if (const bool* flag = value.as_bool()) return *flag;
    if (const std::int64_t* number = value.as_int()) return *number != 0 || field.type == Type::kAny;
    if (const double* number = value.as_double()) return *number != 0;
    if (field.type == Type::kRecord) return !value.as_object()->empty();
    return true;
  }

  hcl::Value read_field(codec::Value source, const ShapeField& field, const std::string& path) {
    switch (field.type) {
      case Type::kText:
        return make_text(read_text(source, path));
      case Type::kTime: {  // of a log entry it is Go's bytes
        std::string text = read_text(source, path);
        if (auto from_bytes = base::from_go_time(text)) return make_text(*std::move(from_bytes));
        return base::parse_timestamp(text) ? make_text(std::move(text)) : hcl::Value();
      }
      case Type::kLower:
        return make_text(base::to_lower(read_text(source, path)));
      case Type::kUpper:
        return make_text(to_upper(read_text(source, path)));
      case Type::kUpperTexts:
        return read_list(source, path, [this](codec::Value element, const std::string& at) {
          return make_text(to_upper(read_text(element, at)));
        });
      case Type::kBool:
        return hcl::Value(hcl::Value::Data(read_bool(source, path)));
      case Type::kInteger: {
        const std::int64_t number = read_integer(source, path);
        return make_integer(field.narrow ? wrap_unsigned(number) : number);
      }
      case Type::kReal:
        return read_real(source, path);
      case Type::kDuration:
      case Type::kNanoseconds:
        return make_integer(read_duration(source, path));
      case Type::kTexts:
        return read_list(source, path, [this](codec::Value element, const std::string& at) {
          return make_text(read_text(element, at));
        });
      case Type::kIntegers:
        return read_list(source, path, [this](codec::Value element, const std::string& at) {
          return make_integer(wrap_unsigned(read_integer(element, at)));
        });
      case Type::kAny:
        return field.newer ? take_as_json(source) : join_blocks(take_as_json(source));
      case Type::kByService:
        return take_as_json(source);
      case Type::kRecord:
      case Type::kOptional:
        return read_record(source, *field.shape, path);
      case Type::kRecords:
        return read_list(source, path, [&](codec::Value element, const std::string& at) {
          return read_record(element, *field.shape, at);
        });
      case Type::kLabels:
        return read_map(source, path, [this](codec::Value element, const std::string& at) {
          return make_text(read_text(element, at));
        });
      case Type::kRecordMap:
        return read_map(source, path, [&](codec::Value element, const std::string& at) {
          return read_record(element, *field.shape, at);
        });
    }
    return {};
  }

  /// What is no list counts as one of it.
  template <class Read>
  hcl::Value read_list(codec::Value source, const std::string& path, Read&& read) {
    hcl::Value::List list;
    if (source.kind() != codec::Kind::kArray) {
      if (source.kind() != codec::Kind::kObject || source.size() > 0)
        list.push_back(read(source, path + "[0]"));
      return hcl::Value(std::move(list));
    }
    codec::Value element = source.first();
    for (std::size_t at = 0; at < source.size(); ++at, element = element.next())
      list.push_back(read(element, path + "[" + std::to_string(at) + "]"));
    return hcl::Value(std::move(list));
  }

  /// Sorted by name.
  template <class Read>
  hcl::Value read_map(codec::Value source, const std::string& path, Read&& read) {
    if (source.kind() == codec::Kind::kArray && source.size() == 1) source = source.first();
    hcl::Value::Object object;
    if (!expect_map(source, path)) return hcl::Value(std::move(object));
    std::map<std::string_view, codec::Value> members;
    codec::Value name = source.first();
    for (std::size_t left = source.size(); left > 0; --left, name = name.next().next())
      members.insert_or_assign(name.text(), name.next());
    for (const auto& [key, value] : members)
      object.push_back({std::string(key), read(value, path + "[" + std::string(key) + "]")});
    return hcl::Value(std::move(object));
  }

  bool expect_map(codec::Value source, const std::string& path) {
    if (source.kind() == codec::Kind::kObject) return true;
    if (source.kind() == codec::Kind::kNull) return false;
    errors_.push_back("'" + path + "' expected a map, got '" + std::string(go_kind(source)) + "'");
    return false;
  }

  void refuse(codec::Value source, const std::string& path, std::string_view wanted) {
    errors_.push_back("'" + path + "' expected type '" + std::string(wanted) + "', got unconvertible type '" +
                      std::string(go_type(source)) + "', value: '" + go_text(take_any(source)) + "'");
  }
  void refuse_parsed(const std::string& path, std::string_view wanted, const Status& why) {
    errors_.push_back("cannot parse '" + path + "' as " + std::string(wanted) + ": " +
                      std::string(why.message()));
  }

  static codec::Value only(codec::Value source) {
    return source.kind() == codec::Kind::kArray && source.size() == 1 ? source.first() : source;
  }

  std::string read_text(codec::Value source, const std::string& path) {
    source = only(source);
    if (source.kind() == codec::Kind::kString) return std::string(source.text());
    if (source.kind() == codec::Kind::kBool) return source.truth() ? "1" : "0";
    if (source.is_number()) return hcl::to_json(take_any(source));
    if (source.kind() != codec::Kind::kNull) refuse(source, path, "string");
    return {};
  }

  bool read_bool(codec::Value source, const std::string& path) {
    source = only(source);
    if (source.kind() == codec::Kind::kBool) return source.truth();
    if (source.is_number()) return source.to_real().value_or(0) != 0;
    if (source.kind() != codec::Kind::kString) {
      refuse(source, path, "bool");
    } else if (!source.text().empty()) {
      const auto parsed = base::parse_go_bool(source.text());
      if (parsed.ok()) return *parsed;
      refuse_parsed(path, "bool", parsed.status());
    }
    return false;
  }

  std::int64_t read_integer(codec::Value source, const std::string& path) {
    source = only(source);
    if (source.kind() == codec::Kind::kBool) return source.truth() ? 1 : 0;
    if (const auto integer = source.is_number() ? source.to_signed() : std::nullopt) return *integer;
    if (source.is_number()) return whole(source.to_real().value_or(0));
    if (source.kind() != codec::Kind::kString) {
      refuse(source, path, "int");
    } else if (!source.text().empty()) {
      const auto parsed = base::parse_go_int(source.text(), 0);
      if (parsed.ok()) return *parsed;
      refuse_parsed(path, "int", parsed.status());
    }
    return 0;
  }

  hcl::Value read_real(codec::Value source, const std::string& path) {
    source = only(source);
    double real = 0;
    if (source.is_number()) {
      real = source.to_real().value_or(0);
      // Consul's servers and agents send hundredths in 32 bits: 33.33 must not become 33.33000183105469.
      const double meant = std::round(real * 100) / 100;
      if (std::abs(meant) <= 100 && static_cast<double>(static_cast<float>(meant)) == real) real = meant;
    } else if (source.kind() == codec::Kind::kBool) {
      real = source.truth() ? 1 : 0;
    } else if (source.kind() != codec::Kind::kString) {
      refuse(source, path, "float32");
    } else if (!source.text().empty()) {
      const auto parsed = base::parse_go_float(source.text());
      if (!parsed.ok()) refuse_parsed(path, "float", parsed.status());
      real = parsed.ok() ? *parsed : 0;
    }
    return hcl::Value(hcl::Value::Data(real));
  }

  std::int64_t read_duration(codec::Value source, const std::string& path) {
    source = only(source);
    if (source.kind() != codec::Kind::kString) return read_integer(source, path);
    const auto parsed = base::parse_go_duration(source.text());
    if (parsed.ok()) return parsed->count();
    errors_.push_back("error decoding '" + path + "': " + std::string(parsed.status().message()));
    return 0;
  }

  static std::int64_t whole(double number) {
    constexpr double kLimit = 9.2e18;
    return std::isnan(number) ? 0 : static_cast<std::int64_t>(std::clamp(number, -kLimit, kLimit));
  }

  std::vector<std::string>& unknown_;
  const bool ignore_empty_;
  std::vector<std::string> errors_;
};

}  // namespace

const ShapeField* Shape::find(std::string_view wanted) const noexcept {
  const auto field = std::find_if(fields.begin(), fields.end(),
                                  [wanted](const ShapeField& one) { return one.name == wanted; });
  return field == fields.end() ? nullptr : &*field;
}

const hcl::Value* Part::find(std::string_view field) const noexcept {
  assert(shape_ == nullptr || shape_->find(field) != nullptr);
  return content_ == nullptr ? nullptr : content_->find(field);
}

std::string_view Part::text(std::string_view field) const noexcept {
  const hcl::Value* const value = find(field);
  const std::string* const text = value == nullptr ? nullptr : value->as_string();
  return text == nullptr ? std::string_view() : std::string_view(*text);
}

bool Part::flag(std::string_view field) const noexcept {
  const hcl::Value* const value = find(field);
  return value != nullptr && value->as_bool() != nullptr && *value->as_bool();
}

std::int64_t Part::integer(std::string_view field) const noexcept {
  const hcl::Value* const value = find(field);
  return value == nullptr || value->as_int() == nullptr ? 0 : *value->as_int();
}

double Part::real(std::string_view field) const noexcept {
  const hcl::Value* const value = find(field);
  if (value == nullptr) return 0;
  return value->as_double() != nullptr ? *value->as_double() : static_cast<double>(integer(field));
}

Part Part::record(std::string_view field) const noexcept {
  if (shape_ == nullptr) return {};
  return {*shape_->find(field)->shape, find(field)};
}

std::vector<Part> Part::records(std::string_view field) const {
  std::vector<Part> records;
  const hcl::Value* const value = find(field);
  if (value == nullptr) return records;
  records.reserve(value->as_list()->size());
  for (const hcl::Value& record : *value->as_list())
    records.emplace_back(*shape_->find(field)->shape, &record);
  return records;
}

std::map<std::string, Part> Part::record_map(std::string_view field) const {
  std::map<std::string, Part> records;
  const hcl::Value* const value = find(field);
  if (value == nullptr) return records;
  for (const hcl::Member& member : *value->as_object())
    records.emplace_hint(records.end(), member.key, Part(*shape_->find(field)->shape, &member.value));
  return records;
}

std::vector<std::string_view> Part::texts(std::string_view field) const {
  std::vector<std::string_view> texts;
  const hcl::Value* const value = find(field);
  if (value == nullptr) return texts;
  for (const hcl::Value& text : *value->as_list()) texts.emplace_back(*text.as_string());
  return texts;
}

Labels Part::labels(std::string_view field) const {
  std::vector<Labels::value_type> labels;
  const hcl::Value* const value = find(field);
  if (value != nullptr) {
    for (const hcl::Member& member : *value->as_object())
      labels.emplace_back(member.key, *member.value.as_string());
  }
  return Labels(std::move(labels));
}

hcl::Value* Editor::find(std::string_view field) noexcept {
  for (hcl::Member& member : *content_->as_object()) {
    if (member.key == field) return &member.value;
  }
  return nullptr;
}

// Members are in the order of the shape, so that equal records are equal values.
void Editor::set(std::string_view field, hcl::Value value) {
  hcl::Value::Object& members = *content_->as_object();
  const ShapeField* const own = shape_->find(field);
  assert(own != nullptr);
  const auto at = std::find_if(members.begin(), members.end(),
                               [&](const hcl::Member& member) { return shape_->find(member.key) >= own; });
  const bool is_there = at != members.end() && at->key == field;
  if (value.is_null()) {
    if (is_there) members.erase(at);
  } else if (is_there) {
    at->value = std::move(value);
  } else {
    members.insert(at, {std::string(field), std::move(value)});
  }
}
void Editor::set(std::string_view field, std::string text) {
  set(field, text.empty() ? hcl::Value() : make_text(std::move(text)));
}
void Editor::set(std::string_view field, std::int64_t number) {
  set(field, number == 0 ? hcl::Value() : make_integer(number));
}

std::map<ServiceKey, codec::Opaque> by_service(const hcl::Value& value) {
  std::map<ServiceKey, codec::Opaque> services;
  if (const hcl::Value::Object* const object = value.as_object()) {
    for (const auto& [name, ways] : *object) services[ServiceKey{name}] = {hcl::to_json(ways)};
  }
  return services;
}

Result<hcl::Value> read_content(codec::Value source, const Shape& shape, std::vector<std::string>& unknown,
                                bool ignore_empty) {
  ContentReader reader(unknown, ignore_empty);
  hcl::Value content = reader.read_record(source, shape, {});
  if (Status status = std::move(reader).status(); !status.ok()) return status;
  return content;
}

}  // namespace discovery::model
