#pragma once

#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <new>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

#include "lib/foundation/base/ref.h"
#include "lib/foundation/base/slab.h"

namespace discovery::state {

// --- radix tree --------------------------------------------------------------------------------------------
// A persistent, ordered radix tree over byte strings: the machinery below Tree<Leaf>, which see.
//
// A branch tells keys apart by the byte at one position (`depth`); what all keys below it share is not
// stored but verified at the leaf (Morrison's PATRICIA). A branch holds the bytes that occur, in order, and
// an array of just as many children. A small branch lists its bytes, and with up to eleven children fits in
// two cache lines; a wide one has a bitmap of them (compare Leis's adaptive radix tree).
//
// Versions share all branches that did not change. An Editor owns the branches that it made itself and
// changes those in place; every other branch it copies, and remembers the original as garbage to be freed
// when the last reader of an older version has gone (see Epochs).

class Branch;

/// What a radix tree must know of its leaves.
struct LeafTraits {
  std::string_view (*key)(const void* leaf);
  void (*release)(const void* leaf);  ///< gives up the tree's count
};

/// A child: a branch, a leaf, or nothing. One word.
class Child {
 public:
  Child() noexcept = default;
  explicit Child(Branch* branch) noexcept : bits_(reinterpret_cast<std::uintptr_t>(branch)) {}
  explicit Child(const void* leaf) noexcept : bits_(reinterpret_cast<std::uintptr_t>(leaf) | kLeaf) {}

  explicit operator bool() const noexcept { return bits_ != 0; }
  bool is_leaf() const noexcept { return (bits_ & kLeaf) != 0; }
  Branch* branch() const noexcept { return reinterpret_cast<Branch*>(bits_); }
  const void* leaf() const noexcept { return reinterpret_cast<const void*>(bits_ & ~kLeaf); }
  friend bool operator==(Child, Child) = default;

 private:
  static constexpr std::uintptr_t kLeaf = 1;
  std::uintptr_t bits_ = 0;
};

/// An inner node. `end` is the leaf whose key ends just at `depth`.
class Branch {
 public:
  std::uint64_t owner;  ///< the editor that made it and may change it in place
  Child end;
  std::uint32_t depth;

  /// How many children it has, apart from `end`.
  std::size_t count() const noexcept { return count_; }
  Child* children() noexcept { return reinterpret_cast<Child*>(tail() + index_size()); }
  const Child* children() const noexcept { return const_cast<Branch*>(this)->children(); }

  /// The child of `byte`, or null.
  const Child* find(std::uint8_t byte) const noexcept {
    if (is_small()) {
      const std::size_t at = small_position(byte);
      return at < count_ ? children() + at : nullptr;
    }
    return wide().has(byte) ? children() + wide().rank(byte) : nullptr;
  }
  Child* find(std::uint8_t byte) noexcept { return const_cast<Child*>(std::as_const(*this).find(byte)); }

  /// A new branch with room for at least `room` children.
  static Branch* make(base::Slab& slab, std::uint64_t owner, std::size_t depth, std::size_t room);
  /// A copy with room for at least `room` children, which are no fewer than it has.
  Branch* copy(base::Slab& slab, std::uint64_t new_owner, std::size_t room) const;
  void free(base::Slab& slab) noexcept;
  bool full() const noexcept { return count_ == capacity_; }
  /// Adds the child of a byte that has none. There must be room.
  void add(std::uint8_t byte, Child child) noexcept;
  /// Takes out the child of a byte that has one.
  void remove(std::uint8_t byte) noexcept;

 private:
  /// The bytes of a small branch, in order.
  static constexpr std::size_t kSmall = 16;
  /// Which bytes occur in a wide branch, and how many before each word of the bitmap.
  struct Bitmap {
    std::uint64_t words[4];
    std::uint64_t before;  // four counts of 16 bits

