#include "lib/foundation/codec/protobuf.h"

#include <bit>
#include <optional>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/tree.h"

namespace discovery::codec {
namespace {

/// How a value is laid out: the low three bits of a field's tag.
enum WireType : std::uint8_t { kVarint = 0, kFixed64 = 1, kText = 2, kFixed32 = 5 };

std::optional<std::uint64_t> take_varint(std::string_view& rest) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64 && !rest.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(rest.front());
    rest.remove_prefix(1);
    value |= std::uint64_t{byte & 0x7FU} << shift;
    if (byte < 0x80) return value;
  }
  return std::nullopt;
}

/// google.protobuf.Struct, Value and ListValue
/// (https://github.com/protocolbuffers/protobuf/blob/main/src/google/protobuf/struct.proto). The recursion is
/// bounded by the depth that the tree was parsed with.
std::string struct_of(Value object);

std::string value_of(Value value) {
  std::string out;
  ProtobufWriter writer(out);
  switch (value.kind()) {
    case Kind::kNull:
      writer.number(1, 0);
      break;
    case Kind::kBool:
      writer.number(4, value.truth() ? 1 : 0);
      break;
    case Kind::kString:
      writer.bytes(3, value.text());
      break;
    case Kind::kObject:
      writer.bytes(5, struct_of(value));
      break;
    case Kind::kArray: {
      std::string list;
      ProtobufWriter elements(list);
      Value element = value.first();
      for (std::size_t left = value.size(); left > 0; --left, element = element.next())
        elements.bytes(1, value_of(element));
      writer.bytes(6, list);
      break;
    }
    default:
      writer.real(2, value.to_real().value_or(0));
  }
  return out;
}

std::string struct_of(Value object) {
  std::string out;
  ProtobufWriter writer(out);
  Value name = object.first();
  for (std::size_t left = object.size(); left > 0; --left, name = name.next().next()) {
    std::string member;
    ProtobufWriter pair(member);
    pair.bytes(1, name.text());
    pair.bytes(2, value_of(name.next()));
    writer.bytes(1, member);
  }
  return out;
}

}  // namespace

std::string to_protobuf_struct(std::string_view json) {
  Result<Tree> tree = parse_json(json);
  return tree.ok() && tree->root().kind() == Kind::kObject ? struct_of(tree->root()) : std::string();
}

void ProtobufWriter::varint(std::uint64_t value) {
  for (; value >= 0x80; value >>= 7U) out_ += static_cast<char>(value | 0x80U);
  out_ += static_cast<char>(value);
}

void ProtobufWriter::bytes(unsigned number, std::string_view value) {
  varint(std::uint64_t{number} << 3U | kText);
  varint(value.size());
  out_ += value;
}

void ProtobufWriter::number(unsigned number, std::uint64_t value) {
  varint(std::uint64_t{number} << 3U | kVarint);
  varint(value);
}

void ProtobufWriter::real(unsigned number, double value) {
  varint(std::uint64_t{number} << 3U | kFixed64);
  const auto bits = std::bit_cast<std::uint64_t>(value);
  for (int shift = 0; shift < 64; shift += 8) out_ += static_cast<char>(bits >> shift & 0xFFU);
}

ProtobufReader::ProtobufReader(std::string_view message, std::size_t max_fields) {
  while (ok_ && !message.empty()) ok_ = fields_.size() < max_fields && take_field(message);
}

bool ProtobufReader::take_field(std::string_view& rest) {
  const auto tag = take_varint(rest);
  if (!tag) return false;
  Field field{.number = static_cast<unsigned>(*tag >> 3U)};
  std::size_t size = 0;
  switch (*tag & 7U) {
    case kVarint: {
      const auto value = take_varint(rest);
      field.value = value.value_or(0);
      fields_.push_back(field);
      return value.has_value();
    }
    case kFixed64:
      size = 8;
      break;
    case kFixed32:
      size = 4;
      break;
    case kText: {
      const auto length = take_varint(rest);
      if (!length || *length > rest.size()) return false;
      size = static_cast<std::size_t>(*length);
      break;
    }
    default:
      return false;
  }
  if (size > rest.size()) return false;
  field.is_text = true;
  field.text = rest.substr(0, size);
  rest.remove_prefix(size);
  fields_.push_back(field);
  return true;
}

std::vector<unsigned> ProtobufReader::unread() const {
  std::vector<unsigned> numbers = unread_within_;
  for (const Field& field : fields_) {
    if (!field.read) numbers.push_back(field.number);
  }
  return numbers;
}

}  // namespace discovery::codec
