#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

#include <discovery/connections.h>

#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/base/thrown.h"

namespace discovery::inline v0::detail {

struct ConnectionTable::State {
  using Key = std::tuple<std::uint64_t, std::uint16_t, std::string>;
  using Objects = std::map<Key, std::shared_ptr<void>>;
  using Views = std::vector<std::shared_ptr<const Instances>>;

  State(std::vector<Resolver::Source> from, Open opener)
      : sources(std::move(from)), open(std::move(opener)) {}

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
    Objects other;
    const std::lock_guard lock(mutex);
    if (reading < applied) return;
    applied = reading;
    if (latest == views) return;
    for (const auto& view : latest) {
      if (!view) continue;
      for (const auto& instance : *view)
        if (instance) other.try_emplace(key_of(*instance));
    }
    for (auto& [key, object] : other)
      if (const auto kept = objects.find(key); kept != objects.end()) object = std::move(kept->second);
    objects.swap(other);
    views.swap(latest);
  }

  const std::vector<Resolver::Source> sources;
  const Open open;
  const base::ForkMark process;
  std::atomic<std::uint64_t> readings = 0;
  std::mutex mutex;           ///< guards all below
  std::uint64_t applied = 0;  ///< the latest reading, so that a slow thread cannot restore an old view
  Views views;
  Objects objects;  ///< an entry for each instance of `views`; null until it is used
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
    if (found != state_->objects.end() && found->second) return found->second;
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
  if (!found->second) found->second = made;
  return found->second;
}

std::size_t ConnectionTable::size() const {
  if (state_->process.inherited()) return 0;
  state_->follow();
  const std::lock_guard lock(state_->mutex);
  std::size_t count = 0;
  for (const auto& [key, object] : state_->objects) count += object ? 1U : 0U;
  return count;
}

}  // namespace discovery::inline v0::detail
