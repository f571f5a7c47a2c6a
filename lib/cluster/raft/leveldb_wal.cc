#include "lib/cluster/raft/leveldb_wal.h"

#include <array>
#include <bit>
#include <cstdint>
#include <string>

namespace discovery::raft {
namespace {

constexpr std::size_t kBlockBytes = 32768, kSectorBytes = 512;
constexpr std::size_t kHeadBytes = 7;  // checksum (4), length (2), type (1)
enum FragmentType : char { kWholeBatch = 1, kFirstFragment, kMiddleFragment, kLastFragment };

std::uint64_t leveldb_number(std::string_view little_endian) {
  std::uint64_t value = 0;
  for (auto byte = little_endian.rbegin(); byte != little_endian.rend(); ++byte)
    value = value << 8 | static_cast<unsigned char>(*byte);
  return value;
}

/// CRC-32C, masked as LevelDB stores it.
std::uint32_t leveldb_checksum(std::string_view bytes) {
  static constexpr auto kTable = [] {
    std::array<std::uint32_t, 256> table{};
    for (std::uint32_t byte = 0; byte < table.size(); ++byte) {
      std::uint32_t& crc = table[byte] = byte;
      for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1U) * 0x82F63B78U);
    }
    return table;
  }();
  std::uint32_t crc = ~0U;
  for (const char byte : bytes) crc = (crc >> 8) ^ kTable[(crc ^ static_cast<unsigned char>(byte)) & 0xFFU];
  return std::rotr(~crc, 15) + 0xA282EAD8U;
}

/// The payload of the fragment at the start of `block`, if it is intact.
std::optional<std::string_view> intact_fragment(std::string_view block) {
  if (block.size() < kHeadBytes || block[6] < kWholeBatch || block[6] > kLastFragment) return std::nullopt;
  const std::size_t length = leveldb_number(block.substr(4, 2));
  if (kHeadBytes + length > block.size() ||
      leveldb_checksum(block.substr(6, length + 1)) != leveldb_number(block.substr(0, 4)))
    return std::nullopt;
  return block.substr(kHeadBytes, length);
}

/// Takes a string that follows its length, a varint.
bool take_slice(std::string_view& bytes, std::string_view& slice) {
  std::uint64_t length = 0;
  for (unsigned shift = 0; shift < 35 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    length |= std::uint64_t{byte & 0x7FU} << shift;
    if (byte >= 0x80) continue;
    slice = bytes.substr(0, length);
    bytes.remove_prefix(slice.size());
    return slice.size() == length;
  }
  return false;
}

/// A batch is its first sequence number (8 bytes), a count (4), and for each write a tag, a key and a value.
void read_batch(std::string_view batch, const std::function<void(const LevelDbWrite&)>& take) {
  constexpr std::size_t kBatchHeadBytes = 12;
  if (batch.size() < kBatchHeadBytes) return;
  std::uint64_t sequence = leveldb_number(batch.substr(0, 8));
  for (batch.remove_prefix(kBatchHeadBytes); !batch.empty(); ++sequence) {
    const bool has_value = batch.front() != 0;
    batch.remove_prefix(1);
    LevelDbWrite write{sequence};
    if (!take_slice(batch, write.key) || (has_value && !take_slice(batch, write.value.emplace()))) return;
    take(write);
  }
}

}  // namespace

WalDamage read_leveldb_wal(std::string_view log, const std::function<void(const LevelDbWrite&)>& take) {
  const std::size_t used = log.find_last_not_of('\0') + 1;
  std::size_t intact_until = 0;
  std::string batch;
  bool collecting = false, skipped = false, inside = false;
  for (std::size_t at = 0; at < used;) {
    const std::size_t left = kBlockBytes - at % kBlockBytes;
    const std::optional<std::string_view> fragment = intact_fragment(log.substr(at, left));
    if (!fragment) {
      const bool is_padding = left < kHeadBytes;
      collecting &= is_padding;
      skipped |= !is_padding;
      ++at;
      continue;
    }
    const char type = log[at + 6];
    at += kHeadBytes + fragment->size();
    if (type == kWholeBatch || type == kFirstFragment) {
      batch.clear();
      collecting = true;
    }
    if (!collecting) continue;
    batch += *fragment;
    if (type != kWholeBatch && type != kLastFragment) continue;
    read_batch(batch, take);
    collecting = false;
    inside = skipped;
    intact_until = at;
  }
  return {inside, intact_until < used};
}

/// The key ends with 8 bytes: a tag, and the sequence number.
std::optional<LevelDbWrite> read_leveldb_row(std::string_view internal_key, std::string_view value) {
  if (internal_key.size() < 8) return std::nullopt;
  const std::size_t tag = internal_key.size() - 8;
  return LevelDbWrite{leveldb_number(internal_key.substr(tag + 1)), internal_key.substr(0, tag),
                      internal_key[tag] != 0 ? std::optional(value) : std::nullopt};
}

std::optional<std::size_t> find_torn_record(std::string_view log) {
  const std::size_t zeros_from = log.find_last_not_of('\0') + 1;
  for (std::size_t at = 0; at + kHeadBytes <= log.size();) {
    if (const std::size_t left = kBlockBytes - at % kBlockBytes; left < kHeadBytes) {
      at += left;
      continue;
    }
    const std::size_t length = leveldb_number(log.substr(at + 4, 2));
    const std::size_t end = at + kHeadBytes + length;
    if (leveldb_checksum(log.substr(at + 6, length + 1)) != leveldb_number(log.substr(at, 4))) {
      const std::size_t last_sector = (end - 1) / kSectorBytes * kSectorBytes;
      const bool torn = end <= log.size() && (zeros_from <= at + kHeadBytes || zeros_from <= last_sector);
      return torn ? std::optional(at) : std::nullopt;
    }
    at = end;
  }
  return std::nullopt;
}

}  // namespace discovery::raft
