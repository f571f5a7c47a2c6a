#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <discovery/status.h>

namespace discovery::hcl {

class Value;

/// A key with its value. A template only because a plain struct could not name Value before that is complete.
template <class V>
struct BasicMember {
  std::string key;
  V value;

  friend bool operator==(const BasicMember& a, const BasicMember& b) {
    return a.key == b.key && a.value == b.value;
  }
};

/// One key of an object with its value.
using Member = BasicMember<Value>;

/// What an HCL or JSON text says: a tree of values, each of which knows the line it was read from.
/// Threads: a value; distinct objects may be used by distinct threads.
class Value {
 public:
  using List = std::vector<Value>;
  /// In the order of the text; every key is there once.
  using Object = std::vector<Member>;
  using Data = std::variant<std::monostate, bool, std::int64_t, double, std::string, List, Object>;
  /// In the order of the alternatives of `Data`.
  enum class Kind : std::uint8_t { kNull, kBool, kInt, kDouble, kString, kList, kObject };

  /// Null.
  Value() = default;
  /// `line` counts from 1; 0 means that the value was not read from a text.
  explicit Value(Data data, int line = 0) : data_(std::move(data)), line_(line) {}

  Kind kind() const noexcept { return static_cast<Kind>(data_.index()); }
  bool is_null() const noexcept { return kind() == Kind::kNull; }
  int line() const noexcept { return line_; }

  /// The content if it is of that kind, else null. Valid until the value changes.
  const bool* as_bool() const noexcept { return std::get_if<bool>(&data_); }
  const std::int64_t* as_int() const noexcept { return std::get_if<std::int64_t>(&data_); }
  const double* as_double() const noexcept { return std::get_if<double>(&data_); }
  const std::string* as_string() const noexcept { return std::get_if<std::string>(&data_); }
  const List* as_list() const noexcept { return std::get_if<List>(&data_); }
  List* as_list() noexcept { return std::get_if<List>(&data_); }
  const Object* as_object() const noexcept { return std::get_if<Object>(&data_); }
  Object* as_object() noexcept { return std::get_if<Object>(&data_); }

  /// The member `key` of an object; null if there is none, or if this is no object. O(members).
  const Value* find(std::string_view key) const noexcept;

  /// Whether both say the same; lines do not count, the order of members does.
  friend bool operator==(const Value& a, const Value& b) { return a.data_ == b.data_; }

 private:
  Data data_;
  int line_ = 0;
};

inline const Value* Value::find(std::string_view key) const noexcept {
  const Object* members = as_object();
  if (members == nullptr) return nullptr;
  for (const Member& member : *members) {
    if (member.key == key) return &member.value;
  }
  return nullptr;
}

// --- hcl ---------------------------------------------------------------------------------------------------
// Readers of the two languages in which Consul takes its configuration and its ACL rules.
// All functions are pure and thread-safe.

/// The longest text that is read, in bytes.
inline constexpr std::size_t kMaxInput = std::size_t{16} << 20;
/// How deep lists and objects may nest below the top object. A label of a block counts as one level; the list
/// that a repeated key becomes does not, so that a value is at most twice as deep.
inline constexpr int kMaxDepth = 64;
/// The most values in one text: what bounds the memory a hostile text can claim.
inline constexpr std::size_t kMaxValues = 1'000'000;

/// Reads HCL, version 1 (https://github.com/hashicorp/hcl/tree/hcl1). The result is an object.
///
/// `name { }` and `name = { }` are the same. `name "a" "b" { }` nests: {name: {a: {b: {}}}}. A key given
/// again becomes a list if it holds blocks (in the order of the text, labels and all), grows if it holds a
/// list, and is replaced if it holds a plain value. `${...}` in a string is kept letter by letter. Where the
/// first character is '{' the text is read as JSON, as Consul does.
///
/// Errors: kInvalidArgument with line, column (in characters, from 1) and what was expected, in the words of
/// the reference implementation: "At 2:5: object expected closing RBRACE got: EOF", or "2:5: literal not
/// terminated" where the text does not even fall into tokens. kResourceExhausted names the limit that was
/// hit.
Result<Value> parse_hcl(std::string_view text);

/// Reads JSON (RFC 8259). A key given again replaces the former value. Numbers without fraction and exponent
/// that fit are integers. Errors: kInvalidArgument in the words of Go's encoding/json, with line and column:
/// "invalid character
/// '}' looking for beginning of value (at 2:5)"; where the text just ends, "unexpected end of JSON input".
/// kResourceExhausted names the limit that was hit.
Result<Value> parse_json(std::string_view text);

/// Compact JSON, with the members of objects in their order.
std::string to_json(const Value& value);

}  // namespace discovery::hcl
