#pragma once

#include <memory>
#include <mutex>

#include <discovery/instance.h>

namespace discovery::backends {

/// Copies long lists of instances cheaply. A plain copy and its destruction touch the reference count of
/// every instance, with a cache miss each. So a list that its readers have dropped returns here, and the next
/// copy takes over its references. Threads: one; the lists may be dropped on any.
class ListRecycler {
 public:
  /// A copy of `list`, with room for `extra` more. Fastest if `list` resembles the earlier ones.
  std::shared_ptr<Instances> copy(const Instances& list, std::size_t extra);

 private:
  struct Spare {
    std::mutex mutex;
    Instances list;

    void swap(Instances& other) {
      const std::lock_guard lock(mutex);
      list.swap(other);
    }
  };

  const std::shared_ptr<Spare> spare_ = std::make_shared<Spare>();
};

}  // namespace discovery::backends
