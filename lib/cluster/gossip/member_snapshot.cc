#include "lib/cluster/gossip/member_snapshot.h"

#include <utility>

#include "lib/foundation/base/go_number.h"

namespace discovery::gossip {
namespace {

/// Takes `prefix` off a line that begins with it.
bool take_prefix(std::string_view& line, std::string_view prefix) {
  if (!line.starts_with(prefix)) return false;
  line.remove_prefix(prefix.size());
  return true;
}

}  // namespace

MemberSnapshot MemberSnapshot::parse(std::string_view text, bool rejoin_after_leave) {
  MemberSnapshot snapshot;
  const std::pair<std::string_view, std::uint64_t*> clocks[] = {{"clock: ", &snapshot.clock},
                                                                {"event-clock: ", &snapshot.event_clock},
                                                                {"query-clock: ", &snapshot.query_clock}};
  // A line without its end was not written to the end.
  for (std::size_t end = 0; (end = text.find('\n')) != std::string_view::npos; text.remove_prefix(end + 1)) {
    std::string_view line = text.substr(0, end);
    if (line == "leave" && !rejoin_after_leave) {
      snapshot.alive.clear();
      snapshot.clock = snapshot.event_clock = snapshot.query_clock = 0;
    } else if (take_prefix(line, "alive: ")) {
      const std::size_t space = line.rfind(' ');  // names may have spaces, addresses have none
      if (space != std::string_view::npos)
        snapshot.alive[std::string(line.substr(0, space))] = line.substr(space + 1);
    } else if (take_prefix(line, "not-alive: ")) {
      snapshot.alive.erase(std::string(line));
    }
    for (const auto& [prefix, clock] : clocks) {
      if (!take_prefix(line, prefix)) continue;
      if (const auto time = base::parse_go_uint(line, 10); time.ok()) *clock = *time;
    }
  }
  return snapshot;
}

std::string MemberSnapshot::to_text() const {
  std::string text;
  for (const auto& [name, address] : alive) text += "alive: " + name + " " + address + "\n";
  text += "clock: " + std::to_string(clock) + "\n";
  text += "event-clock: " + std::to_string(event_clock) + "\n";
  return text + "query-clock: " + std::to_string(query_clock) + "\n";
}

}  // namespace discovery::gossip
