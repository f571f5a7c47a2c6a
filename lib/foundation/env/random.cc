#include "lib/foundation/env/random.h"

#include <bit>
#include <cerrno>
#include <cstring>
#include <string>
#include <system_error>
#include <utility>

#include "lib/foundation/base/uuid.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/os/random.h"

namespace discovery::env {

SeededRandom::SeededRandom(std::uint64_t seed) noexcept : state_{} {
  for (auto& word : state_) {
    seed += 0x9e3779b97f4a7c15U;
    std::uint64_t mixed = seed;
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9U;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebU;
    word = mixed ^ (mixed >> 31);
  }
}

std::uint64_t SeededRandom::next() {
  const std::uint64_t result = std::rotl(state_[1] * 5, 7) * 9;
  const std::uint64_t shifted = state_[1] << 17;
  state_[2] ^= state_[0];
  state_[3] ^= state_[1];
  state_[1] ^= state_[2];
  state_[0] ^= state_[3];
  state_[2] ^= shifted;
  state_[3] = std::rotl(state_[3], 45);
  return result;
}

std::uint64_t SystemRandom::next() {
  if (left_ == 0) {
    if (!os::fill_random(std::as_writable_bytes(std::span(batch_))))
      throw std::system_error(errno, std::generic_category(), "failed to get random numbers from the system");
    left_ = batch_.size();
  }
  return std::exchange(batch_[--left_], 0);
}

std::string random_uuid(Random& random) {
  std::array<std::uint8_t, 16> bytes{};
  const std::array<std::uint64_t, 2> drawn = {random.next(), random.next()};
  std::memcpy(bytes.data(), drawn.data(), bytes.size());
  return base::format_uuid(bytes);
}

}  // namespace discovery::env
