#include "lib/cluster/state/store.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "lib/foundation/base/strings.h"

namespace discovery::state {

Epochs::~Epochs() {
  Block* block = first_.next.load();
  while (block != nullptr) delete std::exchange(block, block->next.load());
}

std::atomic<std::uint64_t>& Epochs::claim() {
  Block* block = &first_;
  while (true) {
    for (Slot& slot : block->slots) {
      // Claimed with version 0, older than all, so that a writer that looks between claim and pin frees
      // nothing.
      std::uint64_t idle = kIdle;
      if (slot.version.load(std::memory_order_relaxed) == kIdle &&
          slot.version.compare_exchange_strong(idle, 0, std::memory_order_seq_cst)) {
        return slot.version;
      }
    }
    Block* next = block->next.load(std::memory_order_seq_cst);
    if (next == nullptr) {
      auto fresh = std::make_unique<Block>();
      if (block->next.compare_exchange_strong(next, fresh.get(), std::memory_order_seq_cst))
        next = fresh.release();
    }
    block = next;
  }
}

Epochs::Pin Epochs::pin() {
  std::atomic<std::uint64_t>& slot = claim();
  std::uint64_t version = current_.load(std::memory_order_acquire);
  while (true) {
    slot.store(version, std::memory_order_seq_cst);
    const std::uint64_t now = current_.load(std::memory_order_seq_cst);
    if (now == version) return Pin(&slot);
    version = now;
  }
}

std::uint64_t Epochs::oldest() const noexcept {
  std::uint64_t oldest = current_.load(std::memory_order_seq_cst);
  for (const Block* block = &first_; block != nullptr; block = block->next.load(std::memory_order_seq_cst)) {
    for (const Slot& slot : block->slots) {
      oldest = std::min(oldest, slot.version.load(std::memory_order_seq_cst));
    }
  }
  return oldest;
}

// --- tables ------------------------------------------------------------------------------------------------

void TextPool::share(base::Text& text) {
  if (text.sharers() == 0) return;  // lies in its own word
  const auto found = texts_.find(text.view());
  if (found != texts_.end()) {
    text = *found;
    return;
  }
  if (texts_.size() >= next_sweep_) sweep();
  texts_.insert(text);
}

void TextPool::sweep() {
  absl::erase_if(texts_, [](const base::Text& text) { return text.sharers() == 1; });
  next_sweep_ = std::max(kFirstSweep, texts_.size() * 2);
}

void TextPool::share(base::Labels& labels) {
  labels.for_each([this](base::Text& text) { share(text); });
}

void TextPool::share(const TextPool& other) {
  for (base::Text text : other.texts_) share(text);
}

void TextPool::share(model::Node& node) {
  share(node.address);
  share(node.datacenter);
  share(node.tagged_addresses);
  share(node.meta);
}

void TextPool::share(model::ServiceInstance& service) {
  share(service.kind);
  share(service.name);
  share(service.address);
  for (base::Text& tag : service.tags) share(tag);
  share(service.meta);
}

void TextPool::share(model::HealthCheck& check) {
  share(check.name);
  share(check.status);
  share(check.notes);
  share(check.type);
  share(check.interval);
  share(check.timeout);
}

void TextPool::share(model::Session& session) {
  share(session.name);
  share(session.node);
  share(session.ttl);
  for (base::Text& check : session.checks) share(check);
  if (!session.node_checks) return;
  for (base::Text& check : *session.node_checks) share(check);
}

namespace {

template <class Word>
void copy_lower_word(const char* from, char* to) {
  constexpr Word kOnes = ~Word{0} / 0xFF;
  Word word = 0;
  std::memcpy(&word, from, sizeof word);
  // The top bit of each byte that is 'A' or more, but neither beyond 'Z' nor beyond ASCII.
  const Word ascii = word & 0x7F * kOnes;
  const Word upper = (ascii + (0x80 - 'A') * kOnes) & ~(ascii + (0x7F - 'Z') * kOnes) & ~word;
  word |= (upper & 0x80 * kOnes) >> 2;
  std::memcpy(to, &word, sizeof word);
}

/// Word by word; the last one may overlap the one before it. REQUIRES: the text has at least one.
template <class Word>
char* copy_lower_words(std::string_view text, char* to) {
  const std::size_t last = text.size() - sizeof(Word);
  for (std::size_t at = 0; at < last; at += sizeof(Word)) copy_lower_word<Word>(text.data() + at, to + at);
  copy_lower_word<Word>(text.data() + last, to + last);
  return to + text.size();
}

char* copy_lower(std::string_view text, char* to) {
  if (text.size() >= sizeof(std::uint64_t)) return copy_lower_words<std::uint64_t>(text, to);
  if (text.size() >= sizeof(std::uint32_t)) return copy_lower_words<std::uint32_t>(text, to);
  return std::transform(text.begin(), text.end(), to, [](char c) { return base::to_lower(c); });
}

std::string lower_behind(std::string_view prefix, std::string_view text) {
  std::string out(prefix.size() + text.size(), '\0');
  copy_lower(text, copy_lower(prefix, out.data()));
  return out;
}

}  // namespace

std::string lower(std::string_view text) { return lower_behind({}, text); }

std::string table_key(std::initializer_list<std::string_view> parts) {
  std::size_t size = parts.size() - 1;
  for (const std::string_view part : parts) size += part.size();
  std::string key(size, '\0');
  char* to = key.data();
  for (const std::string_view part : parts) to = copy_lower(part, to) + 1;
  return key;
}

std::string service_row(std::string_view service) { return lower_behind("service.", service); }
std::string node_row(std::string_view node) { return lower_behind("node.", node); }
std::string mesh_row(std::string_view service) { return lower_behind("mesh.", service); }

// --- store -------------------------------------------------------------------------------------------------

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
  free(made + kFreedAtOnce);  // more than was made, so that no load of commits lets it grow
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
