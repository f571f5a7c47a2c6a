#pragma once

/// \file
/// Records whose fields are a table, a Shape, instead of a type: there are many of them, and most are kept,
/// shown and handed on rather than worked with. What such a record says is a tree of values. One table gives
/// JSON, MessagePack and the reading of both, in Consul's names.

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/foundation/codec/tree.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

struct Shape;

/// A field of a record.
struct ShapeField {
  enum class Type : std::uint8_t {
    kText,
    kLower,  ///< a text that is kept in lower case
    kUpper,  ///< in upper case
    kBool,
    kInteger,
    kReal,
    kDuration,     ///< JSON has it as text, "10s"
    kNanoseconds,  ///< a duration that JSON has as a number
    kTime,         ///< RFC 3339
    kTexts,
    kUpperTexts,  ///< in upper case, each
    kIntegers,
    kLabels,     ///< texts by name
    kAny,        ///< any JSON value; nobody here looks into it
    kRecord,     ///< always there, if only with nothing in it
    kOptional,   ///< a record that may be missing
    kRecords,    ///< a list of them
    kRecordMap,  ///< records by name
    kByService,  ///< as kAny: values by the names of services, which the log has as records
  };

  std::string_view name;  ///< as Consul spells it; read in any case, and with underscores
  Type type = Type::kText;
  const Shape* shape = nullptr;  ///< of the record, or of each
  bool omit_empty = true;        ///< JSON leaves it out when it says nothing
  bool keeps_zero = false;       ///< 0 and false say something
  std::string_view alias{};      ///< another name that is read
  bool narrow = false;           ///< of 32 bits, for hash_of()
  bool hashed = true;            ///< counts for hash_of()
  bool newer = false;            ///< Consul 1.16 does not have it
};

/// The fields of a kind of record, in the order in which they are shown.
struct Shape {
  std::span<const ShapeField> fields;
  std::string_view name{};    ///< of the type in Consul, for hash_of()
  bool in_namespace = false;  ///< likewise: it has an `EnterpriseMeta` there

  /// The field of that name, as it is spelled here; null if there is none.
  const ShapeField* find(std::string_view name) const noexcept;
};

/// A record with its shape. One that is not there says nothing, as does a field that is not there. A view:
/// valid as long as the content does not change. REQUIRES of all: the shape has the field.
class Part {
 public:
  Part() = default;
  /// `content` is an object, or null for a record that is not there.
  Part(const Shape& shape, const hcl::Value* content) : shape_(&shape), content_(content) {}

  /// Whether the record is there.
  explicit operator bool() const noexcept { return content_ != nullptr; }
  const Shape* shape() const noexcept { return shape_; }
  const hcl::Value* content() const noexcept { return content_; }

  /// A field's value; null if it says nothing.
  const hcl::Value* find(std::string_view field) const noexcept;
  bool has(std::string_view field) const noexcept { return find(field) != nullptr; }
  std::string_view text(std::string_view field) const noexcept;
  bool flag(std::string_view field) const noexcept;
  std::int64_t integer(std::string_view field) const noexcept;
  double real(std::string_view field) const noexcept;
  Duration duration(std::string_view field) const noexcept { return Duration(integer(field)); }
  Part record(std::string_view field) const noexcept;
  std::vector<Part> records(std::string_view field) const;
  /// In the order of their names.
  std::map<std::string, Part> record_map(std::string_view field) const;
  std::vector<std::string_view> texts(std::string_view field) const;
  Labels labels(std::string_view field) const;

  /// Equal by what they say.
  friend bool operator==(const Part& a, const Part& b) noexcept {
    return a.content_ == b.content_ || (a.content_ && b.content_ && *a.content_ == *b.content_);
  }

 private:
  const Shape* shape_ = nullptr;
  const hcl::Value* content_ = nullptr;
};

