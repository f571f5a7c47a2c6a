#pragma once

#include <cstdint>
#include <string_view>

#include <google/protobuf/io/coded_stream.h>

namespace discovery::xds {

/// Iterates over the fields of a protobuf message. Unlike codec::ProtobufReader it allocates nothing, which
/// matters for large requests from unauthenticated clients. Pure.
class WireFields {
 public:
  explicit WireFields(std::string_view message)
      : message_(message),
        in_(reinterpret_cast<const std::uint8_t*>(message.data()), static_cast<int>(message.size())) {}

  /// Moves to the next field. False at the end, and if the message is malformed.
  bool next() {
    if (!ok_ || position() == message_.size()) return false;
    const std::uint32_t tag = in_.ReadTag();
    number_ = tag >> 3U;
    integer_ = 0;
    bytes_ = {};
    ok_ = number_ != 0 && read_value(tag & 7U);
    return ok_;
  }

  bool ok() const { return ok_; }
  std::uint32_t number() const { return number_; }
  /// Zero or empty if the field has another wire type.
  std::uint64_t integer() const { return integer_; }
  std::string_view bytes() const { return bytes_; }

 private:
  std::size_t position() const { return static_cast<std::size_t>(in_.CurrentPosition()); }

  bool read_value(std::uint32_t wire_type) {
    constexpr std::uint32_t kVarint = 0, kFixed64 = 1, kDelimited = 2, kFixed32 = 5;
    if (wire_type == kVarint) return in_.ReadVarint64(&integer_);
    if (wire_type == kFixed64 || wire_type == kFixed32) return in_.Skip(wire_type == kFixed64 ? 8 : 4);
    int size = 0;
    if (wire_type != kDelimited || !in_.ReadVarintSizeAsInt(&size)) return false;
    bytes_ = message_.substr(position(), static_cast<std::size_t>(size));
    return in_.Skip(size);
  }

  const std::string_view message_;
  google::protobuf::io::CodedInputStream in_;
  bool ok_ = true;
  std::uint32_t number_ = 0;
  std::uint64_t integer_ = 0;
  std::string_view bytes_;
};

}  // namespace discovery::xds
