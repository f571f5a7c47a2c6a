#include "lib/model/log/clock_entry.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <system_error>

namespace discovery::model {

LogTime ClockEntry::offset_at(Index index) const {
  const auto jump =
      std::find_if(jumps.rbegin(), jumps.rend(), [index](const Jump& one) { return one.index < index; });
  return jump == jumps.rend() ? LogTime::zero() : jump->offset;
}

LogTime ClockEntry::wall_time(LogTime logged, Index index) const {
  return logged == LogTime::zero() ? logged : std::max(logged + offset_at(index), LogTime(1));
}

void ClockEntry::add(Jump jump) {
  while (!jumps.empty() && jumps.back().index >= jump.index) jumps.pop_back();
  if (jumps.size() == kMaxJumps) {
    const auto step = [this](const Jump& one) { return std::chrono::abs(one.offset - offset_at(one.index)); };
    jumps.erase(std::min_element(jumps.begin(), jumps.end(),
                                 [&](const Jump& a, const Jump& b) { return step(a) < step(b); }));
  }
  jumps.push_back(jump);
}

std::string ClockEntry::to_string() const {
  std::string text = std::to_string(time.count());
  for (const Jump& jump : jumps)
    text += " " + std::to_string(jump.index) + ":" + std::to_string(jump.offset.count());
  return text;
}

ClockEntry ClockEntry::parse(std::string_view text) {
  const auto take = [&text](std::string_view separator, auto& number) {
    if (!text.starts_with(separator)) return false;
    const auto [end, error] =
        std::from_chars(text.data() + separator.size(), text.data() + text.size(), number);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return error == std::errc();
  };
  std::uint32_t seconds = 0;
  if (!take("", seconds)) return {};
  ClockEntry entry{LogTime(seconds)};
  Index index = 0;
  LogTime::rep offset = 0;
  while (entry.jumps.size() < kMaxJumps && take(" ", index) && take(":", offset))
    entry.add({index, std::clamp(LogTime(offset), -kMaxTime, kMaxTime)});
  return entry;
}

}  // namespace discovery::model
