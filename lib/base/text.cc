#include "lib/base/text.h"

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

}  // namespace discovery::base