    bool has(std::uint8_t byte) const noexcept { return (words[byte >> 6] >> (byte & 63U) & 1U) != 0; }
    /// Where the child of `byte` stands, or would stand.
    std::size_t rank(std::uint8_t byte) const noexcept {
      const std::uint64_t below = words[byte >> 6] & ((std::uint64_t{1} << (byte & 63U)) - 1);
      return (before >> (byte >> 6) * 16 & 0xFFFFU) + static_cast<std::size_t>(__builtin_popcountll(below));
    }
    void set(std::uint8_t byte) noexcept { words[byte >> 6] |= std::uint64_t{1} << (byte & 63U); }
    void clear(std::uint8_t byte) noexcept { words[byte >> 6] &= ~(std::uint64_t{1} << (byte & 63U)); }
    /// Brings `before` up to date.
    void recount() noexcept;
  };

  Branch() = default;
  bool is_small() const noexcept { return capacity_ <= kSmall; }
  std::size_t index_size() const noexcept { return is_small() ? kSmall : sizeof(Bitmap); }
  std::size_t allocated_size() const noexcept {
    return sizeof(Branch) + index_size() + capacity_ * sizeof(Child);
  }
  std::byte* tail() noexcept { return reinterpret_cast<std::byte*>(this + 1); }
  const std::byte* tail() const noexcept { return reinterpret_cast<const std::byte*>(this + 1); }
  std::uint8_t* bytes() noexcept { return reinterpret_cast<std::uint8_t*>(tail()); }
  const std::uint8_t* bytes() const noexcept { return reinterpret_cast<const std::uint8_t*>(tail()); }
  Bitmap& wide() noexcept { return *reinterpret_cast<Bitmap*>(tail()); }
  const Bitmap& wide() const noexcept { return *reinterpret_cast<const Bitmap*>(tail()); }
  std::size_t rank(std::uint8_t byte) const noexcept;

  /// Where a small branch has `byte`; count_ or more if nowhere. Looks at all sixteen bytes at once.
  std::size_t small_position(std::uint8_t byte) const noexcept {
#if defined(__SSE2__)
    const __m128i all = _mm_loadu_si128(reinterpret_cast<const __m128i*>(tail()));
    const int hits = _mm_movemask_epi8(_mm_cmpeq_epi8(all, _mm_set1_epi8(static_cast<char>(byte))));
    return static_cast<unsigned>(__builtin_ctz(static_cast<unsigned>(hits) | 1U << kSmall));
#else
    // As two words: a zero byte in `word ^ pattern` is a hit; the lowest hit found so is a true one.
    constexpr std::uint64_t kOnes = 0x0101010101010101U;
    constexpr std::uint64_t kTops = 0x8080808080808080U;
    std::uint64_t words[2];
    std::memcpy(words, tail(), sizeof words);
    const std::uint64_t pattern = kOnes * byte;
    const std::uint64_t low = words[0] ^ pattern;
    const std::uint64_t high = words[1] ^ pattern;
    const std::uint64_t low_hits = (low - kOnes) & ~low & kTops;
    if (low_hits != 0) return static_cast<std::size_t>(__builtin_ctzll(low_hits)) / 8;
    const std::uint64_t high_hits = (high - kOnes) & ~high & kTops;
    return high_hits != 0 ? 8 + static_cast<std::size_t>(__builtin_ctzll(high_hits)) / 8 : kSmall;
#endif
  }

  std::uint16_t count_;
  std::uint16_t capacity_;
};
static_assert(sizeof(Branch) == 24);
static_assert(std::endian::native == std::endian::little, "small branches are searched a word at a time");

/// A version of a tree: one word. A value, valid as long as its branches are kept.
struct Root {
  Child top{};
};

/// What a commit took out of trees, to be freed when no reader can see it any more.
struct Garbage {
  /// A leaf, or a branch with all that is below it.
  struct Subtree {
    Child top;
    const LeafTraits* traits;
    const void* editor;  ///< who took it out: traits are shared by trees
  };
  std::vector<Branch*> branches;  ///< without what is below them, which lives on in newer versions
  std::vector<Subtree> subtrees;

