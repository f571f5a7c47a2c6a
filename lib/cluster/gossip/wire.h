#pragma once

/// \file
/// How what records.h names becomes bytes and is read again. Reading trusts nothing: packets come from
/// anybody. All of it is pure. Threads: safe for distinct objects.

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "lib/cluster/gossip/records.h"
#include "lib/foundation/codec/describe.h"
#include "lib/foundation/codec/msgpack.h"

namespace discovery::gossip {

/// The archive that writes records, as Go's encoder does: with nil where codec::MsgpackWriter, which writes
/// for the log, has empty values.
class RecordWriter {
 public:
  /// Appends to `out`, which must outlive the writer.
  explicit RecordWriter(std::string& out) : out_(out), writer_(out) {}

  /// A record, a list, pairs (as a map), text, a number or a truth.
  template <class T>
  void write(const T& value);

  /// \name What describe() calls
  /// @{
  template <class T>
  void field(std::string_view name, const T& value, const codec::FieldOptions& options = {}) {
    begin(name);
    if constexpr (codec::detail::kIsVector<T>) {
      if (options.null_if_empty && value.empty()) return writer_.null();
    }
    write(value);
  }
  void bytes(std::string_view name, std::string_view value) {
    begin(name);
    value.data() == nullptr ? writer_.null() : writer_.raw(value);
  }
  /// @}

 private:
  void begin(std::string_view name) {
    ++fields_;
    writer_.raw(name);
  }

  std::string& out_;
  codec::MsgpackWriter writer_;
  unsigned fields_ = 0;  // of the record that is being written; none has more than 15
};

/// The archive that fills records from what anybody may have sent.
class RecordReader : public codec::MsgpackReader {
 public:
  /// The most records of a list; pairs and texts may be as many as the message has bytes.
  static constexpr std::size_t kMaxElements = 65536;
  /// Reads from `in`, which must outlive what is read.
  explicit RecordReader(std::string_view in) : MsgpackReader(in, kMaxElements) {}
};

/// A message of memberlist's, or what stands behind a user message's type byte: a type and its record.
template <class Type, class T>
std::string encode(Type type, const T& record) {
  std::string out(1, static_cast<char>(type));
  RecordWriter(out).write(record);
  return out;
}
/// A message of Serf's as a message of memberlist's.
template <class T>
std::string encode_user(SerfType type, const T& record) {
  std::string out{static_cast<char>(MessageType::kUser), static_cast<char>(type)};
  RecordWriter(out).write(record);
  return out;
}
/// The record behind a type byte. Bytes behind the record are let be, as Go does.
template <class T>
bool decode(std::string_view body, T& out) {
  return RecordReader(body).read(out);
}

/// The most messages that are put in one packet: their number is a byte.
inline constexpr std::size_t kMaxCompound = 255;
/// One packet with all `messages`, at most kMaxCompound of less than 64 KiB each.
std::string make_compound(std::span<const std::string_view> messages);
/// Calls `handle` for each message of a packet. Those that are cut off are left out; a compound within a
/// compound is none.
template <class Handle>
void each_message(std::string_view packet, Handle&& handle);

/// The state of a pool, as one member sends it to another. A view of the message that it was read from.
struct PushPull {
  bool join = false;
  std::uint32_t nodes = 0;
  std::string_view states{};  ///< `nodes` records, each of which can be read
  std::string_view user_state{};

  template <class Handle>
  void each_node(Handle&& handle) const {
    RecordReader reader(states);
    for (std::uint32_t left = nodes; left > 0; --left) {
      NodeState node;
      reader.read(node);
      handle(node);
    }
  }
};
/// The most members that a push/pull may name.
inline constexpr std::uint32_t kMaxPushPullNodes = 1 << 20;
/// Reads a push/pull behind its type byte; nothing if it is not whole and right.
std::optional<PushPull> read_push_pull(std::string_view body);

/// Go's compress/lzw with the least significant bit first and literals of 8 bits.
std::string lzw_compress(std::string_view bytes);
/// Nothing if it is damaged, or more than `limit` bytes would come of it.
std::optional<std::string> lzw_decompress(std::string_view compressed, std::size_t limit);
/// `message` as a message that is compressed.
std::string compress_message(std::string_view message);

// --- what follows defines the templates ---------------------------------------------------------------

template <class T>
void RecordWriter::write(const T& value) {
  if constexpr (std::is_arithmetic_v<T> || std::convertible_to<const T&, std::string_view>) {
    writer_.value(value);
  } else if constexpr (codec::detail::kIsPairs<T>) {
    writer_.map(value.size());
    for (const auto& [name, item] : value) {
      writer_.raw(name);
      write(item);
    }
  } else if constexpr (codec::detail::kIsVector<T>) {
    writer_.array(value.size());
    for (const auto& item : value) write(item);
  } else {
    if constexpr (requires { value.empty(); }) {
      if (value.empty()) return writer_.null();
    }
    const std::size_t header = out_.size();
    const unsigned outer = std::exchange(fields_, 0);
    out_ += '\x80';
    describe(*this, value);
    out_[header] = static_cast<char>(0x80 | fields_);
    fields_ = outer;
  }
}

template <class Handle>
void each_message(std::string_view packet, Handle&& handle) {
  constexpr auto kCompound = static_cast<char>(MessageType::kCompound);
  if (packet.empty()) return;
  if (packet.front() != kCompound) return handle(packet);
  if (packet.size() < 2) return;
  const auto byte = [&](std::size_t at) { return std::size_t{static_cast<unsigned char>(packet[at])}; };
  const std::size_t count = byte(1);
  std::size_t at = 2 + 2 * count;
  for (std::size_t i = 0; i < count && at < packet.size(); ++i) {
    const std::size_t size = byte(2 + 2 * i) << 8 | byte(3 + 2 * i);
    if (size > packet.size() - at) return;
    const std::string_view message = packet.substr(at, size);
    if (!message.empty() && message.front() != kCompound) handle(message);
    at += size;
  }
}

}  // namespace discovery::gossip
