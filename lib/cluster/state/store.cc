#include "lib/cluster/state/store.h"

#include <algorithm>
#include <utility>

namespace discovery::state {
namespace {

std::size_t busy_place(std::string_view row) {
  return static_cast<std::size_t>(std::find(kBusyRows.begin(), kBusyRows.end(), row) - kBusyRows.begin());
}

Index row_index(const TreeView<IndexTable::Leaf>& rows, const BusyRows& busy, std::string_view row) {
  if (const std::size_t place = busy_place(row); place < busy.size()) return busy[place];
  const IndexTable::Leaf* leaf = rows.find(row);
  return leaf == nullptr ? 0 : leaf->value();
}

template <std::size_t... I>
Editors make_editors(const Version& base, std::uint64_t owner, base::Slab& slab, Garbage& garbage,
                     std::index_sequence<I...>) {
  return Editors{std::tuple_element_t<I, Editors>(base.roots[I], owner, slab, garbage)...};
}

template <std::size_t... I>
void collect_roots(const Editors& editors, Version& version, std::index_sequence<I...>) {
  ((version.roots[I] = std::get<I>(editors).root()), ...);
}

template <std::size_t... I>
void rollback_all(Editors& editors, const Version& base, std::index_sequence<I...>) {
  (std::get<I>(editors).rollback(base.roots[I]), ...);
}

template <std::size_t... I>
void erase_all(Editors& editors, std::index_sequence<I...>) {
  (std::get<I>(editors).erase_prefix({}), ...);
}

constexpr auto kAllTables = std::make_index_sequence<kTableCount>();

/// How many branches and leaves are freed at once; each takes up to 400 ns, most of it for getting to it.
constexpr std::size_t kFreedAtOnce = 400;
constexpr std::size_t kMostFreedByCommit = 16384;

}  // namespace

Index Snapshot::index(std::string_view row) const noexcept {
  return row_index(table<IndexTable>(), version_->busy, row);
}

Transaction::Transaction(Store& store, Index index)
    : store_(store),
      index_(index),
      garbage_(std::move(store.spare_)),
      editors_(make_editors(*store.current_.load(std::memory_order_relaxed), store.next_owner_++, store.slab_,
                            garbage_, kAllTables)),
      busy_(store.current_.load(std::memory_order_relaxed)->busy) {
  constexpr std::size_t kOfARegistration = 8;
  touched_.reserve(kOfARegistration);
}

Transaction::~Transaction() {
  if (!done_) rollback_all(editors_, *store_.current_.load(std::memory_order_relaxed), kAllTables);
}

Index Transaction::index(std::string_view row) const noexcept {
  return row_index(table<IndexTable>(), busy_, row);
}

void Transaction::bump(std::string_view row) {
  if (const std::size_t place = busy_place(row); place < busy_.size()) {
    busy_[place] = index_;
  } else if (row != last_bumped_) {
    last_bumped_ = row;
    if (index(row) != index_) put<IndexTable>(row, index_);
  }
}

void Transaction::set(std::string_view row, Index value) {
  if (const std::size_t place = busy_place(row); place < busy_.size()) {
    busy_[place] = value;
  } else {
    last_bumped_.clear();
    put<IndexTable>(row, value);
  }
}

void Transaction::drop(std::string_view row) {
  if (row == last_bumped_) last_bumped_.clear();
  erase<IndexTable>(row);
}

void Transaction::clear() {
  erase_all(editors_, kAllTables);
  busy_ = {};
  last_bumped_.clear();
}

Touched Transaction::commit() {
  auto next = std::make_unique<Version>();
  next->number = store_.current_.load(std::memory_order_relaxed)->number + 1;
  next->last_index = index_;
  next->busy = busy_;
  collect_roots(editors_, *next, kAllTables);
  done_ = true;
  store_.publish(std::move(next), std::move(garbage_));
  return std::move(touched_);
}

Store::Store() : current_(new Version) {}

Store::~Store() {
  {
    Transaction last = begin(0);
    last.clear();
    last.commit();
  }
  for (Retired& retired : retired_) retired.garbage.free(slab_);
  delete current_.load();
}

Snapshot Store::snapshot() const {
  Epochs::Pin pin = epochs_.pin();
  return {std::move(pin), current_.load(std::memory_order_acquire)};
}

void Store::publish(std::unique_ptr<const Version> next, Garbage garbage) {
  const std::size_t made = garbage.branches.size() + garbage.subtrees.size();
  const Version* previous = current_.exchange(next.release(), std::memory_order_acq_rel);
  retired_.push_back({epochs_.current(), std::move(garbage), std::unique_ptr<const Version>(previous)});
  epochs_.advance();
  // More than was made, so that no load of commits lets it grow. A bulk commit leaves the rest to tidy().
  free(std::min(made, kMostFreedByCommit) + kFreedAtOnce);
}

bool Store::tidy() { return free(kFreedAtOnce); }

bool Store::free(std::size_t most) {
  const std::uint64_t oldest = epochs_.oldest();
  std::size_t left = most;
  while (left > 0 && !retired_.empty() && retired_.front().version < oldest) {
    Garbage& garbage = retired_.front().garbage;
    left = garbage.free(slab_, left);
    if (left == 0) break;
    if (garbage.branches.capacity() + garbage.subtrees.capacity() <= kFreedAtOnce)
      spare_ = std::move(garbage);
    retired_.pop_front();
  }
  return left < most;
}

}  // namespace discovery::state
