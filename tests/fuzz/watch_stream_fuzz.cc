// The lines of a watch stream as the client reads them, and the edits that the agent computes.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/agent/remote/answers.h"
#include "lib/agent/remote/stream_lines.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/http/live/difference.h"

namespace discovery {
namespace {

void require(bool condition) {
  if (!condition) std::abort();
}

/// Follows the stream in pieces of `size` bytes, and returns what it leads to.
std::string follow(std::string_view input, std::size_t size) {
  const model::Query query = model::ListKeys{};
  model::Value value = model::Names();
  std::string json = "[]";
  const auto take = [&](const Result<remote::StreamLine>& line) {
    if (!line.ok() || !line->value) return line.ok();
    Result<model::Value> next = remote::decode_answer(query, 200, *line->value);
    if (next.ok() && !line->whole) next = remote::apply_edits(value, line->edits, *std::move(next));
    if (!next.ok()) return false;
    value = *std::move(next);
    json = line->whole ? *line->value : remote::apply_edits_to_json(json, line->edits, *line->value);
    const Result<model::Value> saved = remote::decode_answer(query, 200, json);
    require(saved.ok() && std::get<model::Names>(*saved) == std::get<model::Names>(value));
    return true;
  };
  remote::LineReader reader(256);
  for (std::size_t at = 0; at < input.size(); at += size) {
    if (!reader.add(input.substr(at, size), take)) break;
  }
  return json;
}

/// The words of each half are a list; the difference must lead from one to the other.
void check_difference(std::string_view input) {
  const auto words = [](std::string_view text) {
    model::Names names;
    for (const std::string_view word : base::split(text, ' ')) names.emplace_back(word);
    return names;
  };
  const model::Value before = words(input.substr(0, input.size() / 2));
  const model::Names after = words(input.substr(input.size() / 2));
  const auto difference = http::live::find_difference(before, after, http::render_as<model::Names>);
  if (!difference) return;
  const Result<model::Value> result = remote::apply_edits(before, difference->edits, difference->inserted);
  require(result.ok() && std::get<model::Names>(*result) == after);
}

}  // namespace
}  // namespace discovery

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  discovery::require(discovery::follow(input, 3) == discovery::follow(input, size + 1));
  discovery::check_difference(input);
  return 0;
}
