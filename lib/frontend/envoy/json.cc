#include "lib/frontend/envoy/json.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/codec/json_writer.h"

namespace discovery::envoy {

Json::Json() = default;
Json::Json(const Json& other) = default;
Json::Json(Json&& other) noexcept = default;
Json& Json::operator=(const Json& other) = default;
Json& Json::operator=(Json&& other) noexcept = default;
Json::~Json() = default;

Json::Json(std::initializer_list<JsonField> fields) : text_("{}") {
  for (const JsonField& field : fields) set(field.key, field.value);
}
Json::Json(std::string_view text) { codec::JsonWriter(text_).string(text); }
Json::Json(const std::string& text) : Json(std::string_view(text)) {}
Json::Json(const char* text) : Json(std::string_view(text)) {}
Json::Json(bool value) : text_(value ? "true" : "false") {}
Json::Json(int value) : text_(std::to_string(value)) {}
Json::Json(std::int64_t value) : text_(std::to_string(value)) {}
Json::Json(std::optional<std::int64_t> value) : Json(value ? Json(*value) : Json()) {}
Json::Json(std::optional<Duration> value) : Json(value ? Json(*value) : Json()) {}
Json::Json(const hcl::Value& value) : text_(hcl::to_json(value)) {}

Json::Json(Duration value) {
  constexpr std::int64_t kSecond = 1'000'000'000;
  const std::int64_t nanoseconds = std::max<std::int64_t>(value.count(), 0);
  std::string fraction = std::to_string(kSecond + nanoseconds % kSecond).substr(1);
  while (fraction.ends_with("000")) fraction.resize(fraction.size() - 3);
  text_ = concat({"\"", std::to_string(nanoseconds / kSecond), fraction.empty() ? "" : ".", fraction, "s\""});
}

Json::Json(const std::vector<std::string_view>& texts) {
  for (const std::string_view element : texts) push(element);
}

Json Json::object() { return Json(std::initializer_list<JsonField>()); }

Json Json::from_text(std::string text) {
  Json result;
  result.text_ = std::move(text);
  return result;
}

Json Json::list(std::initializer_list<Json> elements) {
  Json result;
  for (const Json& element : elements) result.push(element);
  return result;
}

void Json::reopen(char bracket) {
  if (text_.size() <= 2) {
    text_.assign(1, bracket);
  } else {
    text_.back() = ',';
  }
}

Json& Json::set(std::string_view key, const Json& value) {
  if (value.absent()) return *this;
  reopen('{');
  text_.append(Json(key).text_).append(":").append(value.text_).push_back('}');
  return *this;
}

Json& Json::push(const Json& element) {
  if (element.absent()) return *this;
  reopen('[');
  text_.append(element.text_).push_back(']');
  return *this;
}

Json& Json::extend(const Json& other) {
  if (other.text_.size() <= 2) return *this;
  reopen(other.text_.front());
  text_.append(other.text_, 1);
  return *this;
}

Json when(bool condition, const Json& value) { return condition ? value : Json(); }
Json if_set(std::string_view text) { return when(!text.empty(), text); }
Json if_set(std::int64_t number) { return when(number > 0, number); }
Json if_set(Duration duration) { return when(duration.count() != 0, duration); }

Json packed(std::string_view type, const Json& fields) {
  return Json{{"@type", concat({"type.googleapis.com/envoy.extensions.", type})}}.extend(fields);
}

Json extension(std::string_view name, std::string_view type, const Json& fields) {
  return {{"name", name}, {"typed_config", packed(type, fields)}};
}

std::string concat(std::initializer_list<std::string_view> parts) {
  std::string text;
  for (const std::string_view part : parts) text.append(part);
  return text;
}

std::string join(const std::vector<std::string_view>& parts, std::string_view separator) {
  std::string text;
  for (const std::string_view part : parts) text.append(text.empty() ? "" : separator).append(part);
  return text;
}

}  // namespace discovery::envoy
