#include "lib/foundation/base/gzip.h"

#include <libdeflate.h>
#include <zlib.h>

#include <algorithm>
#include <cstddef>
#include <limits>
#include <memory>
#include <span>

namespace discovery::base {

std::string gzip(std::string_view bytes, Packing packing) {
  const std::unique_ptr<libdeflate_compressor, void (*)(libdeflate_compressor*)> compressor(
      ::libdeflate_alloc_compressor(packing == Packing::kStored ? 0 : 1), ::libdeflate_free_compressor);
  if (!compressor) return {};
  std::string out(::libdeflate_gzip_compress_bound(compressor.get(), bytes.size()), '\0');
  out.resize(
      ::libdeflate_gzip_compress(compressor.get(), bytes.data(), bytes.size(), out.data(), out.size()));
  return out;
}

namespace {

using TakePiece = std::function<Status(std::string_view)>;

Status no_memory_to_unpack() { return {Code::kResourceExhausted, "there is no memory for unpacking"}; }

/// Takes the first member from `packed`, whatever it holds, and says what is wrong with it.
Status unpack_in_pieces(std::string_view& packed, std::span<char> room, const TakePiece& take) {
  constexpr int kGzipFormat = 16 + MAX_WBITS;
  z_stream stream{};
  if (::inflateInit2(&stream, kGzipFormat) != Z_OK) return no_memory_to_unpack();
  const std::unique_ptr<z_stream, int (*)(z_stream*)> ended_at_last(&stream, ::inflateEnd);
  for (int result = Z_OK; result != Z_STREAM_END;) {
    const auto offered =
        static_cast<uInt>(std::min<std::size_t>(packed.size(), std::numeric_limits<uInt>::max()));
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(packed.data()));  // zlib only reads it
    stream.avail_in = offered;
    stream.next_out = reinterpret_cast<Bytef*>(room.data());
    stream.avail_out = static_cast<uInt>(room.size());
    result = ::inflate(&stream, Z_NO_FLUSH);
    if (result != Z_OK && result != Z_STREAM_END)
      return {Code::kDataLoss, result == Z_BUF_ERROR ? "unexpected EOF" : "gzip: invalid checksum"};
    packed.remove_prefix(offered - stream.avail_in);
    if (Status status = take({room.data(), room.size() - stream.avail_out}); !status.ok()) return status;
  }
  return {};
}

}  // namespace

/// libdeflate is several times as fast as zlib, but needs room for a whole member. Ours are small enough.
Status gunzip(std::string_view packed, const TakePiece& take) {
  constexpr std::size_t kRoom = std::size_t{512} << 10;
  const std::unique_ptr<libdeflate_decompressor, void (*)(libdeflate_decompressor*)> decompressor(
      ::libdeflate_alloc_decompressor(), ::libdeflate_free_decompressor);
  if (!decompressor) return no_memory_to_unpack();
  const auto room = std::make_unique_for_overwrite<char[]>(kRoom);
  Status status;
  do {
    std::size_t taken = 0, size = 0;
    if (::libdeflate_gzip_decompress_ex(decompressor.get(), packed.data(), packed.size(), room.get(), kRoom,
                                        &taken, &size) == LIBDEFLATE_SUCCESS) {
      packed.remove_prefix(taken);
      status = take({room.get(), size});
    } else {
      status = unpack_in_pieces(packed, {room.get(), kRoom}, take);
    }
  } while (status.ok() && !packed.empty());
  return status;
}

}  // namespace discovery::base
