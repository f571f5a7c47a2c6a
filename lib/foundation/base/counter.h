#pragma once

#include <atomic>
#include <cstdint>

namespace discovery::base {

/// A statistic that one thread changes and any thread reads, at the cost of a plain integer.
class Counter {
 public:
  Counter(std::uint64_t value = 0) noexcept : value_(value) {}
  Counter(const Counter& other) noexcept : value_(other) {}
  Counter& operator=(const Counter& other) noexcept {
    set(other);
    return *this;
  }

  operator std::uint64_t() const noexcept { return value_.load(std::memory_order_relaxed); }
  Counter& operator+=(std::uint64_t amount) noexcept { return set(*this + amount); }
  Counter& operator-=(std::uint64_t amount) noexcept { return set(*this - amount); }
  Counter& operator++() noexcept { return *this += 1; }
  Counter& operator--() noexcept { return *this -= 1; }

 private:
  Counter& set(std::uint64_t value) noexcept {
    value_.store(value, std::memory_order_relaxed);
    return *this;
  }

  std::atomic<std::uint64_t> value_;
};

}  // namespace discovery::base
