#include "lib/base/digest.h"

#include <libdeflate.h>

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>
#endif

#include <algorithm>
#include <array>
#include <bit>
#include <climits>
#include <cstdint>
#include <cstring>
#include <span>

namespace discovery::base {

namespace {

/// The first 64 bits of the fractional parts of the cube roots of the first 80 primes. SHA-256 takes the
/// first 32 bits of the first 64 of them.
constexpr std::array<std::uint64_t, 80> kRoundConstants = {
    0x428a2f98d728ae22, 0x7137449123ef65cd, 0xb5c0fbcfec4d3b2f, 0xe9b5dba58189dbbc, 0x3956c25bf348b538,
    0x59f111f1b605d019, 0x923f82a4af194f9b, 0xab1c5ed5da6d8118, 0xd807aa98a3030242, 0x12835b0145706fbe,
    0x243185be4ee4b28c, 0x550c7dc3d5ffb4e2, 0x72be5d74f27b896f, 0x80deb1fe3b1696b1, 0x9bdc06a725c71235,
    0xc19bf174cf692694, 0xe49b69c19ef14ad2, 0xefbe4786384f25e3, 0x0fc19dc68b8cd5b5, 0x240ca1cc77ac9c65,
    0x2de92c6f592b0275, 0x4a7484aa6ea6e483, 0x5cb0a9dcbd41fbd4, 0x76f988da831153b5, 0x983e5152ee66dfab,
    0xa831c66d2db43210, 0xb00327c898fb213f, 0xbf597fc7beef0ee4, 0xc6e00bf33da88fc2, 0xd5a79147930aa725,
    0x06ca6351e003826f, 0x142929670a0e6e70, 0x27b70a8546d22ffc, 0x2e1b21385c26c926, 0x4d2c6dfc5ac42aed,
    0x53380d139d95b3df, 0x650a73548baf63de, 0x766a0abb3c77b2a8, 0x81c2c92e47edaee6, 0x92722c851482353b,
    0xa2bfe8a14cf10364, 0xa81a664bbc423001, 0xc24b8b70d0f89791, 0xc76c51a30654be30, 0xd192e819d6ef5218,
    0xd69906245565a910, 0xf40e35855771202a, 0x106aa07032bbd1b8, 0x19a4c116b8d2d0c8, 0x1e376c085141ab53,
    0x2748774cdf8eeb99, 0x34b0bcb5e19b48a8, 0x391c0cb3c5c95a63, 0x4ed8aa4ae3418acb, 0x5b9cca4f7763e373,
    0x682e6ff3d6b2b8a3, 0x748f82ee5defb2fc, 0x78a5636f43172f60, 0x84c87814a1f0ab72, 0x8cc702081a6439ec,
    0x90befffa23631e28, 0xa4506cebde82bde9, 0xbef9a3f7b2c67915, 0xc67178f2e372532b, 0xca273eceea26619c,
    0xd186b8c721c0c207, 0xeada7dd6cde0eb1e, 0xf57d4f7fee6ed178, 0x06f067aa72176fba, 0x0a637dc5a2c898a6,
    0x113f9804bef90dae, 0x1b710b35131c471b, 0x28db77f523047d84, 0x32caab7b40c72493, 0x3c9ebe0a15c9bebc,
    0x431d67c49c100d4c, 0x4cc5d4becb3e42b6, 0x597f299cfc657e2a, 0x5fcb6fab3ad6faec, 0x6c44198c4a475817};

/// The same of the square roots of the first 8 primes.
constexpr std::array<std::uint64_t, 8> kStart = {0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b,
                                                 0xa54ff53a5f1d36f1, 0x510e527fade682d1, 0x9b05688c2b3e6c1f,
                                                 0x1f83d9abfb41bd6b, 0x5be0cd19137e2179};

/// Two rotations to the right, and a third or a shift.
struct Mix {
  int a, b, c;
};

template <class W>
struct Rules;
template <>
struct Rules<std::uint32_t> {
  static constexpr std::size_t kRounds = 64;
  static constexpr Mix kBig0{2, 13, 22}, kBig1{6, 11, 25}, kSmall0{7, 18, 3}, kSmall1{17, 19, 10};
};
template <>
struct Rules<std::uint64_t> {
  static constexpr std::size_t kRounds = 80;
  static constexpr Mix kBig0{28, 34, 39}, kBig1{14, 18, 41}, kSmall0{1, 8, 7}, kSmall1{19, 61, 6};
};

template <class W>
constexpr W big(const Mix& mix, W x) {
  return std::rotr(x, mix.a) ^ std::rotr(x, mix.b) ^ std::rotr(x, mix.c);
}
template <class W>
constexpr W small(const Mix& mix, W x) {
  return std::rotr(x, mix.a) ^ std::rotr(x, mix.b) ^ (x >> mix.c);
}
static_assert(std::endian::native == std::endian::little);
std::uint32_t from_big_endian(std::uint32_t word) { return __builtin_bswap32(word); }
std::uint64_t from_big_endian(std::uint64_t word) { return __builtin_bswap64(word); }
/// The first bits of a constant.
template <class W>
constexpr W first_bits(std::uint64_t constant) {
  return static_cast<W>(constant >> (64 - CHAR_BIT * sizeof(W)));
}

#if defined(__x86_64__)

bool has_sha_instructions() {
  static const bool has = [] {
    unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
    return __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) != 0 && (ebx & bit_SHA) != 0;
  }();
  return has;
}

constexpr auto kShortConstants = [] {
  std::array<std::uint32_t, Rules<std::uint32_t>::kRounds> constants{};
  for (std::size_t t = 0; t < constants.size(); ++t)
    constants[t] = first_bits<std::uint32_t>(kRoundConstants[t]);
  return constants;
}();

/// A block of SHA-256 by the processor's own instructions, which are much faster. They take the working
/// variables as (a, b, e, f) and (c, d, g, h), the first of each in the highest lane.
[[gnu::target("sha,ssse3")]] void take_by_instructions(std::array<std::uint32_t, 8>& hash,
                                                       const char* block) {
  const auto lane = [&hash](std::size_t at) { return static_cast<int>(hash[at]); };
  const auto load = [](const void* from) { return _mm_loadu_si128(static_cast<const __m128i*>(from)); };
  const __m128i big_endian = _mm_set_epi8(12, 13, 14, 15, 8, 9, 10, 11, 4, 5, 6, 7, 0, 1, 2, 3);
  __m128i abef = _mm_set_epi32(lane(0), lane(1), lane(4), lane(5));
  __m128i cdgh = _mm_set_epi32(lane(2), lane(3), lane(6), lane(7));
  // Sixteen words of the schedule, the oldest first.
  __m128i w0 = _mm_shuffle_epi8(load(block), big_endian);
  __m128i w1 = _mm_shuffle_epi8(load(block + 16), big_endian);
  __m128i w2 = _mm_shuffle_epi8(load(block + 32), big_endian);
  __m128i w3 = _mm_shuffle_epi8(load(block + 48), big_endian);
  for (std::size_t t = 0; t < kShortConstants.size(); t += 4) {
    const __m128i input = _mm_add_epi32(w0, load(&kShortConstants[t]));
    cdgh = _mm_sha256rnds2_epu32(cdgh, abef, input);
    abef = _mm_sha256rnds2_epu32(abef, cdgh, _mm_unpackhi_epi64(input, input));
    const __m128i partial = _mm_add_epi32(_mm_sha256msg1_epu32(w0, w1), _mm_alignr_epi8(w3, w2, 4));
    w0 = w1;
    w1 = w2;
    w2 = w3;
    w3 = _mm_sha256msg2_epu32(partial, w3);
  }
  const auto [f, e, b, a] = std::bit_cast<std::array<std::uint32_t, 4>>(abef);
  const auto [h, g, d, c] = std::bit_cast<std::array<std::uint32_t, 4>>(cdgh);
  hash = {hash[0] + a, hash[1] + b, hash[2] + c, hash[3] + d,
          hash[4] + e, hash[5] + f, hash[6] + g, hash[7] + h};
}

#endif

/// SHA-2 of words of 32 or 64 bits, with the names of FIPS 180-4, section 6.
template <class W>
class Sha2 {
 public:
  static constexpr std::size_t kBlock = 16 * sizeof(W);

