#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/hcl/hcl.h"

namespace discovery::envoy {

struct JsonField;

/// A JSON value, held as text. A default-constructed one is absent: objects and lists leave it out.
/// Braces make an object: `Json{{"name", name}, {"rds", {{"ads", Json::object()}}}}`.
class Json {
 public:
  Json();
  Json(std::initializer_list<JsonField> fields);
  Json(std::string_view text);
  Json(const std::string& text);
  Json(const char* text);
  Json(bool value);
  Json(int value);
  Json(std::int64_t value);
  Json(std::optional<std::int64_t> value);
  /// As a google.protobuf.Duration. Envoy accepts no negative one, so that becomes zero.
  Json(Duration value);
  Json(std::optional<Duration> value);
  /// Absent if empty.
  Json(const std::vector<std::string_view>& texts);
  explicit Json(const hcl::Value& value);
  // Defined out of line, which keeps the code of large literals small.
  Json(const Json& other);
  Json(Json&& other) noexcept;
  Json& operator=(const Json& other);
  Json& operator=(Json&& other) noexcept;
  ~Json();

  static Json object();
  /// REQUIRES: `text` is that of a Json.
  static Json from_text(std::string text);
  /// Absent if all elements are.
  static Json list(std::initializer_list<Json> elements);

  /// Adds a member, which must be new, to an object or an absent value.
  Json& set(std::string_view key, const Json& value);
  /// Adds an element to a list or an absent value.
  Json& push(const Json& element);
  /// Adds the members or elements of a value of the same kind.
  Json& extend(const Json& other);

  bool absent() const { return text_.empty(); }
  const std::string& text() const { return text_; }

 private:
  void reopen(char bracket);

  std::string text_;
};

struct JsonField {
  std::string_view key;
  Json value;
};

/// \name A value, or an absent one
/// @{
Json when(bool condition, const Json& value);
Json if_set(std::string_view text);
Json if_set(std::int64_t number);
Json if_set(Duration duration);
/// @}

/// A google.protobuf.Any. `type` is relative to "envoy.extensions".
Json packed(std::string_view type, const Json& fields = {});
/// A filter, logger or similar: a name with a packed configuration.
Json extension(std::string_view name, std::string_view type, const Json& fields = {});

std::string concat(std::initializer_list<std::string_view> parts);
std::string join(const std::vector<std::string_view>& parts, std::string_view separator);

}  // namespace discovery::envoy
