#pragma once

/// \file
/// One field list per record. A record type `R` says once what its fields are, in a free function beside it:
///
///     template <class Archive, codec::Described<Node> R>
///     void describe(Archive& archive, R& node) {
///       archive.field("ID", node.id);
///       archive.field("TaggedAddresses", node.tagged_addresses, {.null_if_empty = true});
///     }
///
/// and every archive works from that list: the JSON writer and reader, the MessagePack writer and reader, and
/// the selectors of filter expressions. `R` is `Node` for archives that fill records and `const Node` for
/// those that read.
///
/// What an archive offers, for a value `v` of any of the types below:
///
///     archive.field(name, v, FieldOptions{});
///     archive.bytes(name, string, FieldOptions{});       bytes: base64 in JSON
///     archive.duration(name, Duration, FieldOptions{});  text such as "10s" in JSON, nanoseconds in
///     MessagePack archive.time(name, string);                        RFC 3339 in JSON, Go's bytes in
///     MessagePack
///
/// Types: bool; integers; double; std::string; std::vector<T>; Labels; std::map<std::string, T>;
/// std::optional<T>; std::shared_ptr<const T>; Opaque; and any T that has a describe() itself.

#include <concepts>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "lib/foundation/base/text.h"

namespace discovery::codec {

/// `R` is `Record` or `const Record`.
template <class R, class Record>
concept Described = std::same_as<std::remove_const_t<R>, Record>;

/// How a field differs from a plain one.
struct FieldOptions {
  /// JSON: left out when it is empty (zero, false, "", no elements, null).
  bool omit_empty = false;
  /// A list or map without elements is written as null instead of [] or {}.
  bool null_if_empty = false;
  /// Not a selector of filter expressions.
  bool hidden_from_filter = false;
  /// A null std::shared_ptr<const T> is written as a default T, and a T that reads as default becomes null.
  bool default_if_null = false;
  /// JSON reading: this name is accepted as well (snake_case forms); names are compared without regard to
  /// case.
  std::string_view alias{};
};

/// A JSON value that nobody here looks into; kept as compact JSON text. Empty text is null.
struct Opaque {
  std::string json;
  bool empty() const noexcept { return json.empty(); }
  friend bool operator==(const Opaque&, const Opaque&) = default;
};

/// An archive that tells an empty list from none: the log does.
template <class Archive>
concept TellsNone = Archive::kTellsNone;

/// Members that JSON may have and that mean nothing here. Other archives are not told of them.
template <class Archive>
void pass_over(Archive& archive, std::initializer_list<std::string_view> names) {
  if constexpr (requires { archive.pass_over(names); }) archive.pass_over(names);
}

/// The same of all members of this record that describe() has not named until here.
template <class Archive>
void pass_over_rest(Archive& archive) {
  if constexpr (requires { archive.pass_over_rest(); }) archive.pass_over_rest();
}

// --- traits ------------------------------------------------------------------------------------------------
// What the archives ask of the types that describe.h names.

namespace detail {

/// For how many elements room is made before they are read: what comes from outside may lie about its size.
inline constexpr std::size_t kReservedOnTrust = 8;

template <class T>
inline constexpr bool kIsText = std::same_as<T, std::string> || std::same_as<T, base::Text>;

template <class T>
inline constexpr bool kIsVector = false;
template <class T>
inline constexpr bool kIsVector<std::vector<T>> = true;

template <class T>
inline constexpr bool kIsMap = false;
template <class T>
inline constexpr bool kIsMap<std::map<std::string, T>> = true;
template <>
inline constexpr bool kIsMap<base::Labels> = true;

/// A map as a list: for those who must not allocate more.
template <class T>
inline constexpr bool kIsPairs = false;
template <class T>
inline constexpr bool kIsPairs<std::vector<std::pair<std::string_view, T>>> = true;

template <class T>
struct MapTraits;
template <class T>
struct MapTraits<std::vector<std::pair<std::string_view, T>>> {
  using Mapped = T;
};
template <class T>
struct MapTraits<std::map<std::string, T>> {
  using Mapped = T;
};
template <>
struct MapTraits<base::Labels> {
  using Mapped = base::Text;
};
/// What a map holds.
template <class T>
using Mapped = typename MapTraits<T>::Mapped;

/// The value of `key`, or null. Valid until the map changes.
template <class T>
const Mapped<T>* find_mapped(const T& map, const std::string& key) {
  if constexpr (std::same_as<T, base::Labels>) {
    return map.find(key);
  } else {
    const auto at = map.find(key);
    return at != map.end() ? &at->second : nullptr;
  }
}

template <class T>
inline constexpr bool kIsOptional = false;
template <class T>
inline constexpr bool kIsOptional<std::optional<T>> = true;

template <class T>
inline constexpr bool kIsShared = false;
template <class T>
inline constexpr bool kIsShared<std::shared_ptr<const T>> = true;

/// What `omit_empty` leaves out. A record is empty when it equals a default one, if its type can tell.
template <class T>
bool is_empty(const T& value) {
  if constexpr (kIsOptional<T> || kIsShared<T>) {
    return !value;
  } else if constexpr (std::is_arithmetic_v<T>) {
    return value == T{};
  } else if constexpr (std::same_as<T, Opaque>) {
    return value.empty() || value.json == "{}";
  } else if constexpr (requires { value.empty(); }) {
    return value.empty();
  } else if constexpr (std::equality_comparable<T>) {
    return value == T{};
  } else {
    return false;
  }
}

/// Whether `value` is a list or map without elements.
template <class T>
bool has_no_elements(const T& value) {
  if constexpr (kIsVector<T> || kIsMap<T>) return value.empty();
  return false;
}

}  // namespace detail

}  // namespace discovery::codec
