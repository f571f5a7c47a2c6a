#include "lib/agent/remote/stream_lines.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <optional>
#include <utility>

#include "lib/agent/remote/answers.h"

namespace discovery::remote {
namespace {

/// Always the last member. It cannot occur earlier in a line, because strings escape their quotes.
constexpr std::string_view kValueMember = R"(,"value":)";

struct LineHead {
  std::string stream;
  std::uint64_t watch = 0;
  std::string version;
  Index index = 0;
  bool no_leader = false;
  std::uint64_t last_contact = 0;
  bool filtered = false;
  bool whole = false;
  std::vector<std::vector<std::uint64_t>> edits;
  std::string error;
  std::int64_t status = 0;
  bool ended = false;
};
template <class Archive>
void describe(Archive& archive, LineHead& head) {
  archive.field("stream", head.stream);
  archive.field("watch", head.watch);
  archive.field("version", head.version);
  archive.field("index", head.index);
  archive.field("no_leader", head.no_leader);
  archive.field("last_contact", head.last_contact);
  archive.field("filtered", head.filtered);
  archive.field("whole", head.whole);
  archive.field("edits", head.edits);
  archive.field("error", head.error);
  archive.field("status", head.status);
  archive.field("ended", head.ended);
}

/// The texts of the elements of a valid JSON array; none for null.
std::vector<std::string_view> json_elements(std::string_view array) {
  std::vector<std::string_view> elements;
  std::size_t depth = 0;
  std::size_t begin = 0;
  bool in_string = false;
  for (std::size_t at = 0; at < array.size(); ++at) {
    const char c = array[at];
    if (in_string) {
      if (c == '\\') ++at;
      in_string = c != '"';
    } else if (c == '"') {
      in_string = true;
    } else if (c == '[' || c == '{') {
      if (++depth == 1) begin = at + 1;
    } else if (depth == 1 && (c == ',' || c == ']')) {
      const std::string_view element = array.substr(begin, at - begin);
      if (element.find_first_not_of(" \t\r\n") != std::string_view::npos) elements.push_back(element);
      begin = at + 1;
    } else if (c == ']' || c == '}') {
      --depth;
    }
  }
  return elements;
}

}  // namespace

Result<StreamLine> parse_stream_line(std::string text) {
  StreamLine line;
  if (const std::size_t at = text.find(kValueMember); at != std::string::npos) {
    if (text.back() != '}') return makes_no_sense("a line of the watch stream is incomplete");
    std::string value = std::exchange(text, text.substr(0, at) + '}');
    value.pop_back();
    value.erase(0, at + kValueMember.size());
    line.value = std::make_shared<const std::string>(std::move(value));
  }
  LineHead head;
  if (Status status = read(text, head); !status.ok()) return status;
  if (line.value && head.version.empty()) return makes_no_sense("a value in the watch stream has no version");
  for (const std::vector<std::uint64_t>& edit : head.edits) {
    if (edit.size() != 3) return makes_no_sense("an edit must have three numbers");
    line.edits.push_back({edit[0], edit[1], edit[2]});
  }
  line.stream = std::move(head.stream);
  line.watch = head.watch;
  line.version = std::move(head.version);
  constexpr std::uint64_t kMaxContact = 1'000'000'000'000;
  line.meta = {.index = std::max<Index>(head.index, 1),
               .last_contact = std::chrono::milliseconds(std::min(head.last_contact, kMaxContact)),
               .known_leader = !head.no_leader,
               .filtered_by_acls = head.filtered};
  line.whole = head.whole;
  line.ended = head.ended;
  if (!head.error.empty() || head.ended) {
    const int status = head.status >= 400 && head.status < 600 ? static_cast<int>(head.status) : 500;
    line.error = failure_of({.status = status, .body = std::move(head.error)}, false);
  }
  return line;
}

Result<StreamLine> LineReader::overlong_line() const {
  constexpr std::string_view kStart = R"({"watch":)";
  StreamLine line;
  if (line_.starts_with(kStart))
    std::from_chars(line_.data() + kStart.size(), line_.data() + line_.size(), line.watch);
  if (line.watch == 0) return makes_no_sense("a line of the watch stream is too long");
  line.error = {Code::kResourceExhausted,
                "the response is longer than " + std::to_string(max_line_) + " bytes"};
  return line;
}

bool LineReader::add(std::string_view bytes, const Take& take) {
  while (!bytes.empty()) {
    const std::size_t end = bytes.find('\n');
    const bool complete = end != std::string_view::npos;
    if (!skipping_) line_ += bytes.substr(0, std::min(end, max_line_ + 1 - line_.size()));
    bytes.remove_prefix(complete ? end + 1 : bytes.size());
    if (line_.size() > max_line_) {
      Result<StreamLine> failure = overlong_line();
      std::string().swap(line_);
      skipping_ = true;
      if (!take(std::move(failure))) return false;
    }
    if (!complete) break;
    skipping_ = false;
    if (!line_.empty() && !take(parse_stream_line(std::exchange(line_, {})))) return false;
  }
  return true;
}

Result<model::Value> apply_edits(const model::Value& before, const std::vector<model::ListEdit>& edits,
                                 model::Value inserted) {
  return std::visit(
      [&]<class List>(const List& rows) -> Result<model::Value> {
        if constexpr (model::EditableList<List>) {
          if (List* const added = std::get_if<List>(&inserted)) {
            if (std::optional<List> after = model::edit_list(rows, edits, *added))
              return model::Value(*std::move(after));
          }
        }
        return makes_no_sense("the edits do not fit the previous result");
      },
      before);
}

std::string apply_edits_to_json(std::string_view before, const std::vector<model::ListEdit>& edits,
                                std::string_view inserted) {
  std::string json = "[";
  json.reserve(before.size() + inserted.size());
  const auto rows = model::edit_list(json_elements(before), edits, json_elements(inserted));
  for (const std::string_view row : rows.value_or(std::vector<std::string_view>())) {
    if (json.size() > 1) json += ',';
    json += row;
  }
  return json + ']';
}

}  // namespace discovery::remote
