#include "lib/foundation/base/encoding.h"

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace discovery::base {
namespace {

constexpr std::string_view kAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::uint8_t kNoDigit = 0xFF;

/// Two letters for each value of 12 bits: half as many look-ups as letter by letter. The first letter is the
/// low byte.
constexpr auto kPairs = [] {
  std::array<std::uint16_t, 4096> pairs{};
  for (std::size_t i = 0; i < pairs.size(); ++i) {
    pairs[i] = static_cast<std::uint16_t>(kAlphabet[i >> 6] | kAlphabet[i & 63] << 8);
  }
  return pairs;
}();

constexpr auto kDigits = [] {
  std::array<std::uint8_t, 256> digits{};
  digits.fill(kNoDigit);
  for (std::size_t i = 0; i < kAlphabet.size(); ++i) {
    digits[static_cast<unsigned char>(kAlphabet[i])] = static_cast<std::uint8_t>(i);
  }
  return digits;
}();

std::uint64_t byte_at(const char* at) { return static_cast<unsigned char>(*at); }

/// The four letters of three bytes, the first in the low byte.
std::uint64_t letters_of(std::uint64_t bits) {
  return kPairs[bits >> 12 & 0xFFF] | std::uint64_t{kPairs[bits & 0xFFF]} << 16;
}

std::uint64_t load_big_endian(const char* from) {
  std::uint64_t value = 0;
  std::memcpy(&value, from, sizeof(value));
  return std::endian::native == std::endian::little ? std::byteswap(value) : value;
}

void store_little_endian(char* to, std::uint64_t value) {
  if (std::endian::native == std::endian::big) value = std::byteswap(value);
  std::memcpy(to, &value, sizeof(value));
}

std::uint8_t digit_of(char c) { return kDigits[static_cast<unsigned char>(c)]; }

Status illegal(std::size_t at) {
  return invalid_argument("illegal base64 data at input byte " + std::to_string(at));
}

/// Reads one letter at a time, past line ends.
class Letters {
 public:
  Letters(std::string_view text, std::size_t at) : text_(text), at_(at) { skip_line_ends(); }
  bool done() const { return at_ == text_.size(); }
  std::size_t position() const { return at_; }
  char peek() const { return text_[at_]; }
  void advance() {
    ++at_;
    skip_line_ends();
  }

 private:
  void skip_line_ends() {
    while (at_ < text_.size() && (text_[at_] == '\n' || text_[at_] == '\r')) ++at_;
  }
  std::string_view text_;
  std::size_t at_;
};

/// Reads the end of a last group of fewer than four letters: the padding, and nothing behind it.
Status expect_padding(Letters& letters, std::size_t digits, std::size_t size) {
  if (letters.done()) return illegal(size - digits);
  if (digits < 2) return illegal(letters.position());
  letters.advance();
  if (digits == 2) {
    if (letters.done()) return illegal(size);
    if (letters.peek() != '=') return illegal(letters.position() - 1);
    letters.advance();
  }
  return letters.done() ? Status() : illegal(letters.position());
}

/// What a letter adds to the three bytes of its group, at each of the four places; the first byte is the low
/// one. What is no letter sets the byte above them.
constexpr std::uint32_t kNoGroup = 0xFF000000;
constexpr auto kParts = [] {
  std::array<std::array<std::uint32_t, 256>, 4> parts{};
  for (std::size_t place = 0; place < parts.size(); ++place) {
    for (std::size_t c = 0; c < kDigits.size(); ++c) {
      const std::uint32_t bits = std::uint32_t{kDigits[c]} << (26 - 6 * place);
      parts[place][c] = kDigits[c] == kNoDigit ? kNoGroup : std::byteswap(bits);
    }
  }
  return parts;
}();

#if defined(__x86_64__)

/// Decodes blocks of 32 letters at the head of `text`; gives how much of the text they are. Writes four bytes
/// too many.
[[gnu::target("avx2")]] std::size_t decode_blocks(std::string_view text, char* to) {
  using Block = unsigned char __attribute__((vector_size(32)));
  const __m256i in_order =
      _mm256_broadcastsi128_si256(_mm_setr_epi8(2, 1, 0, 6, 5, 4, 10, 9, 8, 14, 13, 12, -1, -1, -1, -1));
  std::size_t at = 0;
  for (Block block; at + sizeof block <= text.size(); at += sizeof block, to += sizeof block / 4 * 3) {
    std::memcpy(&block, text.data() + at, sizeof block);
    const Block upper = block - 'A', lower = block - 'a', number = block - '0';
    Block digits = block == '+' ? 62 : block == '/' ? 63 : ~Block{};
    digits = upper < 26 ? upper : lower < 26 ? lower + 26 : number < 10 ? number + 52 : digits;
    if (_mm256_movemask_epi8(reinterpret_cast<__m256i>(digits)) != 0) break;
    // Neighbours are joined: digits to 12 bits, those to 24.
    const __m256i pairs = _mm256_maddubs_epi16(reinterpret_cast<__m256i>(digits), _mm256_set1_epi16(0x0140));
    const __m256i bytes = _mm256_shuffle_epi8(_mm256_madd_epi16(pairs, _mm256_set1_epi32(0x11000)), in_order);
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to), _mm256_castsi256_si128(bytes));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to + 12), _mm256_extracti128_si256(bytes, 1));
  }
  return at;
}

