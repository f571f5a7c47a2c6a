#include "lib/foundation/deflate/gzip.h"

#include <libdeflate.h>
#include <zlib.h>

#include <algorithm>
#include <cstddef>
#include <limits>
#include <memory>
#include <utility>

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

Status no_memory_to_unpack() { return {Code::kResourceExhausted, "not enough memory to decompress"}; }

/// libdeflate is several times as fast as zlib, but needs room for a whole member. Ours are small enough;
/// zlib takes the others, and names what is wrong with a damaged one.
class Decompressor {
 public:
  explicit Decompressor(ByteWindow packed) : packed_(std::move(packed)) {}

  Result<std::string_view> next() {
    if (!libdeflate_) return no_memory_to_unpack();
    while (true) {
      if (Status status = packed_.fill(zlib_ ? 1 : kRoom); !status.ok()) return status;
      if (std::exchange(begun_, true) && !zlib_ && packed_.bytes().empty()) return std::string_view();
      const Result<std::size_t> size = zlib_ ? continue_member() : begin_member();
      if (!size.ok()) return size.status();
      if (*size > 0) return std::string_view(room_.get(), *size);
    }
  }

 private:
  static constexpr std::size_t kRoom = std::size_t{512} << 10;

  Result<std::size_t> begin_member() {
    const std::string_view input = packed_.bytes();
    std::size_t taken = 0, size = 0;
    if (::libdeflate_gzip_decompress_ex(libdeflate_.get(), input.data(), input.size(), room_.get(), kRoom,
                                        &taken, &size) == LIBDEFLATE_SUCCESS) {
      packed_.consume(taken);
      return size;
    }
    constexpr int kGzipFormat = 16 + MAX_WBITS;
    stream_ = {};
    if (::inflateInit2(&stream_, kGzipFormat) != Z_OK) return no_memory_to_unpack();
    zlib_.reset(&stream_);
    return continue_member();
  }

  Result<std::size_t> continue_member() {
    const std::string_view input = packed_.bytes().substr(0, std::numeric_limits<uInt>::max());
    stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(input.data()));  // zlib only reads it
    stream_.avail_in = static_cast<uInt>(input.size());
    stream_.next_out = reinterpret_cast<Bytef*>(room_.get());
    stream_.avail_out = kRoom;
    const int result = ::inflate(&stream_, Z_NO_FLUSH);
    if (result != Z_OK && result != Z_STREAM_END)
      return Status(Code::kDataLoss, result == Z_BUF_ERROR ? "unexpected EOF" : "gzip: invalid checksum");
    packed_.consume(input.size() - stream_.avail_in);
    const std::size_t size = kRoom - stream_.avail_out;
    if (result == Z_STREAM_END) zlib_.reset();
    return size;
  }

  ByteWindow packed_;
  bool begun_ = false;
  const std::unique_ptr<char[]> room_ = std::make_unique_for_overwrite<char[]>(kRoom);
  const std::unique_ptr<libdeflate_decompressor, void (*)(libdeflate_decompressor*)> libdeflate_{
      ::libdeflate_alloc_decompressor(), ::libdeflate_free_decompressor};
  z_stream stream_{};
  std::unique_ptr<z_stream, int (*)(z_stream*)> zlib_{nullptr, ::inflateEnd};  ///< set within a member
};

}  // namespace

ChunkSource gunzip(ByteWindow packed) {
  return [decompressor = std::make_shared<Decompressor>(std::move(packed))] { return decompressor->next(); };
}

Status gunzip(std::string_view packed, const std::function<Status(std::string_view)>& take) {
  Decompressor decompressor{ByteWindow(packed)};
  while (true) {
    const Result<std::string_view> chunk = decompressor.next();
    if (!chunk.ok() || chunk->empty()) return chunk.status();
    if (Status status = take(*chunk); !status.ok()) return status;
  }
}

}  // namespace discovery::base
