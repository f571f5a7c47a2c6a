#include "lib/frontend/envoy/parts.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/digest.h"

namespace discovery::envoy {
namespace {

// A part is kBegin KEY LABEL kValue VALUE kFallback FALLBACK kEnd. JSON text has no control characters.
constexpr char kBegin = '\x01', kValue = '\x02', kFallback = '\x03', kEnd = '\x04';
constexpr std::string_view kMarks = "\x01\x02\x03\x04";
constexpr std::size_t kKeyDigits = 24;

class PartRenderer {
 public:
  PartRenderer(std::string_view text, const std::set<std::string>& off) : rest_(text), off_(off) {}

  Rendering run() && {
    copy_until_mark(true);
    return std::move(result_);
  }

 private:
  /// Reads up to and including the next mark of the enclosing part. The generators bound the depth.
  void copy_until_mark(bool shown) {
    while (true) {
      const std::size_t at = std::min(rest_.find_first_of(kMarks), rest_.size());
      std::string_view text = rest_.substr(0, at);
      if (text.starts_with(',') && result_.json.ends_with('[')) text.remove_prefix(1);  // see leave_out()
      if (shown) result_.json += text;
      const bool begins = at < rest_.size() && rest_[at] == kBegin;
      rest_.remove_prefix(std::min(at + 1, rest_.size()));
      if (!begins) return;
      read_part(shown);
    }
  }

  void read_part(bool shown) {
    const std::size_t head = rest_.find(kValue);
    const std::string key(rest_.substr(0, kKeyDigits));
    result_.labels.try_emplace(key, rest_.substr(kKeyDigits, head - kKeyDigits));
    rest_.remove_prefix(head + 1);
    const bool on = !off_.contains(key);
    if (shown && on && seen_.insert(key).second) result_.included.push_back(key);
    copy_until_mark(shown && on);
    if (shown && !on && rest_.starts_with(kEnd)) leave_out();
    copy_until_mark(shown && !on);
  }

  /// A member becomes null, which protobuf reads as unset. An element takes the comma before it with it, or
  /// as the first one the comma after it.
  void leave_out() {
    if (result_.json.ends_with(':')) {
      result_.json += "null";
    } else if (result_.json.ends_with(',')) {
      result_.json.pop_back();
    }
  }

  std::string_view rest_;
  const std::set<std::string>& off_;
  std::set<std::string> seen_;
  Rendering result_;
};

}  // namespace

PartName::PartName(std::string description, std::string_view setting)
    : key(base::sha256_hex(description + '\0' + std::string(setting)).substr(0, kKeyDigits)),
      label(std::move(description)) {
  std::erase_if(label, [](char c) { return kMarks.find(c) != std::string_view::npos; });
}

Json switchable(const PartName& part, const Json& value, const Json& fallback) {
  if (value.absent()) return {};
  return Json::from_text(kBegin + part.key + part.label + kValue + value.text() + kFallback +
                         fallback.text() + kEnd);
}

bool has_parts(std::string_view text) { return text.find(kBegin) != std::string_view::npos; }

Rendering render_parts(std::string_view text, const std::set<std::string>& off) {
  return PartRenderer(text, off).run();
}

}  // namespace discovery::envoy
