#include "lib/frontend/proxy/settings.h"

#include <cmath>
#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"

namespace discovery::proxy {
namespace {

std::string fold_key(std::string_view key) {
  std::string folded = base::to_lower(key);
  std::erase(folded, '_');
  return folded;
}

}  // namespace

Settings::Settings(const codec::Opaque& config, std::string owner, Warnings& warnings)
    : owner_(std::move(owner)), warnings_(warnings) {
  if (config.empty() || config.json == "null") return;
  const Result<hcl::Value> parsed = hcl::parse_json(config.json);
  const hcl::Value* value = parsed.ok() ? &*parsed : nullptr;
  // Consul stores an HCL block as a list of one object.
  if (value != nullptr && value->as_list() != nullptr && value->as_list()->size() == 1)
    value = &value->as_list()->front();
  if (value == nullptr || value->as_object() == nullptr) {
    warnings_.insert(owner_ + ": the configuration must be an object; using the defaults");
    return;
  }
  for (const hcl::Member& member : *value->as_object()) {
    if (!member.value.is_null()) unread_.insert_or_assign(fold_key(member.key), member);
  }
}

std::string Settings::text(std::string_view key, std::string fallback) {
  const hcl::Value value = take(key);
  if (value.as_string() != nullptr && !value.as_string()->empty()) return *value.as_string();
  if (value.as_string() == nullptr && !value.is_null()) report_invalid(key, value, "a string");
  return fallback;
}

std::uint32_t Settings::number(std::string_view key, std::uint32_t fallback, std::uint32_t max) {
  const hcl::Value value = take(key);
  if (value.is_null()) return fallback;
  const Result<double> parsed =
      base::parse_go_float(value.as_string() != nullptr ? *value.as_string() : hcl::to_json(value));
  if (parsed.ok() && *parsed >= 0 && *parsed <= max && std::trunc(*parsed) == *parsed)
    return *parsed == 0 ? fallback : static_cast<std::uint32_t>(*parsed);
  report_invalid(key, value, "an integer from 0 to " + std::to_string(max));
  return fallback;
}

Duration Settings::milliseconds(std::string_view key, Duration fallback) {
  const std::uint32_t count = number(key);
  return count == 0 ? fallback : std::chrono::milliseconds(count);
}

Settings Settings::object(std::string_view key) {
  return {{hcl::to_json(take(key))}, owner_ + ": " + std::string(key), warnings_};
}

void Settings::report_unread() {
  for (const auto& [folded, member] : unread_)
    warnings_.insert(owner_ + ": " + base::go_quote(member.key) + " has no effect in the built-in proxy");
}

hcl::Value Settings::take(std::string_view key) {
  auto node = unread_.extract(fold_key(key));
  return node ? std::move(node.mapped().value) : hcl::Value();
}

void Settings::report_invalid(std::string_view key, const hcl::Value& value, const std::string& expected) {
  warnings_.insert(owner_ + ": " + std::string(key) + " must be " + expected + ", not " +
                   hcl::to_json(value) + "; using the default");
}

}  // namespace discovery::proxy
