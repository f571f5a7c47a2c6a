#include "lib/frontend/envoy/matchers.h"

#include "lib/foundation/base/strings.h"

namespace discovery::envoy {

std::string escape_regex(std::string_view text) {
  constexpr std::string_view kSpecial = R"(\.+*?()|[]{}^$)";
  std::string escaped;
  for (const char c : text) {
    if (kSpecial.find(c) != std::string_view::npos) escaped.push_back('\\');
    escaped.push_back(c);
  }
  return escaped;
}

Json string_matcher(std::string_view kind, std::string_view value, bool ignore_case) {
  if (kind == "regex") return {{"safe_regex", {{"regex", concat({ignore_case ? "(?i)" : "", value})}}}};
  return {{kind, value}, {"ignore_case", when(ignore_case, true)}};
}

Json named_matcher(std::string_view name, std::string_view kind, std::string_view value, bool ignore_case) {
  if (kind == "present" || (value.empty() && kind != "exact"))
    return {{"name", name}, {"present_match", true}};
  return {{"name", name}, {"string_match", string_matcher(kind, value, ignore_case)}};
}

Json named_matcher(const model::Part& condition, bool apply_invert) {
  const auto has = [&](std::string_view field) {
    return condition.shape()->find(field) != nullptr && condition.has(field);
  };
  std::string_view kind = "Present";
  for (const std::string_view field : {"Contains", "Suffix", "Prefix", "Regex", "Exact"}) {
    if (has(field)) kind = field;
  }
  return named_matcher(condition.text("Name"), base::to_lower(kind), condition.text(kind), has("IgnoreCase"))
      .set("invert_match", when(apply_invert && has("Invert"), true));
}

Json method_matcher(const std::vector<std::string_view>& methods) {
  std::string pattern;
  for (const std::string_view method : methods)
    pattern.append(pattern.empty() ? "" : "|").append(escape_regex(method));
  return when(!pattern.empty(), named_matcher(":method", "regex", pattern));
}

PathCondition path_condition(const model::Part& http) {
  if (http.has("PathExact")) return {"exact", http.text("PathExact")};
  if (http.has("PathPrefix")) return {"prefix", http.text("PathPrefix")};
  return {"regex", http.text("PathRegex")};
}

Json route_match(PathCondition path, bool ignore_case) {
  if (path.value.empty()) return {{"prefix", "/"}};
  if (path.kind == "regex") return string_matcher(path.kind, path.value, ignore_case);
  return {{path.kind == "exact" ? "path" : "prefix", path.value},
          {"case_sensitive", when(ignore_case, false)}};
}

}  // namespace discovery::envoy
