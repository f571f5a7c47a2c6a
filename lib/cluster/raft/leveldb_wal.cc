#include "lib/cluster/raft/leveldb_wal.h"

#include <bit>
#include <cstdint>

namespace discovery::raft {
namespace {

std::uint32_t leveldb_number(std::string_view little_endian) {
  std::uint32_t value = 0;
  for (auto byte = little_endian.rbegin(); byte != little_endian.rend(); ++byte)
    value = value << 8 | static_cast<unsigned char>(*byte);
  return value;
}

/// CRC-32C, masked as LevelDB stores it.
std::uint32_t leveldb_checksum(std::string_view bytes) {
  std::uint32_t crc = ~0U;
  for (const char byte : bytes) {
    crc ^= static_cast<unsigned char>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1U) * 0x82F63B78U);
  }
  return std::rotr(~crc, 15) + 0xA282EAD8U;
}

}  // namespace

std::optional<std::size_t> find_torn_record(std::string_view log) {
  constexpr std::size_t kBlockBytes = 32768, kSectorBytes = 512;
  constexpr std::size_t kHeadBytes = 7;  // checksum (4), length (2), type (1)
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