  Sha2() {
    for (std::size_t i = 0; i < hash_.size(); ++i) hash_[i] = first_bits<W>(kStart[i]);
  }

  void add(std::string_view text) {
    size_ += text.size();
    if (!rest_.empty()) {
      const std::size_t missing = std::min(kBlock - rest_.size(), text.size());
      rest_ += text.substr(0, missing);
      text.remove_prefix(missing);
      if (rest_.size() < kBlock) return;
      take(rest_);
      rest_.clear();
    }
    for (; text.size() >= kBlock; text.remove_prefix(kBlock)) take(text.substr(0, kBlock));
    rest_ = text;
  }

  std::string finish() {
    const std::uint64_t bits = size_ * CHAR_BIT;
    // A bit that is set, zeroes, and the length, which takes up two words at the end of a block.
    rest_ += '\x80';
    rest_.resize(rest_.size() <= kBlock - 2 * sizeof(W) ? kBlock : 2 * kBlock);
    for (std::size_t i = 0; i < sizeof bits; ++i)
      rest_[rest_.size() - 1 - i] = static_cast<char>(bits >> (CHAR_BIT * i));
    for (std::string_view left = rest_; !left.empty(); left.remove_prefix(kBlock))
      take(left.substr(0, kBlock));
    return hex();
  }

