#include "lib/foundation/deflate/gzip.h"

#include <zlib.h>

#include <cstddef>
#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/foundation/deflate/crc32.h"
#include "tests/support/chunked_blob.h"

namespace discovery::base {
namespace {

std::string lines(int count) {
  std::string text;
  for (int i = 0; i < count; ++i) text += "line " + std::to_string(i * 7919) + "\n";
  return text;
}

Result<std::string> unpacked(std::string_view packed) {
  std::string bytes;
  const Status status = gunzip(packed, [&](std::string_view piece) {
    bytes += piece;
    return Status();
  });
  if (!status.ok()) return status;
  return bytes;
}

TEST_CASE("CRC-32 of each length is what zlib makes of it, also in two parts") {
  const std::string text = lines(60);
  for (std::size_t size = 0; size <= text.size(); ++size) {
    CAPTURE(size);
    const std::string_view part(text.data(), size);
    REQUIRE(crc32(part) == ::crc32_z(0, reinterpret_cast<const Bytef*>(part.data()), size));
    REQUIRE(crc32(std::string_view(text).substr(size), crc32(part)) == crc32(text));
  }
  CHECK(crc32({}, 7) == 7);
}

TEST_CASE("gunzip undoes gzip, member by member") {
  const std::string text = lines(30'000);
  const std::string compressed = gzip(text), stored = gzip(text, Packing::kStored);
  CHECK(compressed.size() < text.size() / 2);
  CHECK(stored.size() > text.size());
  CHECK(*unpacked(gzip("")) == "");
  CHECK(*unpacked(compressed + gzip("") + stored + gzip("end")) == text + text + "end");
}

TEST_CASE("gunzip notices an early end, and a wrong sum or size in any member") {
  const std::string member = gzip(lines(10), Packing::kStored), good = member + member;
  for (std::size_t size = 0; size < good.size(); ++size) {
    CAPTURE(size);
    if (size != member.size()) REQUIRE(unpacked(good.substr(0, size)).status().message() == "unexpected EOF");
  }
  constexpr std::size_t kBeforeData = 15;
  for (std::size_t at = 0; at < good.size(); ++at) {
    if (at % member.size() < kBeforeData) continue;
    CAPTURE(at);
    std::string bad = good;
    bad[at] = static_cast<char>(bad[at] ^ 1);
    REQUIRE(unpacked(bad).status() == Status(Code::kDataLoss, "gzip: invalid checksum"));
  }
  CHECK(unpacked("nonsense").status().code() == Code::kDataLoss);
  CHECK(unpacked(good + "nonsense").status().code() == Code::kDataLoss);
}

TEST_CASE("gunzip takes a member too large for one piece among small ones, and notices its damage") {
  const std::string text = lines(100'000), large = gzip(text);
  REQUIRE(text.size() > 1'000'000);
  CHECK(*unpacked(gzip("a") + large + gzip("b") + large) == "a" + text + "b" + text);
  CHECK(unpacked(large.substr(0, large.size() - 1)).status().message() == "unexpected EOF");
  for (const std::size_t from_end : {1U, 8U}) {  // the size and the sum
    std::string bad = large;
    bad[bad.size() - from_end] ^= 1;
    CHECK(unpacked(bad).status() == Status(Code::kDataLoss, "gzip: invalid checksum"));
  }
}

TEST_CASE("gunzip ends where nothing more is wanted") {
  int pieces = 0;
  const Status enough(Code::kCancelled, "enough");
  CHECK(gunzip(gzip(std::string(1'000'000, 'x')), [&](std::string_view) { return ++pieces, enough; }) ==
        enough);
  CHECK(pieces == 1);
}

TEST_CASE("gunzip reads a source in chunks, and passes its errors on") {
  const std::string small = lines(1000), large = lines(100'000);
  const std::string packed = gzip(small) + gzip("") + gzip(large, Packing::kStored) + gzip(small);
  const bool fails = GENERATE(false, true);
  const Blob source = chunked_blob(packed, GENERATE(777U, 600'000U), fails);
  ByteWindow text(gunzip(source.open()));
  CHECK(text.fill(2 * large.size()).code() == (fails ? Code::kUnavailable : Code::kOk));
  if (!fails) CHECK(bool(text.bytes() == small + large + small));
}

}  // namespace
}  // namespace discovery::base
