#include "lib/cluster/gossip/wire.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <memory>

namespace discovery::gossip {

// --- packets and streams ------------------------------------------------------------------------------

std::string make_compound(std::span<const std::string_view> messages) {
  std::string out{static_cast<char>(MessageType::kCompound), static_cast<char>(messages.size())};
  for (const std::string_view message : messages) {
    out += static_cast<char>(message.size() >> 8);
    out += static_cast<char>(message.size() & 0xFF);
  }
  for (const std::string_view message : messages) out += message;
  return out;
}

std::optional<PushPull> read_push_pull(std::string_view body) {
  RecordReader reader(body);
  PushPullHeader header;
  if (!reader.read(header) || header.nodes > kMaxPushPullNodes) return std::nullopt;
  PushPull state{.join = header.join, .nodes = header.nodes, .states = reader.rest()};
  for (std::uint32_t left = header.nodes; left > 0; --left) {
    NodeState node;
    if (!reader.read(node)) return std::nullopt;
  }
  if (reader.rest().size() < header.user_state_size) return std::nullopt;
  state.user_state = reader.rest().substr(0, header.user_state_size);
  return state;
}

std::string compress_message(std::string_view message) {
  const std::string buffer = lzw_compress(message);
  return encode(MessageType::kCompress, Compressed{.buffer = buffer});
}

// --- LZW: https://pkg.go.dev/compress/lzw -------------------------------------------------------------

namespace {

constexpr unsigned kClear = 256, kEnd = 257, kFirstWidth = 9, kLastWidth = 12, kCodes = 1U << kLastWidth;

/// Codes of growing width, the least significant bit first.
class CodeWriter {
 public:
  explicit CodeWriter(std::string& out) : out_(out) {}

  void put(unsigned code) {
    bits_ |= std::uint64_t{code} << count_;
    for (count_ += width_; count_ >= 8; count_ -= 8, bits_ >>= 8) out_ += static_cast<char>(bits_ & 0xFF);
  }
  /// Counts a code of data; true if the table is full, and both sides begin anew.
  bool count_code() {
    ++newest_;
    if (newest_ == 1U << width_) ++width_;
    if (newest_ != kCodes - 1) return false;
    put(kClear);
    width_ = kFirstWidth;
    newest_ = kEnd;
    return true;
  }
  void finish() {
    put(kEnd);
    if (count_ > 0) out_ += static_cast<char>(bits_ & 0xFF);
  }
  unsigned newest() const { return newest_; }

 private:
  std::string& out_;
  std::uint64_t bits_ = 0;
  unsigned count_ = 0, width_ = kFirstWidth, newest_ = kEnd;
};

/// Which code stands for a known code and one more byte.
class CodeTable {
 public:
  void clear() { cells_.fill(0); }
  /// Where the code for `key` is, above its lowest twelve bits the key; 0 if there is none yet.
  std::uint32_t& find(unsigned key) {
    unsigned at = (key * 0x9E3779B1U) >> 19;
    while (cells_[at] != 0 && cells_[at] >> 12 != key) at = (at + 1) % kCells;
    return cells_[at];
  }

 private:
  static constexpr unsigned kCells = 2 * kCodes;
  std::array<std::uint32_t, kCells> cells_{};
};

}  // namespace

std::string lzw_compress(std::string_view bytes) {
  std::string out;
  out.reserve(bytes.size() + 8);
  CodeWriter writer(out);
  writer.put(kClear);
  CodeTable table;
  unsigned code = bytes.empty() ? 0 : static_cast<unsigned char>(bytes.front());
  for (const char next : bytes.substr(std::min<std::size_t>(bytes.size(), 1))) {
    const unsigned key = code << 8 | static_cast<unsigned char>(next);
    std::uint32_t& known = table.find(key);
    if (known != 0) {
      code = known & (kCodes - 1);
      continue;
    }
    writer.put(code);
    code = static_cast<unsigned char>(next);
    if (writer.count_code()) {
      table.clear();
    } else {
      known = key << 12 | writer.newest();
    }
  }
  if (!bytes.empty()) {
    writer.put(code);
    writer.count_code();
  }
  writer.finish();
  return out;
}

std::optional<std::string> lzw_decompress(std::string_view compressed, std::size_t limit) {
  // What a code stands for has been put out before: one expansion, and the first byte of the next.
  constexpr std::size_t kStride = 16;
  std::array<std::uint32_t, kCodes + 1> begins{};
  std::string out;
  std::size_t size = 0;
  std::uint64_t bits = 0;
  unsigned count = 0, width = kFirstWidth, newest = kEnd;
  for (const char byte : compressed) {
    bits |= std::uint64_t{static_cast<unsigned char>(byte)} << count;
    count += 8;
    if (count < width) continue;
    const auto code = static_cast<unsigned>(bits & ((1U << width) - 1));
    bits >>= width;
    count -= width;
    if (code == kEnd) {
      out.resize(size);
      return out;
    }
    if (code == kClear) {
      width = kFirstWidth;
      newest = kEnd;
      continue;
    }
    if (code > newest) return std::nullopt;
    if (newest < kCodes) begins[++newest] = static_cast<std::uint32_t>(size);
    if (newest == 1U << width && width < kLastWidth) ++width;
    const std::size_t known = code < kClear ? 0 : begins[code + 1] - begins[code];
    if (size + known >= limit) return std::nullopt;
    if (size + known + kStride > out.size()) out.resize(std::min(2 * (size + known), limit) + kStride);
    char* const to = out.data() + size;
    const char* const from = out.data() + begins[code];
    for (std::size_t at = 0; at < known; at += kStride) std::memmove(to + at, from + at, kStride);
    to[known] = code < kClear ? static_cast<char>(code) : from[known];
    size += known + 1;
  }
  return std::nullopt;  // no end
}

}  // namespace discovery::gossip
