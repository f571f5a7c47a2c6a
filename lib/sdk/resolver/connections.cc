#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <map>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

#include <discovery/connections.h>

#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/base/thrown.h"

namespace discovery::inline v0::detail {
namespace {

/// The objects that are in only one of two views.
struct ViewDifference {
  std::vector<const Instance*> added, removed;

  /// Consecutive views share their unchanged instances, so comparing addresses is enough.
  void add(const Instances& before, const Instances& after) {
    const auto [old_begin, new_begin] =
        std::mismatch(before.begin(), before.end(), after.begin(), after.end());
    const auto [old_end, new_end] = std::mismatch(before.rbegin(), std::reverse_iterator(old_begin),
                                                  after.rbegin(), std::reverse_iterator(new_begin));
    const auto old_ones = sorted(old_begin, old_end.base());
    const auto new_ones = sorted(new_begin, new_end.base());
    std::ranges::set_difference(new_ones, old_ones, std::back_inserter(added));
    std::ranges::set_difference(old_ones, new_ones, std::back_inserter(removed));
  }

  static std::vector<const Instance*> sorted(Instances::const_iterator from, Instances::const_iterator to) {
    std::vector<const Instance*> addresses;
    for (; from != to; ++from)
      if (*from) addresses.push_back(from->get());
    std::ranges::sort(addresses);
    return addresses;
  }
};

}  // namespace

struct ConnectionTable::State {
  using Key = std::tuple<std::uint64_t, std::uint16_t, std::string>;
  struct Entry {
    std::size_t listings = 0;      ///< in `views`
    std::shared_ptr<void> object;  ///< null until it is used
  };
  using Objects = std::map<Key, Entry>;
  using Views = std::vector<std::shared_ptr<const Instances>>;

  State(std::vector<Resolver::Source> from, Open opener)
      : sources(std::move(from)), open(std::move(opener)), views(sources.size()) {}

  /// In a forked child, closing a connection could shut down the parent's.
  static void destroy(const State* state) {
    if (!state->process.inherited()) delete state;
  }

  static Key key_of(const Instance& instance) {
    return {ticket_of(instance), instance.port, instance.address};
  }

  /// Brings `objects` up to date with the sources. Sources and destructors run without the lock.
  void follow() {
    const std::uint64_t reading = ++readings;
    Views latest;
    latest.reserve(sources.size());
    for (const Resolver::Source& source : sources) {
      try {
        latest.push_back(source().value);
      } catch (...) {  // The resolver reports this to the calls that need the source.
        latest.emplace_back();
      }
    }
    Objects departed;
    const std::lock_guard lock(mutex);
    if (reading < applied) return;
    applied = reading;
    if (latest == views) return;
    const Instances none;
    ViewDifference difference;
    for (std::size_t i = 0; i < views.size(); ++i)
      if (views[i] != latest[i]) difference.add(views[i] ? *views[i] : none, latest[i] ? *latest[i] : none);
    const auto added = entries_of(difference.added);
    const auto removed = entries_of(difference.removed);
    // Nothing throws from here on, so the counts stay consistent with `views`.
    for (const auto& entry : added) ++entry->second.listings;
    for (const auto& entry : removed)
      if (--entry->second.listings == 0) departed.insert(objects.extract(entry));
    views.swap(latest);
  }

  std::vector<Objects::iterator> entries_of(const std::vector<const Instance*>& instances) {
    std::vector<Objects::iterator> entries;
    entries.reserve(instances.size());
    for (const Instance* instance : instances)
      entries.push_back(objects.try_emplace(key_of(*instance)).first);
    return entries;
  }

  const std::vector<Resolver::Source> sources;
  const Open open;
  const base::ForkMark process;
  std::atomic<std::uint64_t> readings = 0;
  std::mutex mutex;           ///< guards all below
  std::uint64_t applied = 0;  ///< the latest reading, so that a slow thread cannot restore an old view
  Views views;
  Objects objects;  ///< an entry for each instance of `views`
};

ConnectionTable::ConnectionTable(Resolver resolver, Open open)
    : state_(new State(resolver.sources(), std::move(open)), State::destroy),
      resolver_(std::make_shared<Resolver>(std::move(resolver))) {
  if (!resolver_->watch_) return;
  resolver_->watch_->on_change([weak = std::weak_ptr(state_)](const Result<Update<Instances>>& /*update*/) {
    if (const auto state = weak.lock()) state->follow();
  });
}

Result<std::shared_ptr<void>> ConnectionTable::get(const Instance& instance) const {
  if (state_->process.inherited()) return resolver_->status();
  if (!state_->open) return invalid_argument("Connections: open must not be empty");
  state_->follow();
  const State::Key key = State::key_of(instance);
  {
    const std::lock_guard lock(state_->mutex);
    const auto found = state_->objects.find(key);
    if (found != state_->objects.end() && found->second.object) return found->second.object;
  }
  std::shared_ptr<void> made;
  try {
    auto opened = state_->open(instance);
    if (!opened.ok()) return opened;
    made = *std::move(opened);
  } catch (...) {
    return base::thrown();
  }
  if (!made) return Status(Code::kInternal, "Connections: open returned null");
  const std::lock_guard lock(state_->mutex);
  const auto found = state_->objects.find(key);
  if (found == state_->objects.end()) return made;
  if (!found->second.object) found->second.object = made;
  return found->second.object;
}

std::size_t ConnectionTable::size() const {
  if (state_->process.inherited()) return 0;
  state_->follow();
  const std::lock_guard lock(state_->mutex);
  std::size_t count = 0;
  for (const auto& [key, entry] : state_->objects) count += entry.object ? 1U : 0U;
  return count;
}

}  // namespace discovery::inline v0::detail
