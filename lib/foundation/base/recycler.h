#pragma once

#include <memory>
#include <mutex>
#include <utility>

namespace discovery::base {

/// Shares values with readers, and keeps the one that they released last for reuse.
///
/// Threads: one at a time; shared values may be released on any, also after the recycler is gone.
template <class T>
class Recycler {
 public:
  std::shared_ptr<T> share(T value) {
    if (!slot_) slot_ = std::make_shared<Slot>();
    return {new T(std::move(value)), [weak = std::weak_ptr(slot_)](T* released) {
              std::unique_ptr<T> owned(released);
              if (const std::shared_ptr<Slot> slot = weak.lock()) slot->exchange(std::move(owned));
            }};
  }

  /// Null if no value has been released since the previous call.
  std::unique_ptr<T> take() { return slot_ ? slot_->exchange(nullptr) : nullptr; }

 private:
  struct Slot {
    std::unique_ptr<T> exchange(std::unique_ptr<T> next) {
      const std::lock_guard lock(mutex);
      return std::exchange(value, std::move(next));
    }

    std::mutex mutex;
    std::unique_ptr<T> value;
  };

  std::shared_ptr<Slot> slot_;
};

}  // namespace discovery::base