  /// Frees up to so many branches and leaves; how many of `most` are left, none if there may be more to free.
  /// `slab` is the trees'.
  std::size_t free(base::Slab& slab, std::size_t most = ~std::size_t{0}) noexcept;
};

/// The leaf with this key, or null.
const void* find_leaf(const Root& root, const LeafTraits& traits, std::string_view key) noexcept;

/// The part of the tree whose keys start with `prefix`; empty if there is none.
Child subtree(const Root& root, const LeafTraits& traits, std::string_view prefix) noexcept;

/// The way down a tree to where a key is, or would be.
struct Path {
  Child at;
  std::string_view key;
};
/// Fetches paths that are about to be walked into the processor's cache: a step of each in turn, so that it
/// waits for the memory of all at once.
void prefetch(std::span<Path> paths) noexcept;

/// Walks leaves in key order, with an explicit stack, so that depth costs no call stack. O(1) amortised a
/// step.
class LeafCursor {
 public:
  explicit LeafCursor(Child top);
  /// Starts at the first leaf whose key is not less than `from`.
  LeafCursor(Child top, const LeafTraits& traits, std::string_view from);
  /// The next leaf, or null at the end.
  const void* next();

 private:
  struct Frame {
    const Branch* branch;
    std::uint16_t position;
  };
  const void* descend(Child child);
  std::vector<Frame> stack_;
  Child pending_;
};

/// Changes one tree into its next version. One editor at a time a tree.
class RadixEditor {
 public:
  /// `owner` must be a number that no other editor of this tree has had. All versions of a tree have their
  /// branches in one slab. All three references must outlive the editor.
  RadixEditor(Root root, std::uint64_t owner, const LeafTraits& traits, base::Slab& slab, Garbage& garbage)
      : root_(root), owner_(owner), traits_(traits), slab_(slab), garbage_(garbage) {}

  const Root& root() const noexcept { return root_; }

  /// Puts a leaf in, taking over a count of it; one with the same key becomes garbage.
  void insert(const void* leaf);
  /// Takes a leaf out; it becomes garbage. Whether there was one.
  bool erase(std::string_view key);
  /// Takes out all leaves whose keys start with `prefix`, in one piece: O(depth), however many there are.
  /// Whether there was one.
  bool erase_prefix(std::string_view prefix);
  /// Undoes everything: frees what this editor made and goes back to `base`, the root that it began with.
  /// What it put into the garbage must be dropped, not freed.
  void rollback(const Root& base);

 private:
  Branch* own(Child* slot) { return slot->branch()->owner == owner_ ? slot->branch() : own_copy(slot); }
  Branch* own_copy(Child* slot);
  Branch* with_room(Child* slot);
  void add_child(Child* slot, std::uint8_t byte, Child child);
  void remove_child(Child* slot, std::uint8_t byte);
  void collapse(Child* slot);
  void discard(Branch* branch);
  void discard_below(Child top);

  Root root_;
  std::uint64_t owner_;
  const LeafTraits& traits_;
  base::Slab& slab_;
  Garbage& garbage_;
};

// --- tree --------------------------------------------------------------------------------------------------

/// A leaf that holds a `T` under a key; one allocation with the key behind it. Immutable and counted.
template <class T>
class Box {
 public:
  /// Makes a leaf with a count of one.
  static base::Ref<const Box> make(std::string_view key, T value) {
    void* memory = ::operator new(sizeof(Box) + key.size());
    auto* box = ::new (memory) Box(std::move(value), static_cast<std::uint32_t>(key.size()));
    if (!key.empty()) std::memcpy(static_cast<void*>(box + 1), key.data(), key.size());
    return base::Ref<const Box>::adopt(box);
  }

  std::string_view key() const noexcept { return {reinterpret_cast<const char*>(this + 1), key_size_}; }
  const T& value() const noexcept { return value_; }