/// Changes the fields of a record. REQUIRES: its shape has them.
class Editor {
 public:
  /// `content` is an object; it outlives the editor.
  Editor(const Shape& shape, hcl::Value& content) : shape_(&shape), content_(&content) {}

  Part view() const noexcept { return {*shape_, content_}; }
  /// Null takes the field away.
  void set(std::string_view field, hcl::Value value);
  void set(std::string_view field, std::string text);
  void set(std::string_view field, std::int64_t number);
  /// Calls `change(Editor)` for the record, or for all records, that a field holds.
  template <class Change>
  void each(std::string_view field, Change&& change) {
    hcl::Value* const value = find(field);
    if (value == nullptr) return;
    const Shape& shape = *shape_->find(field)->shape;
    if (hcl::Value::List* const list = value->as_list()) {
      for (hcl::Value& record : *list) change(Editor(shape, record));
    } else {
      change(Editor(shape, *value));
    }
  }
  /// The field's own value, or null.
  hcl::Value* find(std::string_view field) noexcept;

 private:
  const Shape* shape_;
  hcl::Value* content_;
};

/// Whether a record says something in a field that Consul 1.16 does not have.
bool says_newer(const Part& part);

/// What a record says as a number. It is Consul's, whose servers compute it anew from a snapshot, and must
/// show the same as ours.
std::uint64_t hash_of(const Part& part);

/// Reads a record as Consul reads configuration entries: names without regard to case and underscores, and
/// texts, numbers and truths for each other where that makes sense. Names that the shape does not have are
/// added to `unknown`, each with the way to it ("Listeners[0].Prot"). Errors: kInvalidArgument with the texts
/// of https://pkg.go.dev/github.com/mitchellh/mapstructure, "1 error(s) decoding: ...". Pure.
/// With `ignore_empty`, unknown names whose values are zero or empty are not added.
Result<hcl::Value> read_content(codec::Value source, const Shape& shape, std::vector<std::string>& unknown,
                                bool ignore_empty = false);

/// How the log names a service where others have its name alone.
struct ServiceKey {
  std::string name;
  friend auto operator<=>(const ServiceKey&, const ServiceKey&) = default;  // NOLINT(modernize-use-nullptr)
};
template <class Archive, codec::Described<ServiceKey> R>
void describe(Archive& archive, R& key) {
  archive.field("Name", key.name);
}
/// What a field of Type::kByService holds.
std::map<ServiceKey, codec::Opaque> by_service(const hcl::Value& value);

/// Whether a field is a list or has names of its own, so that nothing differs from an empty one.
constexpr bool is_collection(ShapeField::Type type) {
  using Type = ShapeField::Type;
  return type == Type::kTexts || type == Type::kUpperTexts || type == Type::kIntegers ||
         type == Type::kLabels || type == Type::kRecords || type == Type::kRecordMap;
}

