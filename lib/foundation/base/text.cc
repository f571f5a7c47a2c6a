#include "lib/foundation/base/text.h"

#include <bit>
#include <cstring>
#include <new>

namespace discovery::base {

static_assert(std::endian::native == std::endian::little, "the lowest byte of a word must come first");

namespace {

/// Up to eight bytes, of parts that may overlap: a loop over the bytes would be mispredicted at its end.
std::uintptr_t as_word(std::string_view text) {
  const auto part = [text](auto bits, std::size_t at) {
    std::memcpy(&bits, text.data() + at, sizeof bits);
    return std::uintptr_t{bits} << 8 * at;
  };
  const auto ends = [&](auto bits) { return part(bits, 0) | part(bits, text.size() - sizeof bits); };
  if (text.size() >= 4) return ends(std::uint32_t{});
  if (text.size() >= 2) return ends(std::uint16_t{});
  return text.empty() ? 0 : part(std::uint8_t{}, 0);
}

}  // namespace

Text::Text(std::string_view text) {
  if (text.size() <= kInline) {
    bits_ = as_word(text) << 8 | kEmpty | text.size() << 1;
    return;
  }
  void* memory = ::operator new(sizeof(Block) + text.size());
  auto* block = ::new (memory) Block{{1}, static_cast<std::uint32_t>(text.size())};
  std::memcpy(block->text(), text.data(), text.size());
  bits_ = reinterpret_cast<std::uintptr_t>(block);
}

void Text::release() noexcept {
  Block* mine = block();
  if (mine->references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  mine->~Block();
  ::operator delete(mine);
}

std::string Text::joined(std::string_view a, std::string_view b) {
  std::string text;
  text.reserve(a.size() + b.size());
  text += a;
  text += b;
  return text;
}

Labels::Labels(std::initializer_list<value_type> items) {
  for (const auto& item : items) set(item.first, item.second);
}

Labels::Labels(std::vector<value_type> items) : items_(std::move(items)) {
  const auto before = [](const value_type& a, const value_type& b) { return a.first < b.first; };
  const auto same = [](const value_type& a, const value_type& b) { return a.first == b.first; };
  if (std::adjacent_find(items_.begin(), items_.end(), std::not_fn(before)) == items_.end()) return;
  std::stable_sort(items_.begin(), items_.end(), before);
  std::reverse(items_.begin(), items_.end());
  items_.erase(std::unique(items_.begin(), items_.end(), same), items_.end());
  std::reverse(items_.begin(), items_.end());
}

const Text* Labels::find(std::string_view key) const noexcept {
  const auto at = position(key);
  return at != items_.end() && at->first == key ? &at->second : nullptr;
}

void Labels::set(Text key, Text value) {
  const auto at = items_.begin() + (position(key) - items_.begin());
  if (at != items_.end() && at->first == key) {
    at->second = std::move(value);
  } else {
    items_.emplace(at, std::move(key), std::move(value));
  }
}

bool Labels::contains_all(const Labels& wanted) const noexcept {
  return std::all_of(wanted.begin(), wanted.end(), [this](const value_type& pair) {
    const Text* value = find(pair.first);
    return value != nullptr && *value == pair.second;
  });
}

Labels::const_iterator Labels::position(std::string_view key) const noexcept {
  return std::lower_bound(
      items_.begin(), items_.end(), key,
      [](const value_type& item, std::string_view wanted) { return item.first < wanted; });
}

}  // namespace discovery::base