  void retain() const noexcept { references_.fetch_add(1, std::memory_order_relaxed); }
  void release() const noexcept {
    if (references_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    this->~Box();
    ::operator delete(const_cast<Box*>(this));
  }

 private:
  Box(T value, std::uint32_t key_size) : key_size_(key_size), value_(std::move(value)) {}
  ~Box() = default;

  mutable std::atomic<std::uint32_t> references_{1};
  std::uint32_t key_size_;
  T value_;
};

/// How a radix tree reads and frees leaves of type `Leaf`.
template <class Leaf>
inline constexpr LeafTraits kLeafTraits = {
    [](const void* leaf) { return static_cast<const Leaf*>(leaf)->key(); },
    [](const void* leaf) { static_cast<const Leaf*>(leaf)->release(); }};

/// One version of an ordered map from byte strings to leaves: cheap to copy, never changes.
/// `Leaf` has `std::string_view key() const`, `retain() const` and `release() const`.
/// Threads: safe, while the version is pinned.
template <class Leaf>
class TreeView {
 public:
  explicit TreeView(const Root& root) noexcept : root_(root) {}

  bool empty() const noexcept { return !root_.top; }

  /// The leaf with this key, or null. Valid while the version is pinned; take a Ref to keep it.
  const Leaf* find(std::string_view key) const noexcept {
    return static_cast<const Leaf*>(find_leaf(root_, kLeafTraits<Leaf>, key));
  }
  /// For prefetch(); `key` outlives it.
  Path path(std::string_view key) const noexcept { return {root_.top, key}; }
  /// Whether any key starts with `prefix`.
  bool any(std::string_view prefix) const noexcept {
    return static_cast<bool>(subtree(root_, kLeafTraits<Leaf>, prefix));
  }
  /// How many keys start with `prefix`, counted up to `most`: that many steps of a few nanoseconds.
  std::size_t count(std::string_view prefix = {}, std::size_t most = ~std::size_t{0}) const {
    LeafCursor cursor(subtree(root_, kLeafTraits<Leaf>, prefix));
    std::size_t count = 0;
    while (count < most && cursor.next() != nullptr) ++count;
    return count;
  }
  /// Calls `visit(const Leaf&)` for each leaf whose key starts with `prefix`, in key order; a visit that
  /// returns false ends the walk.
  template <class Visit>
  void scan(std::string_view prefix, Visit&& visit) const {
    LeafCursor cursor(subtree(root_, kLeafTraits<Leaf>, prefix));
    while (const void* leaf = cursor.next()) {
      if constexpr (std::is_void_v<decltype(visit(*static_cast<const Leaf*>(leaf)))>) {
        visit(*static_cast<const Leaf*>(leaf));
      } else {
        if (!visit(*static_cast<const Leaf*>(leaf))) return;
      }
    }
  }
  /// The same from the first key that is not less than `from`, without walking those before it. `visit`
  /// returns whether to continue.
  template <class Visit>
  void scan_from(std::string_view prefix, std::string_view from, Visit&& visit) const {
    LeafCursor cursor(subtree(root_, kLeafTraits<Leaf>, prefix), kLeafTraits<Leaf>, from);
    while (const void* leaf = cursor.next()) {
      if (!visit(*static_cast<const Leaf*>(leaf))) return;
    }
  }

 private:
  Root root_;
};

/// Changes a map of leaves; see RadixEditor.
template <class Leaf>
class TreeEditor {
 public:
  TreeEditor(Root root, std::uint64_t owner, base::Slab& slab, Garbage& garbage)
      : editor_(root, owner, kLeafTraits<Leaf>, slab, garbage) {}

  TreeView<Leaf> view() const noexcept { return TreeView<Leaf>(editor_.root()); }
  const Root& root() const noexcept { return editor_.root(); }
  void insert(base::Ref<const Leaf> leaf) { editor_.insert(leaf.detach()); }
  bool erase(std::string_view key) { return editor_.erase(key); }
  bool erase_prefix(std::string_view prefix) { return editor_.erase_prefix(prefix); }
  void rollback(const Root& base) { editor_.rollback(base); }

 private:
  RadixEditor editor_;
};

}  // namespace discovery::state
