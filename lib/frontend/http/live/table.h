#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace discovery::http::live {

/// The rows that one question has an answer in, each under a key, as JSON; and what has changed between one
/// look at them and the next. Rows that are as they were are not written again. Pure. Threads: not shared.
class Table {
 public:
  /// What is more than this is left out, and counted.
  static constexpr std::size_t kMaxRows = 20'000;

  /// Begins a look: all rows that there are now are named with row(), then end().
  void begin();
  /// A row that there is. `stamp` is another one whenever its JSON is; returns where that is to be written
  /// to, or null if the row is as it was, or too many.
  std::string* row(std::string_view key, std::uint64_t stamp);
  /// Like row(), for a row that has no index to derive a stamp from.
  void set(std::string_view key, std::string json);
  /// Records that ACLs hide rows from this look.
  void mark_filtered() noexcept { filtered_ = true; }
  /// Ends the look. What has changed since the one before, as members of a JSON object: "rows" with the new
  /// JSON by key, "gone" with the keys of those that are no more. Empty: nothing has.
  std::string end();

  /// All rows, as end() would give them to one who knows none.
  std::string whole() const;
  /// Forgets all rows.
  void clear() { *this = Table(); }
  std::size_t size() const noexcept { return rows_.size(); }

 private:
  struct Row {
    std::uint64_t stamp = 0;
    std::uint64_t look = 0;  ///< the latest one that it was seen in
    std::string json{};
  };
  using Rows = std::map<std::string, Row, std::less<>>;

  void end_members(std::string& out) const;

  Rows rows_;
  std::vector<Rows::iterator> changed_;
  std::uint64_t look_ = 0;
  std::size_t seen_ = 0;
  std::size_t left_out_ = 0;
  std::size_t left_out_before_ = 0;
  bool filtered_ = false;
  bool filtered_before_ = false;
};

/// Makes a stamp of what a row is made from, one value after the other.
class Stamp {
 public:
  Stamp& add(std::uint64_t value) noexcept {
    constexpr std::uint64_t kOdd = 0x9E3779B97F4A7C15;
    constexpr int kHalf = 32;
    value_ = (value_ ^ value) * kOdd;
    value_ ^= value_ >> kHalf;
    return *this;
  }
  std::uint64_t value() const noexcept { return value_; }

 private:
  std::uint64_t value_ = 1;
};

}  // namespace discovery::http::live
