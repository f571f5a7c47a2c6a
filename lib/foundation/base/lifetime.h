#pragma once

/// \file
/// Protects callbacks that may run after their owner is destroyed.

#include <memory>
#include <utility>

namespace discovery::base {

/// A member of an object that hands out callbacks capturing `this`:
///
///     env_.post(lifetime_.guard([this] { flush(); }));
///
/// Declare it last, or call end() in the destructor, if destroying other members can run such callbacks.
/// Threads: tokens may be copied and destroyed anywhere, but are checked on the owner's thread only.
class Lifetime {
 public:
  /// Its expired() tells whether the owner is gone. Locking it does not keep the owner alive.
  using Token = std::weak_ptr<const void>;

  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  /// For callers that must clean up after an expired owner, or that call code which may destroy it.
  Token token() const { return state_; }

  /// Wraps `callback` so that it does nothing once the lifetime has ended.
  template <class Callback>
  auto guard(Callback callback) const {
    return [owner = token(), wrapped = std::move(callback)](auto&&... arguments) mutable -> void {
      if (!owner.expired()) wrapped(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  /// Expires all tokens, including those that are handed out later.
  void end() { state_.reset(); }

 private:
  std::shared_ptr<const bool> state_ = std::make_shared<const bool>();
};

}  // namespace discovery::base
