#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "lib/model/query.h"

namespace discovery::model {

/// About how many bytes a value takes beside the records that it shares with the state. Visits the rows,
/// except those of a health list.
std::size_t value_bytes(const Value& value);
/// How many rows a value has: entries of a list, instances of a node.
std::size_t value_rows(const Value& value);

class AnswerLedger;

/// The result of one evaluation, shared by all who asked the same question: the value, and byte forms of it,
/// made once on demand. (Its index is in Answer::meta: the same value may be true at a later index.) Threads:
/// safe.
class SharedAnswer {
 public:
  /// The forms that front ends keep here: what HTTP sends, plain and compressed, what RPC does, and the
  /// name under which RPC callers know it.
  enum class Form : std::uint8_t {
    kJson,
    kJsonPretty,
    kJsonGzip,
    kJsonPrettyGzip,
    kMessage,
    kVersion,
    kCount
  };
  using Bytes = std::shared_ptr<const std::string>;

  using Ledger = std::shared_ptr<AnswerLedger>;

  /// Larger forms are stored in the ledger, which may evict them.
  static constexpr std::size_t kMaxOwnedFormBytes = std::size_t{32} << 10;

  /// `ledger`, if there is one, counts this answer as long as it lives.
  /// `filtered`: see filtered().
  explicit SharedAnswer(Value value, Ledger ledger = {}, bool filtered = false);
  ~SharedAnswer();
  SharedAnswer(const SharedAnswer&) = delete;
  SharedAnswer& operator=(const SharedAnswer&) = delete;

  const Value& value() const noexcept { return value_; }
  /// Whether something was left out that the caller may not see.
  bool filtered() const noexcept { return filtered_; }

  /// The bytes of a form; `render` makes them if find() has none. Two threads may render at once, one
  /// result stays.
  Bytes bytes(Form form, const std::function<std::string(const Value&)>& render) const;
  /// The bytes of a form if they have been made and not evicted, else null.
  Bytes find(Form form) const noexcept;

  /// Leaves the ledger: nobody holds it any more, and its memory is freed soon.
  void leave_ledger() const noexcept;

  /// Whether something that the answer was made from has changed since: false means it is still the latest.
  /// One relaxed load, for caches of front ends (DNS).
  bool superseded() const noexcept { return superseded_.load(std::memory_order_acquire); }
  /// Called once by the evaluator, before the change can be seen by a new query.
  void supersede() const noexcept { superseded_.store(true, std::memory_order_release); }

 private:
  void count(std::size_t bytes) const noexcept;

  Value value_;
  const Ledger ledger_;
  const bool filtered_;
  mutable std::atomic<std::size_t> counted_{0};
  mutable std::atomic<bool> superseded_{false};
  mutable std::atomic<bool> has_large_forms_{false};
  mutable std::array<std::atomic<const Bytes*>, static_cast<std::size_t>(Form::kCount)> forms_{};
};

/// Counts the memory of a set of answers, and stores their large forms. Threads: any.
class AnswerLedger {
 public:
  using Form = SharedAnswer::Form;
  using Bytes = SharedAnswer::Bytes;

  virtual ~AnswerLedger() = default;
  virtual void add(std::size_t bytes) noexcept = 0;
  virtual void remove(std::size_t bytes) noexcept = 0;

  /// Returns `bytes`, or those that another thread has stored first.
  virtual Bytes store_form(const SharedAnswer& answer, Form form, Bytes bytes) = 0;
  virtual Bytes find_form(const SharedAnswer& answer, Form form) noexcept = 0;
  virtual void erase_forms(const SharedAnswer& answer) noexcept = 0;
};

/// What a query returned.
struct Answer {
  Meta meta;
  std::shared_ptr<const SharedAnswer> shared;
  std::size_t reply_bytes = 0;  ///< size of the RPC reply that it was decoded from, if any
  /// acl::Identity::revoked of the caller. An answer that is not superseded may be reused until then.
  std::stop_token revoked{};

  const Value& value() const noexcept { return shared->value(); }
};

}  // namespace discovery::model
