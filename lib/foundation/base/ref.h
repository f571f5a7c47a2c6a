#pragma once

#include <cstddef>
#include <utility>

namespace discovery::base {

/// A counted pointer to an object that counts itself: `T` has `retain() const` and `release() const`.
/// One word wide, where a std::shared_ptr takes two and a control block.
/// Threads: as std::shared_ptr, if T's counter is atomic.
template <class T>
class Ref {
 public:
  Ref() noexcept = default;
  Ref(std::nullptr_t) noexcept {}  // NOLINT: implicit by design
  /// Shares an object that others hold.
  static Ref share(T* object) noexcept {
    if (object != nullptr) object->retain();
    return adopt(object);
  }
  /// Takes over a count that the caller holds.
  static Ref adopt(T* object) noexcept {
    Ref ref;
    ref.object_ = object;
    return ref;
  }
  Ref(const Ref& other) noexcept : object_(other.object_) {
    if (object_ != nullptr) object_->retain();
  }
  Ref(Ref&& other) noexcept : object_(std::exchange(other.object_, nullptr)) {}
  Ref& operator=(Ref other) noexcept {
    std::swap(object_, other.object_);
    return *this;
  }
  ~Ref() {
    if (object_ != nullptr) object_->release();
  }

  T* get() const noexcept { return object_; }
  T* operator->() const noexcept { return object_; }
  T& operator*() const noexcept { return *object_; }
  explicit operator bool() const noexcept { return object_ != nullptr; }
  /// Gives up the count without releasing it.
  T* detach() noexcept { return std::exchange(object_, nullptr); }

 private:
  T* object_ = nullptr;
};

/// A count for Ref, of an object that one thread alone holds: `class X : public LocalCounted<X>`.
template <class Derived>
class LocalCounted {
 public:
  LocalCounted(const LocalCounted&) = delete;
  LocalCounted& operator=(const LocalCounted&) = delete;

  void retain() const noexcept { ++count_; }
  void release() const noexcept {
    if (--count_ == 0) delete static_cast<const Derived*>(this);
  }

 protected:
  LocalCounted() noexcept = default;
  ~LocalCounted() = default;

 private:
  mutable std::size_t count_ = 0;
};

}  // namespace discovery::base
