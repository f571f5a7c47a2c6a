#include "lib/base/text.h"

#include <bit>
#include <cstring>
#include <new>

namespace discovery::base {

static_assert(std::endian::native == std::endian::little, "the lowest byte of a word must come first");

Text::Text(std::string_view text) {
  if (text.size() <= kInline) {
    std::uintptr_t bits = 0;
    for (auto c = text.rbegin(); c != text.rend(); ++c) bits = (bits | static_cast<unsigned char>(*c)) << 8;
    bits_ = bits | kEmpty | text.size() << 1;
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