 private:
  void take(std::string_view block) {
#if defined(__x86_64__)
    if constexpr (sizeof(W) == sizeof(std::uint32_t)) {
      if (has_sha_instructions()) return take_by_instructions(hash_, block.data());
    }
#endif
    std::array<W, Rules<W>::kRounds + 16> w;  // NOLINT(cppcoreguidelines-pro-type-member-init)
    std::memcpy(w.data(), block.data(), kBlock);
    for (std::size_t t = 0; t < 16; ++t) w[t] = from_big_endian(w[t]);
    auto [a, b, c, d, e, f, g, h] = hash_;
    // The schedule is made beside the rounds, each of which has to wait for the one before.
    for (std::size_t t = 0; t < Rules<W>::kRounds; ++t) {
      w[t + 16] = small(Rules<W>::kSmall1, w[t + 14]) + w[t + 9] + small(Rules<W>::kSmall0, w[t + 1]) + w[t];
      const W choice = (e & f) ^ (~e & g);
      const W majority = (a & b) ^ (a & c) ^ (b & c);
      const W t1 = h + big(Rules<W>::kBig1, e) + choice + first_bits<W>(kRoundConstants[t]) + w[t];
      const W t2 = big(Rules<W>::kBig0, a) + majority;
      h = g;
      g = f;
      f = e;
      e = d + t1;
      d = c;
      c = b;
      b = a;
      a = t1 + t2;
    }
    const std::array<W, 8> mixed = {a, b, c, d, e, f, g, h};
    for (std::size_t i = 0; i < hash_.size(); ++i) hash_[i] += mixed[i];
  }

  std::string hex() const {
    constexpr std::string_view kHex = "0123456789abcdef";
    std::string out;
    out.reserve(hash_.size() * sizeof(W) * 2);
    for (const W word : hash_) {
      for (int shift = CHAR_BIT * sizeof(W) - 4; shift >= 0; shift -= 4) out += kHex[(word >> shift) & 0xF];
    }
    return out;
  }

  std::array<W, 8> hash_{};
  std::uint64_t size_ = 0;
  std::string rest_;  ///< less than a block
};

template <class W>
std::string hex_of(std::string_view text) {
  Sha2<W> digest;
  digest.add(text);
  return digest.finish();
}

}  // namespace

std::uint32_t crc32(std::string_view bytes, std::uint32_t before) noexcept {
  return bytes.empty() ? before : ::libdeflate_crc32(before, bytes.data(), bytes.size());
}

std::string sha256_hex(std::string_view text) { return hex_of<std::uint32_t>(text); }

struct Sha256::State : Sha2<std::uint32_t> {};
Sha256::Sha256() : state_(std::make_unique<State>()) {}
Sha256::~Sha256() = default;
void Sha256::add(std::string_view piece) { state_->add(piece); }
std::string Sha256::finish() { return state_->finish(); }

std::string sha512_hex(std::string_view text) { return hex_of<std::uint64_t>(text); }

}  // namespace discovery::base
