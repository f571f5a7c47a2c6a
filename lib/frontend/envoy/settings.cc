#include "lib/frontend/envoy/settings.h"

#include <chrono>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/json.h"
#include "lib/model/config/field_checks.h"

namespace discovery::envoy {
namespace {

std::optional<std::int64_t> weak_integer(const hcl::Value& value) {
  constexpr double kLargest = 9e18;
  if (const std::int64_t* number = value.as_int()) return *number;
  if (const bool* truth = value.as_bool()) return *truth ? 1 : 0;
  if (const double* real = value.as_double(); real != nullptr && *real > -kLargest && *real < kLargest)
    return static_cast<std::int64_t>(*real);
  if (const std::string* text = value.as_string()) {
    if (text->empty()) return 0;
    if (const Result<std::int64_t> number = base::parse_go_int(*text, 0)) return *number;
  }
  return std::nullopt;
}

}  // namespace

std::string fold_key(std::string_view key) {
  std::string folded = base::to_lower(key);
  std::erase(folded, '_');
  return folded;
}

Settings::Settings(Diagnostics& diagnostics, std::string owner, std::string_view json)
    : diagnostics_(&diagnostics), owner_(std::move(owner)) {
  if (json.empty()) return;
  if (const Result<hcl::Value> map = hcl::parse_json(json)) {
    overlay(&*map);
  } else {
    diagnostics.fail(concat({owner_, ": ", map.status().message()}));
  }
}

void Settings::overlay(const hcl::Value* map) {
  if (map == nullptr || map->is_null()) return;
  if (const hcl::Value::List* blocks = map->as_list()) {
    for (const hcl::Value& element : *blocks) overlay(&element);
  } else if (const hcl::Value::Object* members = map->as_object()) {
    for (const hcl::Member& member : *members) {
      if (!member.value.is_null()) members_[fold_key(member.key)] = member;
    }
  } else {
    diagnostics_->fail(owner_ + " must be a map");
  }
}

const hcl::Value* Settings::find(std::string_view key) const {
  const auto found = members_.find(fold_key(key));
  return found == members_.end() ? nullptr : &found->second.value;
}

std::string Settings::describe(std::string_view key) const { return concat({key, " in ", owner_}); }

std::string Settings::text(std::string_view key) const {
  const hcl::Value* const value = find(key);
  if (value == nullptr) return {};
  if (value->as_string() != nullptr) return *value->as_string();
  if (const auto integer = weak_integer(*value)) return std::to_string(*integer);
  diagnostics_->fail(describe(key) + " must be a string");
  return {};
}

std::vector<std::string> Settings::texts(std::string_view key) const {
  const hcl::Value* const value = find(key);
  if (value == nullptr) return {};
  if (value->as_list() == nullptr) return {text(key)};
  std::vector<std::string> all;
  for (const hcl::Value& element : *value->as_list()) {
    if (element.as_string() != nullptr) all.push_back(*element.as_string());
  }
  if (all.size() != value->as_list()->size())
    diagnostics_->fail(describe(key) + " must be a list of strings");
  return all;
}

bool Settings::flag(std::string_view key) const {
  const hcl::Value* const value = find(key);
  if (value == nullptr) return false;
  if (const auto integer = weak_integer(*value)) return *integer != 0;
  if (value->as_string() != nullptr) {
    if (const Result<bool> truth = base::parse_go_bool(*value->as_string())) return *truth;
  }
  diagnostics_->fail(describe(key) + " must be true or false");
  return false;
}

std::optional<std::int64_t> Settings::number(std::string_view key, std::int64_t max) const {
  const hcl::Value* const value = find(key);
  if (value == nullptr) return std::nullopt;
  const std::optional<std::int64_t> integer = weak_integer(*value);
  if (!integer || *integer > max) {
    diagnostics_->warn(
        concat({describe(key), " must be a number up to ", std::to_string(max), ", so the default applies"}));
    return std::nullopt;
  }
  if (*integer >= 0) return integer;
  diagnostics_->warn(describe(key) + " is negative, so the default applies");
  return std::nullopt;
}

std::optional<Duration> Settings::milliseconds(std::string_view key) const {
  constexpr std::int64_t kMaxMilliseconds = 1'000'000'000'000;
  if (const auto count = number(key, kMaxMilliseconds)) return std::chrono::milliseconds(*count);
  return std::nullopt;
}

std::optional<Duration> Settings::duration(std::string_view key) const {
  const hcl::Value* const value = find(key);
  if (value == nullptr) return std::nullopt;
  if (value->as_string() != nullptr) {
    const auto parsed = base::parse_go_duration(*value->as_string());
    if (parsed && parsed->count() >= 0) return *parsed;
  } else if (const auto nanoseconds = weak_integer(*value); nanoseconds && *nanoseconds >= 0) {
    return Duration(*nanoseconds);
  }
  diagnostics_->fail(describe(key) + " must be a duration such as \"10s\"");
  return std::nullopt;
}

std::string Settings::protocol(std::string_view fallback) const {
  std::string name = base::to_lower(text("protocol"));
  if (name.empty()) name = fallback;
  if (model::is_http_like(name)) return name;
  if (!model::checks::is_one_of(name, {"", "tcp"}))
    diagnostics_->warn(concat({describe("protocol"), ": ", base::go_quote(name), " is treated as tcp"}));
  return "tcp";
}

Settings Settings::block(std::string_view key) const {
  Settings inner(*diagnostics_, describe(key));
  inner.overlay(find(key));
  return inner;
}

std::vector<std::string> Settings::keys() const {
  std::vector<std::string> names;
  names.reserve(members_.size());
  for (const auto& [folded, member] : members_) names.push_back(member.key);
  return names;
}

}  // namespace discovery::envoy
