// Which freed blocks are kept, and who gets them.

#include "daemon/heap.h"

#include <cstdlib>

#include <catch2/catch.hpp>

namespace discovery {
namespace {

TEST_CASE("a spare block goes only to who has room in it", "[daemon][heap]") {
  SpareBlocks spare;
  char block = 0;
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

TEST_CASE("only so many blocks are kept, and they go with their keeper", "[daemon][heap]") {
  constexpr std::size_t kSize = 104;
  SpareBlocks spare;
  for (std::size_t i = 0; i < SpareBlocks::kMost; ++i) REQUIRE(spare.keep(std::malloc(kSize), kSize));
  char more = 0;
  CHECK_FALSE(spare.keep(&more, kSize));
}

}  // namespace
}  // namespace discovery