/// As describe.h says, but from the shape.
template <class Archive>
void describe(Archive& archive, const Part& part) {
  using Type = ShapeField::Type;
  for (const ShapeField& field : part.shape()->fields) {
    const hcl::Value* const value = part.find(field.name);
    const bool says = field.keeps_zero || (codec::TellsNone<Archive> && is_collection(field.type));
    const codec::FieldOptions options{.omit_empty = field.omit_empty && !(says && value)};
    if (value == nullptr && !options.omit_empty && is_collection(field.type)) {
      archive.field(field.name, codec::Opaque());
      continue;
    }
    switch (field.type) {
      case Type::kText:
      case Type::kLower:
      case Type::kUpper:
        archive.field(field.name, part.text(field.name), options);
        break;
      case Type::kBool:
        archive.field(field.name, part.flag(field.name), options);
        break;
      case Type::kInteger:
      case Type::kNanoseconds:
        archive.field(field.name, part.integer(field.name), options);
        break;
      case Type::kReal:
        archive.field(field.name, part.real(field.name), options);
        break;
      case Type::kDuration:
        archive.duration(field.name, part.duration(field.name), options);
        break;
      case Type::kTime:
        if (value != nullptr) archive.time(field.name, std::string(part.text(field.name)));
        break;
      case Type::kTexts:
      case Type::kUpperTexts:
        archive.field(field.name, part.texts(field.name), options);
        break;
      case Type::kIntegers: {
        std::vector<std::int64_t> numbers;
        if (value != nullptr) {
          for (const hcl::Value& number : *value->as_list()) numbers.push_back(*number.as_int());
        }
        archive.field(field.name, numbers, options);
        break;
      }
      case Type::kLabels:
        archive.field(field.name, part.labels(field.name), options);
        break;
      case Type::kByService:
        if constexpr (codec::TellsNone<Archive>) {
          if (value != nullptr) {
            archive.field(field.name, by_service(*value), options);
            break;
          }
        }
        [[fallthrough]];
      case Type::kAny:
        archive.field(field.name, codec::Opaque{value == nullptr ? std::string() : hcl::to_json(*value)},
                      options);
        break;
      case Type::kRecord:
        archive.field(field.name, part.record(field.name));
        break;
      case Type::kOptional:
        if (value != nullptr) {
          archive.field(field.name, part.record(field.name));
        } else if (!field.omit_empty) {
          archive.field(field.name, codec::Opaque());
        }
        break;
      case Type::kRecords:
        archive.field(field.name, part.records(field.name), options);
        break;
      case Type::kRecordMap:
        archive.field(field.name, part.record_map(field.name), options);
        break;
    }
  }
}

/// \name Words to write the tables with
/// @{
namespace shapes {

using Type = ShapeField::Type;

constexpr ShapeField text(std::string_view name) { return {name, Type::kText}; }
constexpr ShapeField lower(std::string_view name) { return {name, Type::kLower}; }
constexpr ShapeField upper(std::string_view name) { return {name, Type::kUpper}; }
constexpr ShapeField flag(std::string_view name) { return {name, Type::kBool}; }
constexpr ShapeField integer(std::string_view name) { return {name, Type::kInteger}; }
constexpr ShapeField integer32(std::string_view name) {
  return {.name = name, .type = Type::kInteger, .narrow = true};
}
constexpr ShapeField real(std::string_view name) { return {name, Type::kReal}; }
constexpr ShapeField duration(std::string_view name) { return {name, Type::kDuration}; }
constexpr ShapeField nanoseconds(std::string_view name) { return {name, Type::kNanoseconds}; }
constexpr ShapeField time(std::string_view name) { return {name, Type::kTime}; }
constexpr ShapeField texts(std::string_view name) { return {name, Type::kTexts}; }
constexpr ShapeField upper_texts(std::string_view name) { return {name, Type::kUpperTexts}; }
constexpr ShapeField integers(std::string_view name) { return {name, Type::kIntegers}; }
constexpr ShapeField labels(std::string_view name) { return {name, Type::kLabels}; }
constexpr ShapeField any(std::string_view name) { return {name, Type::kAny}; }
constexpr ShapeField by_service(std::string_view name, const Shape& shape) {
  return {name, Type::kByService, &shape};
}
constexpr ShapeField record(std::string_view name, const Shape& shape) {
  return {name, Type::kRecord, &shape};
}
constexpr ShapeField optional(std::string_view name, const Shape& shape) {
  return {name, Type::kOptional, &shape};
}
constexpr ShapeField records(std::string_view name, const Shape& shape) {
  return {name, Type::kRecords, &shape};
}
constexpr ShapeField record_map(std::string_view name, const Shape& shape) {
  return {name, Type::kRecordMap, &shape};
}

/// JSON has the field also when it says nothing.
constexpr ShapeField shown(ShapeField field) {
  field.omit_empty = false;
  return field;
}
/// 0 differs from nothing.
constexpr ShapeField zeroable(ShapeField field) {
  field.keeps_zero = true;
  return field;
}

}  // namespace shapes
/// @}

}  // namespace discovery::model
