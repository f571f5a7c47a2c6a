#include "lib/foundation/codec/msgpack.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/json_reader.h"

namespace discovery::codec {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

struct PackedPart {
  std::string name;
  std::int64_t port = 8;
  bool operator==(const PackedPart&) const = default;
};

template <class Archive, Described<PackedPart> R>
void describe(Archive& archive, R& part) {
  archive.field("N", part.name, {.omit_empty = true});
  archive.field("P", part.port);
}

struct Packed {
  std::string data;
  Duration wait{};
  Opaque opaque;
  std::shared_ptr<const PackedPart> shared;
  std::optional<PackedPart> maybe;
};

template <class Archive, Described<Packed> R>
void describe(Archive& archive, R& sample) {
  archive.bytes("Data", sample.data);
  archive.duration("Wait", sample.wait);
  archive.field("Opaque", sample.opaque);
  archive.field("Shared", sample.shared, {.default_if_null = true});
  archive.field("Maybe", sample.maybe);
}

template <class T>
T read(std::string_view message) {
  T out{};
  const Status status = from_msgpack(message, out);
  CHECK(status.message() == "");
  return out;
}

template <class T>
std::string error(std::string_view message) {
  T out{};
  const Status status = from_msgpack(message, out);
  CHECK(status.code() == Code::kInvalidArgument);
  return std::string(status.message());
}

TEST_CASE("values have the old form of MessagePack") {
  CHECK(to_msgpack(true) == "\xC3"s);
  CHECK(to_msgpack(false) == "\xC2"s);
  CHECK(to_msgpack(std::int64_t{7}) == "\x07"s);
  CHECK(to_msgpack(std::int64_t{-1}) == "\xFF"s);
  CHECK(to_msgpack(std::uint64_t{1} << 32) == "\xCF\0\0\0\1\0\0\0\0"s);
  CHECK(to_msgpack(1.0) == "\xCB\x3F\xF0\0\0\0\0\0\0"s);
  CHECK(to_msgpack("abc"s) ==
        "\xA3"
        "abc"s);
  CHECK(to_msgpack(std::vector<std::string>{"a"}) ==
        "\x91\xA1"
        "a"s);
  CHECK(to_msgpack(base::Labels{{"a", "b"}}) ==
        "\x81\xA1"
        "a\xA1"
        "b"s);
  CHECK(to_msgpack(std::optional<int>()) == "\xC0"s);
  // No str8, whose first byte would be 0xD9.
  CHECK(to_msgpack(std::string(31, 'x')) == "\xBF"s + std::string(31, 'x'));
  CHECK(to_msgpack(std::string(32, 'x')) == "\xDA\0\x20"s + std::string(32, 'x'));
  CHECK(to_msgpack(std::string(70000, 'x')) == "\xDB\0\x01\x11\x70"s + std::string(70000, 'x'));
}

TEST_CASE("a record is a map of those of its fields that it must name") {
  CHECK(to_msgpack(PackedPart{}) == "\x81\xA1P\x08"s);
  Packed sample;
  sample.data = std::string("\0\xFF", 2);
  sample.wait = 5ns;
  CHECK(to_msgpack(sample) ==
        "\x84\xA4"
        "Data\xA2\0\xFF\xA4Wait\5\xA6Opaque\xC0\xA5Maybe\xC0"s);
}

/// A text, and behind it a record of so many members.
struct Padded {
  struct Wide {
    std::size_t members = 0;
  };
  std::string padding;
  Wide wide;
};
void describe(MsgpackWriter& archive, const Padded::Wide& wide) {
  for (std::size_t i = 0; i < wide.members; ++i) archive.field("member", 1.0);
}
void describe(MsgpackWriter& archive, const Padded& padded) {
  archive.field("P", padded.padding);
  archive.field("W", padded.wide);
}

TEST_CASE("a record is written alike wherever in a message it stands") {
  for (const std::size_t members : {0U, 15U, 16U, 200U}) {
    for (std::size_t size = 0; size < 2100; ++size) {
      const Padded padded{std::string(size, 'x'), {members}};
      std::string expected = "before\x82\xA1P" + to_msgpack(padded.padding) + "\xA1W";
      MsgpackWriter(expected).map(members);
      for (std::size_t i = 0; i < members; ++i) expected += "\xA6member" + to_msgpack(1.0);
      std::string written = "before";
      append_msgpack(written, padded);
      CAPTURE(members, size);
      REQUIRE(written == expected);
    }
  }
}

TEST_CASE("records read back") {
  Packed sample;
  sample.data = std::string("\0\xFF\xC3", 3);
  sample.wait = -90s;
  sample.opaque.json = R"({"a":[1,-2,2.5,"x",null,true],"b":{}})";
  sample.shared = std::make_shared<const PackedPart>(PackedPart{"s", 1});
  sample.maybe = PackedPart{"m", std::numeric_limits<std::int64_t>::min()};
  const auto back = read<Packed>(to_msgpack(sample));
  CHECK(back.data == sample.data);
  CHECK(back.wait == sample.wait);
  CHECK(back.opaque == sample.opaque);
  REQUIRE(back.shared);
  CHECK(*back.shared == *sample.shared);
  CHECK(back.maybe == sample.maybe);
}

TEST_CASE("the newer forms are read as well") {
  CHECK(read<std::string>("\xD9\x03"
                          "abc"s) == "abc");  // str8
  CHECK(read<std::string>("\xC4\x03"
                          "abc"s) == "abc");                  // bin8
  CHECK(read<double>("\xCA\x3F\x80\0\0"s) == 1.0);            // float32
  CHECK(read<double>("\x05"s) == 5.0);                        // an integer for a double
  CHECK(read<std::int64_t>("\xCF\0\0\0\0\0\0\0\x05"s) == 5);  // longer than needed
  CHECK(read<std::int32_t>("\xD3\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF"s) == -1);
}

TEST_CASE("unknown members are skipped, missing and nil ones stay as they are") {
  CHECK(read<PackedPart>("\x83\xA1X\x81\xA1P\x01\xA1P\x09\xA1Y\x92\x01\x02"s) == PackedPart{"", 9});
  CHECK(read<PackedPart>("\x80"s) == PackedPart{});
  CHECK(read<PackedPart>("\xC0"s) == PackedPart{});
  CHECK(read<PackedPart>("\x82\xA1N\xC0\xA1P\xC0"s) == PackedPart{});
}

TEST_CASE("damaged messages are refused") {
  const std::string whole = to_msgpack(PackedPart{"name", 70000});
  for (std::size_t size = 0; size < whole.size(); ++size) {
    CHECK(error<PackedPart>(whole.substr(0, size)) == "msgpack: unexpected end");
  }
  CHECK(error<PackedPart>(whole + "\xC0") == "msgpack: trailing bytes after the value");
  CHECK(error<PackedPart>("\xC1") == "msgpack: invalid type byte 0xc1");
  CHECK(error<PackedPart>("\x81\x01\x02") == "msgpack: a map key is not a string");
  CHECK(error<PackedPart>("\x81\x90\x02") == "msgpack: a map key is not a string");
  CHECK(error<PackedPart>("\x81\xC0\x02") == "msgpack: a map key is not a string");
  CHECK(error<PackedPart>("\xD4\x01\x02") == "msgpack: extension types are not supported");
  CHECK(error<PackedPart>("\xDD\xFF\xFF\xFF\xFF"s) == "msgpack: unexpected value type");
  CHECK(error<std::vector<int>>("\xDD\xFF\xFF\xFF\xFF"s) == "msgpack: unexpected end");
  CHECK(error<PackedPart>("\xDF\xFF\xFF\xFF\xFF"s) == "msgpack: unexpected end");
  CHECK(!error<PackedPart>("\xC9\xFF\xFF\xFF\xFF\x01"s).empty());
  CHECK(error<PackedPart>("\x81\xA1P\xA1x"s) == "msgpack: unexpected value type in P");
  CHECK(error<std::int8_t>("\xCC\x80"s) == "msgpack: unexpected value type");
}

TEST_CASE("members may come in any order, and more than once") {
  const std::string name = "\xA1N\xA1x", port = "\xA1P\x09", unknown = "\xA1Z\x92\x01\xA1y";
  CHECK(read<PackedPart>("\x82" + port + name) == PackedPart{"x", 9});
  CHECK(read<PackedPart>("\x84" + unknown + port + unknown + name) == PackedPart{"x", 9});
  CHECK(read<PackedPart>("\x83" + name + port + "\xA1N\xA1y") == PackedPart{"y", 9});
  CHECK(read<Packed>("\x82\xA5Maybe\x82" + port + name + "\xA4\x44\x61ta\xA1x").maybe == PackedPart{"x", 9});
  CHECK(read<base::Labels>("\x84\xA1y\xA1k\xA1x\xA1l\xA1y\xA1m\xA1z\xC0"s) ==
        base::Labels{{"x", "l"}, {"y", "m"}, {"z", ""}});
  CHECK(read<std::map<std::string, int>>("\x83\xA1y\x01\xA1x\x02\xA1y\x03"s) ==
        std::map<std::string, int>{{"x", 2}, {"y", 3}});
}

struct WithIgnored {
  int port = 0;
};
void describe(MsgpackReader& reader, WithIgnored& record) {
  reader.ignore("I");
  reader.field("P", record.port);
}

TEST_CASE("an ignored member may have any value and place, and is not reported") {
  const std::string port = "\xA1P\x09", text = "\xA1I\xA1x", list = "\xA1I\x92\x01\x81\xA1P\x07";
  for (const std::string& message :
       {"\x81" + port, "\x82" + text + port, "\x82" + list + port, "\x83" + text + port + list}) {
    WithIgnored record;
    std::vector<std::string_view> skipped;
    MsgpackReader reader(message);
    reader.note_skipped(skipped);
    CHECK(reader.read(record));
    CHECK(record.port == 9);
    CHECK(skipped.empty());
    CHECK(reader.rest().empty());
  }
  CHECK(error<WithIgnored>("\x81\xA1I\x92\x01") == "msgpack: unexpected end");
}

TEST_CASE("members that say something and are not known are told of") {
  PackedPart part;
  std::vector<std::string_view> skipped;
  const std::string message = "\x86\xA1x\xA1x\xA1y\xC0\xA1z\x00\xA1w\x80\xA1P\x09\xA1v\x91\xC0"s;
  MsgpackReader reader(message);
  reader.note_skipped(skipped);
  CHECK(reader.read(part));
  CHECK(skipped == std::vector<std::string_view>{"x", "v"});
}

TEST_CASE("messages nest only so deep") {
  std::string deep(kMaxMessageDepth, '\x91');
  CHECK(error<Opaque>(deep + '\x91' + '\x01') == "msgpack: values are nested too deeply");
  deep.back() = '\x90';
  const auto opaque = read<Opaque>(deep);
  CHECK(opaque.json == std::string(kMaxMessageDepth, '[') + std::string(kMaxMessageDepth, ']'));
  CHECK(to_msgpack(opaque) == deep);
  CHECK(error<Opaque>(std::string(1 << 20, '\x91')) == "msgpack: values are nested too deeply");
}

TEST_CASE("what JSON may hold, a message may hold with more around it") {
  Packed sample;
  const std::string config = std::string(kMaxTreeDepth - 1, '[') + std::string(kMaxTreeDepth - 1, ']');
  REQUIRE(from_json(R"({"Opaque":)" + config + "}", sample).ok());
  const std::vector<std::vector<Packed>> wrapped{{sample}};
  const auto back = read<std::vector<std::vector<Packed>>>(to_msgpack(wrapped));
  REQUIRE(back.size() == 1);
  CHECK(back[0].at(0).opaque.json == config);
}

TEST_CASE("values are taken from a stream one by one") {
  std::string stream = to_msgpack(PackedPart{"a", 1}) + to_msgpack(PackedPart{"b", 2});
  std::string_view rest = stream;
  PackedPart part;
  REQUIRE(take_msgpack(rest, part).ok());
  CHECK(part == PackedPart{"a", 1});
  REQUIRE(take_msgpack(rest, part).ok());
  CHECK(part == PackedPart{"b", 2});
  CHECK(rest.empty());
  CHECK_FALSE(take_msgpack(rest, part).ok());
}

TEST_CASE("a record of one text may be a key, and stands for the text") {
  CHECK(read<Opaque>("\x81\x81\xA4Name\xA3web\x01"s).json == R"({"web":1})");
  CHECK_FALSE(error<Opaque>("\x81\x81\xA4Name\x01\x01"s).empty());
  CHECK_FALSE(error<Opaque>("\x81\x82\xA4Name\xA3web\xA1x\xA1y\x01"s).empty());
  CHECK_FALSE(error<Opaque>("\x81\x81\x81\xA1x\xA1y\xA1z\x01"s).empty());
}

TEST_CASE("an opaque value with bytes that are not UTF-8 is what it will be when it was written") {
  const auto first = read<Opaque>("\x83\xA2\x80z\x01\xA2\xFFy\x02\xA2\x81z\x03"s);
  CHECK(first.json == "{\"\uFFFDy\":2,\"\uFFFDz\":3}");
  CHECK(read<Opaque>(to_msgpack(first)) == first);
}

TEST_CASE("opaque text that is no JSON is nil") {
  CHECK(to_msgpack(Opaque{}) == "\xC0"s);
  CHECK(to_msgpack(Opaque{"{"}) == "\xC0"s);
}

}  // namespace
}  // namespace discovery::codec
