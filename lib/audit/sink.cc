#include "lib/audit/sink.h"

#include <charconv>
#include <chrono>
#include <climits>
#include <cstdint>
#include <string>
#include <string_view>

#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/strings.h"

namespace discovery::audit {
namespace {

/// JSON that was converted from HCL has a list around each block.
const hcl::Value& unwrapped(const hcl::Value& value) {
  const hcl::Value::List* list = value.as_list();
  return list != nullptr && list->size() == 1 ? list->front() : value;
}

Status require_word(const hcl::Value& value, std::string_view only) {
  if (value.as_string() != nullptr && *value.as_string() == only) return {};
  return invalid_argument("only " + base::go_quote(only) + " is supported");
}

template <class Number>
Status read_count(const hcl::Value& value, std::int64_t most, Number& out) {
  const std::int64_t* number = value.as_int();
  if (number == nullptr || *number < 0 || *number > most)
    return invalid_argument("must be a whole number, 0 or more");
  out = static_cast<Number>(*number);
  return {};
}

Status read_setting(std::string_view name, const hcl::Value& value, LogFile::Options& file) {
  if (name == "type") return require_word(value, "file");
  if (name == "format") return require_word(value, "json");
  if (name == "delivery_guarantee") return require_word(value, "best-effort");
  if (name == "rotate_bytes") return read_count(value, INT64_MAX, file.max_bytes);
  if (name == "rotate_max_files") return read_count(value, INT_MAX, file.max_files);
  const std::string text = value.as_string() != nullptr ? *value.as_string() : std::string();
  if (name == "path") {
    file.path = text;
    const bool valid = !text.empty() && text.back() != '/' && text.find('\0') == std::string::npos;
    return valid ? Status() : invalid_argument("must name a file");
  }
  if (name == "rotate_duration") {
    const Result<Duration> age = base::parse_go_duration(text);
    if (!age.ok() || *age < std::chrono::seconds(1))
      return invalid_argument("must be a duration of at least 1s, such as \"24h\"");
    file.max_age = *age;
    return {};
  }
  if (name != "mode") return invalid_argument("is not a setting of a sink");
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), file.mode, 8);
  const bool valid = error == std::errc() && end == text.data() + text.size() && file.mode <= 0777 &&
                     (file.mode & 0200) != 0;
  return valid
             ? Status()
             : invalid_argument("must be octal digits in quotes that let the owner write, such as \"0600\"");
}

}  // namespace

Result<LogFile::Options> read_sink(const hcl::Value& sinks) {
  const hcl::Value::Object* named = unwrapped(sinks).as_object();
  const hcl::Value::Object* settings =
      named != nullptr && named->size() == 1 ? unwrapped(named->front().value).as_object() : nullptr;
  if (settings == nullptr)
    return invalid_argument(
        R"(audit.sink: the audit log needs exactly one block sink "NAME" { path = "FILE" })");
  LogFile::Options file{.path = {}, .mode = 0600, .waits = false};
  for (const auto& [name, value] : *settings) {
    if (Status status = read_setting(name, value, file); !status.ok())
      return invalid_argument("audit.sink." + named->front().key + "." + name + ": " + status.message());
  }
  if (file.path.empty())
    return invalid_argument("audit.sink." + named->front().key + ".path: must name a file");
  return file;
}

}  // namespace discovery::audit
