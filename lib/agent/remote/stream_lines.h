#pragma once

/// \file
/// Reads the lines of GET /v1/watch (docs/reference/watch-stream.md), and applies their edits. Pure. Errors
/// are kUnavailable, as for any response that is not what was asked for.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/model/list_edit.h"

namespace discovery::remote {

struct StreamLine {
  std::string stream{};     ///< only in the first line
  std::uint64_t watch = 0;  ///< in all others
  std::string version{};
  Meta meta{};
  bool whole = false;
  std::vector<model::ListEdit> edits{};
  std::shared_ptr<const std::string> value{};  ///< JSON; null if the line has no version
  Status error{};
  bool ended = false;
};

Result<StreamLine> parse_stream_line(std::string text);

/// Splits the bytes of a stream into lines, and skips heartbeats.
class LineReader {
 public:
  /// Returns whether to read on.
  using Take = std::function<bool(Result<StreamLine>)>;

  /// A longer line becomes the error kResourceExhausted of its watch.
  explicit LineReader(std::size_t max_line) : max_line_(max_line) {}

  /// Calls `take` with each line that `bytes` completes. Returns false once `take` has.
  bool add(std::string_view bytes, const Take& take);

 private:
  Result<StreamLine> overlong_line() const;

  std::size_t max_line_;
  std::string line_;
  bool skipping_ = false;  // the rest of an overlong line
};

/// The list that `edits` make of `before`.
Result<model::Value> apply_edits(const model::Value& before, const std::vector<model::ListEdit>& edits,
                                 model::Value inserted);

/// The same for the texts of two JSON arrays. REQUIRES: apply_edits() has succeeded with their values.
std::string apply_edits_to_json(std::string_view before, const std::vector<model::ListEdit>& edits,
                                std::string_view inserted);

}  // namespace discovery::remote
