#include "lib/foundation/base/gunzip_stream.h"

#include <zlib.h>

#include <cstddef>
#include <limits>
#include <string>
#include <utility>

namespace discovery::base {
namespace {

Status no_memory_to_unpack() { return {Code::kResourceExhausted, "not enough memory to decompress"}; }

}  // namespace

struct GunzipStream::State {
  z_stream stream{};
  const bool usable = ::inflateInit2(&stream, 16 + MAX_WBITS) == Z_OK;  // 16: gzip's format
  bool member_ended = false;
  std::string room = std::string(std::size_t{128} << 10, '\0');
};

GunzipStream::GunzipStream() : state_(std::make_unique<State>()) {}

GunzipStream::~GunzipStream() { ::inflateEnd(&state_->stream); }

Status GunzipStream::add(std::string_view packed, const std::function<Status(std::string_view)>& take) {
  if (!state_->usable) return no_memory_to_unpack();
  z_stream& stream = state_->stream;
  std::string& room = state_->room;
  for (bool has_output = false; has_output || !packed.empty();) {
    if (std::exchange(state_->member_ended, false)) ::inflateReset(&stream);
    const std::string_view input = packed.substr(0, std::numeric_limits<uInt>::max());
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(input.data()));  // zlib only reads it
    stream.avail_in = static_cast<uInt>(input.size());
    stream.next_out = reinterpret_cast<Bytef*>(room.data());
    stream.avail_out = static_cast<uInt>(room.size());
    const int result = ::inflate(&stream, Z_NO_FLUSH);
    if (result == Z_MEM_ERROR) return no_memory_to_unpack();
    if (result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR)
      return {Code::kDataLoss, "gzip: invalid checksum"};
    packed.remove_prefix(input.size() - stream.avail_in);
    state_->member_ended = result == Z_STREAM_END;
    has_output = stream.avail_out == 0 && !state_->member_ended;
    if (Status status = take({room.data(), room.size() - stream.avail_out}); !status.ok()) return status;
  }
  return {};
}

Status GunzipStream::finish() const {
  return state_->member_ended ? Status() : Status(Code::kDataLoss, "unexpected EOF");
}

}  // namespace discovery::base
