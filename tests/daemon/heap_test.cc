// Which freed blocks are kept, and who gets them.

#include "daemon/heap.h"

#include <cstdlib>

#include <catch2/catch.hpp>

namespace discovery {
namespace {

TEST_CASE("a spare block goes only to who has room in it", "[daemon][heap]") {
  SpareBlocks spare;
  void* block = nullptr;  // no more of it is written
  for (std::size_t room = 0; room < 2 * SpareBlocks::kLargest; ++room) {
    CAPTURE(room);
    const bool kept = spare.keep(&block, room);
    REQUIRE(kept == (room >= SpareBlocks::kSmallest && room <= SpareBlocks::kLargest));
    std::size_t size = 2 * SpareBlocks::kLargest;
    while (size > 0 && spare.take(size) == nullptr) --size;
    REQUIRE(size <= room);
    if (kept) REQUIRE(size + SpareBlocks::kStep > room);
  }
}

TEST_CASE("a block that was made for a size serves all who get it later", "[daemon][heap]") {
  SpareBlocks spare;
  void* block = nullptr;
  for (std::size_t size = 0; size <= SpareBlocks::kLargest; ++size) {
    CAPTURE(size);
    const std::size_t room = SpareBlocks::room_for(size);
    REQUIRE(room >= size);
    REQUIRE(spare.keep(&block, room));
    REQUIRE(spare.take(room + 1) == nullptr);
    REQUIRE(spare.take(size) == &block);
  }
  CHECK(SpareBlocks::room_for(SpareBlocks::kLargest + 1) == SpareBlocks::kLargest + 1);
}

TEST_CASE("only so many blocks are kept, and they go with their keeper", "[daemon][heap]") {
  SpareBlocks spare;
  const auto fill = [&spare](std::size_t room) {
    for (std::size_t kept = 0;; ++kept) {
      void* const block = std::malloc(room);
      if (!spare.keep(block, room)) return std::free(block), kept;
    }
  };
  constexpr std::size_t kSize = 104;
  CHECK(fill(kSize) == SpareBlocks::kBytes / kSize + 1);
  std::free(spare.take(kSize));
  CHECK(fill(kSize) == 1);
  CHECK(fill(kSize + SpareBlocks::kStep) == SpareBlocks::kOfEach);
}

}  // namespace
}  // namespace discovery