#endif

/// Decodes the groups at the head of `text` that are four letters each; gives how much of the text they are.
std::size_t decode_plain_groups(std::string_view text, std::string& out) {
  const std::size_t start = out.size();
  out.resize(start + text.size() / 4 * 3 + 4);  // they are written with some bytes too many
  char* const first = out.data() + start;
  std::size_t at = 0;
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx2")) at = decode_blocks(text, first);
#endif
  for (char* to = first + at / 4 * 3; at + 4 <= text.size(); at += 4, to += 3) {
    const char* const from = text.data() + at;
    std::uint32_t bytes = kParts[0][byte_at(from)] | kParts[1][byte_at(from + 1)] |
                          kParts[2][byte_at(from + 2)] | kParts[3][byte_at(from + 3)];
    if ((bytes & kNoGroup) != 0) break;
    if (std::endian::native == std::endian::big) bytes = std::byteswap(bytes);
    std::memcpy(to, &bytes, sizeof bytes);
  }
  out.resize(start + at / 4 * 3);
  return at;
}

}  // namespace

void append_base64(std::string& out, std::string_view bytes) {
  const std::size_t start = out.size();
  out.resize(start + encoded_base64_size(bytes.size()));
  write_base64(out.data() + start, bytes);
}

void write_base64(char* to, std::string_view bytes) {
  const char* from = bytes.data();
  std::size_t left = bytes.size();
  // Six bytes at a time, from a load of eight.
  for (; left >= 8; left -= 6, from += 6, to += 8) {
    const std::uint64_t bits = load_big_endian(from);
    store_little_endian(to, letters_of(bits >> 40) | letters_of(bits >> 16) << 32);
  }
  for (; left > 0; to += 4) {
    const std::size_t taken = left < 3 ? left : 3;
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < taken; ++i) bits |= byte_at(from + i) << (16 - 8 * i);
    const std::uint64_t letters = letters_of(bits);
    for (std::size_t i = 0; i < 4; ++i) to[i] = i <= taken ? static_cast<char>(letters >> 8 * i & 0xFF) : '=';
    left -= taken;
    from += taken;
  }
}

std::string encode_base64(std::string_view bytes) {
  std::string out;
  append_base64(out, bytes);
  return out;
}

Result<std::string> decode_base64(std::string_view text) {
  std::string out;
  if (Status status = append_decoded_base64(out, text); !status.ok()) return status;
  return out;
}

Status append_decoded_base64(std::string& out, std::string_view text) {
  const std::size_t plain = decode_plain_groups(text, out);
  Letters letters(text, plain);
  while (!letters.done()) {
    std::uint32_t bits = 0;
    std::size_t digits = 0;
    for (; digits < 4 && !letters.done() && letters.peek() != '='; ++digits, letters.advance()) {
      const std::uint8_t digit = digit_of(letters.peek());
      if (digit == kNoDigit) return illegal(letters.position());
      bits = bits << 6 | digit;
    }
    if (digits < 4) {
      if (Status status = expect_padding(letters, digits, text.size()); !status.ok()) return status;
      bits <<= 6 * (4 - digits);
    }
    for (std::size_t i = 0; i + 1 < digits; ++i) out += static_cast<char>(bits >> (16 - 8 * i) & 0xFF);
  }
  return {};
}

namespace {

int hex_value(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  const char lower = static_cast<char>(c | 0x20);
  return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

}  // namespace

std::string percent_encode(std::string_view text, std::string_view also_plain) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       std::string_view("-_.~").find(c) != std::string_view::npos ||
                       also_plain.find(c) != std::string_view::npos;
    if (plain) {
      out += c;
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out.append({'%', kHex[byte >> 4], kHex[byte & 0xF]});
    }
  }
  return out;
}

std::string percent_decode(std::string_view text) {
  std::string decoded;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool escape =
        text[i] == '%' && i + 2 < text.size() && hex_value(text[i + 1]) >= 0 && hex_value(text[i + 2]) >= 0;
    if (escape) {
      decoded += static_cast<char>(hex_value(text[i + 1]) * 16 + hex_value(text[i + 2]));
      i += 2;
    } else {
      decoded += text[i];
    }
  }
  return decoded;
}

std::string encode_hex(std::string_view bytes) {
  constexpr std::string_view kLowerDigits = "0123456789abcdef";
  std::string hex;
  hex.reserve(2 * bytes.size());
  for (const char c : bytes) {
    hex += kLowerDigits[static_cast<unsigned char>(c) >> 4U];
    hex += kLowerDigits[static_cast<unsigned char>(c) & 15U];
  }
  return hex;
}

}  // namespace discovery::base
