#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

#include "lib/model/answer.h"

namespace discovery::query {

/// The memory of an engine's answers, with an LRU cache of their large forms. An evicted form can be found as
/// long as a sender holds it. Threads: any.
class MemoryLedger final : public model::AnswerLedger {
 public:
  explicit MemoryLedger(std::size_t max_form_bytes) : max_form_bytes_(max_form_bytes) {}

  /// The rows and the small forms.
  std::size_t answer_bytes() const noexcept { return answer_bytes_.load(std::memory_order_relaxed); }
  /// The cached large forms.
  std::size_t form_bytes() const noexcept;

  void add(std::size_t bytes) noexcept override { answer_bytes_.fetch_add(bytes, std::memory_order_relaxed); }
  void remove(std::size_t bytes) noexcept override {
    answer_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  }
  Bytes store_form(const model::SharedAnswer& answer, Form form, Bytes bytes) override;
  Bytes find_form(const model::SharedAnswer& answer, Form form) noexcept override;
  void erase_forms(const model::SharedAnswer& answer) noexcept override;

 private:
  struct Slot;
  struct Cached {
    Slot* slot;
    Bytes bytes;
  };
  using Cache = std::list<Cached>;
  struct Slot {
    std::weak_ptr<const std::string> bytes;
    std::optional<Cache::iterator> cached;
  };

  /// The caller destroys `evicted` after releasing the mutex.
  void evict(Slot& slot, Cache& evicted) noexcept;

  const std::size_t max_form_bytes_;
  std::atomic<std::size_t> answer_bytes_{0};
  mutable std::mutex mutex_;  ///< guards what follows
  std::unordered_map<const model::SharedAnswer*, std::array<Slot, static_cast<std::size_t>(Form::kCount)>>
      slots_;
  Cache cache_;  ///< the least recently used first
  std::size_t form_bytes_ = 0;
};

}  // namespace discovery::query
