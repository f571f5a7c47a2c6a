#pragma once

/// \file
/// Records to and from protocol buffers (https://protobuf.dev/programming-guides/encoding), as far as
/// Consul's log has them. As describe() does for the other forms, one list says what a record's fields are:
///
///     template <class Archive, codec::Described<TrustBundle> R>
///     void describe_wire(Archive& archive, R& bundle) {
///       archive.field(1, bundle.trust_domain);
///     }
///
/// Types of fields: std::string, unsigned integers, enums, std::vector<std::string>, Labels, records that
/// have such a list, and std::optional of these. What is empty or 0 is left out.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "lib/foundation/codec/describe.h"

namespace discovery::codec {

/// Appends fields. Threads: not shared.
class ProtobufWriter {
 public:
  explicit ProtobufWriter(std::string& out) : out_(out) {}

  template <class T>
  void field(unsigned number, const T& value);
  /// A field that says nothing here.
  void skip(unsigned) {}

  /// \name What is written in any case: elements of lists, and what stands for itself by being there
  /// @{
  void bytes(unsigned number, std::string_view value);
  void number(unsigned number, std::uint64_t value);
  void real(unsigned number, double value);
  /// @}

 private:
  void varint(std::uint64_t value);

  std::string& out_;
};

/// Fills records. What is missing stays as it is. Threads: not shared.
class ProtobufReader {
 public:
  /// `message` outlives the reader, and the views that are read from it. One with more than `max_fields` is
  /// not ok().
  explicit ProtobufReader(std::string_view message, std::size_t max_fields = SIZE_MAX);

  template <class T>
  void field(unsigned number, T& out);
  void skip(unsigned number) {
    find(number, [](const Field&) {});
  }

  /// Whether the message is whole, and all that was read was of the right type.
  bool ok() const noexcept { return ok_; }
  /// The numbers of fields that nobody asked for, also of the records within.
  std::vector<unsigned> unread() const;

 private:
  struct Field {
    unsigned number = 0;
    bool is_text = false;
    std::uint64_t value = 0;
    std::string_view text{};
    bool read = false;
  };

  bool take_field(std::string_view& rest);
  template <class Take>
  void find(unsigned number, Take&& take) {
    for (Field& field : fields_) {
      if (field.number != number) continue;
      field.read = true;
      take(field);
    }
  }
  template <class T>
  void take(const Field& field, T& out);

  std::vector<Field> fields_;
  std::vector<unsigned> unread_within_;
  bool ok_ = true;
};

/// A record as a message.
template <class Record>
std::string to_protobuf(const Record& record) {
  std::string out;
  ProtobufWriter writer(out);
  describe_wire(writer, record);
  return out;
}

/// A JSON object as google.protobuf.Struct; anything else is an empty one.
std::string to_protobuf_struct(std::string_view json);

template <class T>
void ProtobufWriter::field(unsigned number, const T& value) {
  if constexpr (std::is_enum_v<T>) {
    field(number, static_cast<std::uint64_t>(value));
  } else if constexpr (std::is_unsigned_v<T>) {
    if (value != 0) this->number(number, value);
  } else if constexpr (detail::kIsText<T>) {
    if (!value.empty()) bytes(number, value);
  } else if constexpr (detail::kIsVector<T>) {
    for (const std::string& text : value) bytes(number, text);
  } else if constexpr (detail::kIsMap<T>) {
    for (const auto& [name, text] : value) {
      std::string pair;
      ProtobufWriter writer(pair);
      writer.field(1, name);
      writer.field(2, text);
      bytes(number, pair);
    }
  } else if constexpr (detail::kIsOptional<T>) {
    if (value) bytes(number, to_protobuf(*value));
  } else {
    const std::string message = to_protobuf(value);
    if (!message.empty()) bytes(number, message);
  }
}

template <class T>
void ProtobufReader::field(unsigned number, T& out) {
  find(number, [&](const Field& field) { take(field, out); });
}

template <class T>
void ProtobufReader::take(const Field& field, T& out) {
  constexpr bool kNumber = std::is_enum_v<T> || std::is_unsigned_v<T>;
  if (field.is_text == kNumber) {
    ok_ = false;
  } else if constexpr (kNumber) {
    out = static_cast<T>(field.value);
  } else if constexpr (detail::kIsText<T> || std::is_same_v<T, std::string_view>) {
    out = field.text;
  } else if constexpr (detail::kIsVector<T>) {
    out.emplace_back(field.text);
  } else if constexpr (detail::kIsMap<T>) {
    ProtobufReader pair(field.text);
    std::string name;
    std::string text;
    pair.field(1, name);
    pair.field(2, text);
    ok_ = ok_ && pair.ok();
    out.set(std::move(name), std::move(text));
  } else if constexpr (detail::kIsOptional<T>) {
    take(field, out.emplace(typename T::value_type{}));
  } else {
    ProtobufReader inner(field.text);
    describe_wire(inner, out);
    ok_ = ok_ && inner.ok();
    const std::vector<unsigned> unread = inner.unread();
    unread_within_.insert(unread_within_.end(), unread.begin(), unread.end());
  }
}

}  // namespace discovery::codec
