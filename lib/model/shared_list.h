#pragma once

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "lib/foundation/codec/describe.h"

namespace discovery::model {

/// A list of immutable rows in chunks, which copies and edited versions share. Copying, editing and comparing
/// versions take one step per chunk instead of one per row. Threads: as std::vector.
template <class Row>
class SharedList {
  struct Chunk {
    std::shared_ptr<std::vector<Row>> rows;  ///< never empty, and never changed while it is shared
    std::size_t end = 0;                     ///< the position after its last row
  };

 public:
  static constexpr std::size_t kChunkRows = 64;

  // NOLINTBEGIN(readability-identifier-naming): the names that the standard library requires
  using value_type = Row;

  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = Row;
    using difference_type = std::ptrdiff_t;
    using pointer = const Row*;
    using reference = const Row&;
    // NOLINTEND(readability-identifier-naming)

    Iterator() = default;
    const Row& operator*() const { return (*chunk_->rows)[offset_]; }
    const Row* operator->() const { return &**this; }
    Iterator& operator++() {
      if (++offset_ == chunk_->rows->size()) *this = Iterator(chunk_ + 1, 0);
      return *this;
    }
    Iterator operator++(int) { return std::exchange(*this, ++Iterator(*this)); }
    bool operator==(const Iterator&) const = default;

    /// If both point to the same row of a shared chunk, moves them past that chunk. Returns the number of
    /// rows that it has skipped. REQUIRES: neither is at its end.
    std::size_t skip_shared(Iterator& other) {
      if (chunk_->rows != other.chunk_->rows || offset_ != other.offset_) return 0;
      const std::size_t skipped = chunk_->rows->size() - offset_;
      *this = Iterator(chunk_ + 1, 0);
      other = Iterator(other.chunk_ + 1, 0);
      return skipped;
    }

   private:
    friend class SharedList;
    Iterator(const Chunk* chunk, std::size_t offset) : chunk_(chunk), offset_(offset) {}

    const Chunk* chunk_ = nullptr;
    std::size_t offset_ = 0;
  };

  SharedList() = default;
  SharedList(std::initializer_list<Row> rows) : SharedList(std::vector<Row>(rows)) {}
  SharedList(std::size_t count, const Row& row) : SharedList(std::vector<Row>(count, row)) {}
  SharedList(Iterator first, Iterator last) : SharedList(std::vector<Row>(first, last)) {}
  SharedList(std::vector<Row> rows) {  // NOLINT(google-explicit-constructor): the same value
    if (rows.size() > kChunkRows) {
      for (Row& row : rows) push_back(std::move(row));
    } else if (const std::size_t count = rows.size(); count > 0) {
      chunks_.push_back({std::make_shared<std::vector<Row>>(std::move(rows)), count});
    }
  }

  std::size_t size() const noexcept { return chunks_.empty() ? 0 : chunks_.back().end; }
  bool empty() const noexcept { return chunks_.empty(); }
  Iterator begin() const noexcept { return {chunks_.data(), 0}; }
  Iterator end() const noexcept { return {chunks_.data() + chunks_.size(), 0}; }
  const Row& front() const { return chunks_.front().rows->front(); }
  const Row& back() const { return chunks_.back().rows->back(); }
  /// Takes logarithmic time.
  const Row& operator[](std::size_t position) const { return *find(position); }
  std::vector<Row> to_vector() const { return std::vector<Row>(begin(), end()); }

  /// The number of rows that would be freed with this list.
  std::size_t unshared_rows() const noexcept {
    std::size_t count = 0;
    for (const Chunk& chunk : chunks_) count += chunk.rows.use_count() == 1 ? chunk.rows->size() : 0;
    return count;
  }

  void clear() noexcept { chunks_.clear(); }
  void push_back(Row row) {
    if (chunks_.empty() || chunks_.back().rows->size() == kChunkRows) {
      auto rows = std::make_shared<std::vector<Row>>();
      rows->reserve(chunks_.empty() ? 1 : kChunkRows);
      rows->push_back(std::move(row));
      return chunks_.push_back({std::move(rows), size() + 1});
    }
    Chunk& last = chunks_.back();
    if (last.rows.use_count() > 1) last.rows = std::make_shared<std::vector<Row>>(*last.rows);
    last.rows->push_back(std::move(row));
    ++last.end;
  }

  /// Appends the rows of another list from `first` to before `last`. It shares whole chunks, unless they fit
  /// into the previous one, so that any two neighbors hold more than kChunkRows.
  void append(const SharedList& source, std::size_t first, std::size_t last) {
    for (Iterator at = source.find(first); first < last; at = Iterator(at.chunk_ + 1, 0)) {
      const std::vector<Row>& rows = *at.chunk_->rows;
      const std::size_t count = std::min(rows.size() - at.offset_, last - first);
      const bool fits = !chunks_.empty() && chunks_.back().rows->size() + count <= kChunkRows;
      if (count == rows.size() && !fits) {
        chunks_.push_back({at.chunk_->rows, size() + count});
      } else {
        for (std::size_t i = 0; i < count; ++i) push_back(rows[at.offset_ + i]);
      }
      first += count;
    }
  }

  /// As std::erase_if().
  template <class Predicate>
  friend std::size_t erase_if(SharedList& list, Predicate predicate) {
    SharedList kept;
    std::size_t run = 0;  // the start of the rows since the last erased one
    std::size_t position = 0;
    for (const Row& row : list) {
      if (predicate(row)) kept.append(list, std::exchange(run, position + 1), position);
      ++position;
    }
    if (run == 0) return 0;
    kept.append(list, run, position);
    list = std::move(kept);
    return position - list.size();
  }

 private:
  Iterator find(std::size_t position) const {
    const auto chunk = std::partition_point(chunks_.begin(), chunks_.end(),
                                            [position](const Chunk& each) { return each.end <= position; });
    if (chunk == chunks_.end()) return end();
    return {&*chunk, position - (chunk->end - chunk->rows->size())};
  }

  std::vector<Chunk> chunks_;
};

}  // namespace discovery::model

/// The codecs can write it, but not read it.
template <class Row>
inline constexpr bool discovery::codec::detail::kIsVector<discovery::model::SharedList<Row>> = true;
