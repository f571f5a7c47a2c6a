#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace discovery::gossip {

/// What a member remembers over a restart, in the text of Serf's snapshot files: whom it could join again,
/// and which events are over. Pure.
struct MemberSnapshot {
  std::map<std::string, std::string> alive{};  ///< name and "address:port"
  std::uint64_t clock = 0, event_clock = 0, query_clock = 0;

  /// Reads a file, of which each line changes what those before it say. Who has left remembers nothing,
  /// unless `rejoin_after_leave`. Lines that are not known are passed over.
  static MemberSnapshot parse(std::string_view text, bool rejoin_after_leave);
  /// The shortest file that says the same.
  std::string to_text() const;
  friend bool operator==(const MemberSnapshot&, const MemberSnapshot&) = default;
};

/// The last line of who has left.
inline constexpr std::string_view kLeaveLine = "leave\n";

}  // namespace discovery::gossip
