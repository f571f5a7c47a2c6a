#include "lib/agent/agentless/silence.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

namespace discovery::agentless {
namespace {

/// A journal that no leader continues.
constexpr std::uint64_t kNoLeader = std::numeric_limits<std::uint64_t>::max();

/// Keeps sums from overflowing, whatever a file holds.
Duration bounded_silence(Duration time) { return std::clamp(time, Duration::zero(), Duration::max() / 4); }

}  // namespace

void SilenceJournal::add(std::uint64_t check, Duration before) {
  entries_.push_back({check, before});
  ++listed_;
}

void SilenceJournal::end(std::uint64_t check) {
  if (--listed_ > 0) return entries_.push_back({.check = check, .has_ended = true});
  entries_ = std::vector<SilenceEntry>();
  ++id_;
}

SilencePage SilenceJournal::read(model::JournalPosition from, Duration connected_for) const {
  if (!is_sealed_) return {};
  if (from.journal != id_ || from.offset > entries_.size()) from = {id_, 0};
  const auto rest = std::span(entries_).subspan(from.offset);
  const auto part = rest.first(std::min(rest.size(), kPageSize));
  return {from, {part.begin(), part.end()}, part.size() == rest.size(), connected_for};
}

void SilenceCopy::apply(const SilencePage& page) {
  is_behind_ = false;
  if (page.from.journal == 0) return;
  if (page.from != position_) {
    if (page.from.offset != 0) return;
    incoming_.clear();
    is_replacing_ = true;
  }
  position_ = {page.from.journal, page.from.offset + page.entries.size()};
  for (const SilenceEntry& entry : page.entries) {
    if (entry.has_ended) {
      current_.erase(entry.check);
      incoming_.erase(entry.check);
    } else {
      incoming_[entry.check] = bounded_silence(entry.before);
    }
  }
  is_behind_ = !page.is_last;
  if (is_behind_) return;
  if (std::exchange(is_replacing_, false)) current_ = std::exchange(incoming_, {});
  connected_for_ = bounded_silence(page.connected_for);
}

Duration SilenceCopy::silence_of(std::uint64_t check) const {
  const auto found = current_.find(check);
  return found != current_.end() ? found->second + connected_for_ : Duration::zero();
}

SilencePage SilenceCopy::snapshot() const {
  SilencePage page{{kNoLeader, 0}, {}, true, connected_for_};
  page.entries.reserve(current_.size());
  for (const auto& [check, before] : current_) page.entries.push_back({check, before});
  return page;
}

void SilenceCopy::clear() { apply({{kNoLeader, 0}, {}, true, {}}); }

}  // namespace discovery::agentless
