#include "tests/unit/simulation/cluster/register_history.h"

#include <map>

namespace discovery::node {
namespace {

std::string describe_operation(const Operation& operation) {
  return operation.what + (operation.kind == Operation::Kind::kWrite ? " wrote \"" : " returned \"") +
         operation.value + "\" in [" + std::to_string(operation.began) + ", " +
         (operation.ended == Operation::kOpen ? "unknown" : std::to_string(operation.ended)) + "]";
}

}  // namespace

/// Gibbons and Korach, "Testing Shared Memories" (1997): a value holds the register from the first end to the
/// last beginning of its operations. No two may at a time, and none may have to come and go meanwhile.
std::string find_violation(const std::vector<Operation>& history) {
  struct Zone {
    const Operation *write, *first_end, *last_begin;
  };
  const Operation initial{Operation::Kind::kWrite, "", -1, -1, "the start"};
  std::map<std::string, Zone> zones = {{"", {&initial, &initial, &initial}}};
  for (const Operation& each : history)
    if (each.kind == Operation::Kind::kWrite) zones[each.value] = {&each, &each, &each};
  for (const Operation& each : history) {
    const auto found = zones.find(each.value);
    if (found == zones.end() || each.ended < found->second.write->began)
      return describe_operation(each) + ", which was refused or not yet written";
    Zone& zone = found->second;
    // A stale read proves that its value was committed, but not that it was still current.
    if (each.ended < zone.first_end->ended) zone.first_end = &each;
    if (each.kind != Operation::Kind::kStaleRead && each.began > zone.last_begin->began)
      zone.last_begin = &each;
  }
  const auto precedes = [](const Zone& a, const Zone& b) { return a.first_end->ended < b.last_begin->began; };
  for (const auto& [value, a] : zones) {
    for (const auto& [other, b] : zones) {
      if (value == other || b.first_end->ended < a.first_end->ended || !precedes(a, b) || !precedes(b, a))
        continue;
      return describe_operation(*a.last_begin) + ", but " + describe_operation(*b.first_end) + ", after " +
             describe_operation(*a.first_end);
    }
  }
  return {};
}

}  // namespace discovery::node
