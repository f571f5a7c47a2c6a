// The hash of a record as https://pkg.go.dev/github.com/mitchellh/hashstructure defines it: FNV-1 of each
// plain value, chained along lists, and joined by exclusive or over the members of maps and records.

#include <algorithm>
#include <bit>
#include <cassert>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "lib/model/config/shape.h"

namespace discovery::model {
namespace hashing {
namespace {

using Hash = std::uint64_t;
constexpr Hash kBasis = 14695981039346656037U, kPrime = 1099511628211U;

Hash of_text(std::string_view text) {
  Hash hash = kBasis;
  for (const char c : text) hash = (hash * kPrime) ^ static_cast<unsigned char>(c);
  return hash;
}

template <class Number>
Hash of_number(Number number, Hash hash = kBasis) {
  auto bits = static_cast<std::uint64_t>(number);
  for (std::size_t i = 0; i < sizeof number; ++i, bits >>= 8U) hash = (hash * kPrime) ^ (bits & 0xFFU);
  return hash;
}

Hash of_nothing() { return of_number(std::int64_t{0}); }
Hash of_pair(Hash first, Hash second) { return of_number(second, of_number(first)); }
Hash of_member(std::string_view name, Hash value) { return of_pair(of_text(name), value); }
Hash of_namespace() { return of_member("EnterpriseMeta", of_text("EnterpriseMeta")); }

template <class Each>
Hash of_list(const hcl::Value* value, Each each) {
  Hash hash = 0;
  if (value != nullptr && value->as_list() != nullptr)
    for (const hcl::Value& element : *value->as_list()) hash = of_pair(hash, each(element));
  return hash;
}

template <class Each>
Hash of_map(const hcl::Value* value, Hash (*of_key)(std::string_view), Each each) {
  Hash hash = 0;
  if (value != nullptr && value->as_object() != nullptr)
    for (const hcl::Member& member : *value->as_object())
      hash ^= of_pair(of_key(member.key), each(member.value));
  return hash;
}

Hash of_any(const hcl::Value& value) {
  if (const bool* const truth = value.as_bool()) return of_number(*truth);
  if (const std::int64_t* const whole = value.as_int()) return of_number(*whole);
  if (const double* const real = value.as_double()) return of_number(std::bit_cast<std::uint64_t>(*real));
  if (const std::string* const text = value.as_string()) return of_text(*text);
  if (value.as_list() != nullptr) return of_list(&value, of_any);
  return value.is_null() ? of_nothing() : of_map(&value, of_text, of_any);
}

Hash of_service(std::string_view name) {
  return of_text("ServiceName") ^ of_member("Name", of_text(name)) ^ of_namespace();
}

Hash of_field(const Part& part, const ShapeField& field) {
  using Kind = ShapeField::Type;
  const hcl::Value* const value = part.find(field.name);
  const auto of_record = [&](const hcl::Value& record) { return hash_of({*field.shape, &record}); };
  if (value == nullptr && field.keeps_zero) return of_nothing();
  switch (field.type) {
    case Kind::kText:
    case Kind::kLower:
    case Kind::kUpper:
      return of_text(part.text(field.name));
    case Kind::kBool:
      return of_number(part.flag(field.name));
    case Kind::kInteger:
    case Kind::kDuration:
    case Kind::kNanoseconds:
      return field.narrow ? of_number(static_cast<std::uint32_t>(part.integer(field.name)))
                          : of_number(part.integer(field.name));
    case Kind::kReal:
      return of_number(std::bit_cast<std::uint32_t>(static_cast<float>(part.real(field.name))));
    case Kind::kTime:
      return value == nullptr ? of_nothing() : of_text("Time");
    case Kind::kIntegers:
      return of_list(value, [](const hcl::Value& each) {
        return of_number(static_cast<std::uint32_t>(*each.as_int()));
      });
    case Kind::kRecord:
      return hash_of({*field.shape, value});
    case Kind::kOptional:
      return value == nullptr ? of_nothing() : of_record(*value);
    case Kind::kRecords:
      return of_list(value, of_record);
    case Kind::kRecordMap:
      return of_map(value, of_text, of_record);
    case Kind::kByService:  // nobody has held these against their shape
      return of_map(value, of_service, [&](const hcl::Value& ways) {
        return of_list(&ways, [&](const hcl::Value& way) {
          return of_text(field.shape->name) ^ of_namespace() ^ of_any(way);
        });
      });
    default:
      return value == nullptr ? 0 : of_any(*value);
  }
}

}  // namespace
}  // namespace hashing

std::uint64_t hash_of(const Part& part) {
  using hashing::of_member, hashing::of_text;
  const Shape& shape = *part.shape();
  std::uint64_t hash = of_text(shape.name) ^ (shape.in_namespace ? hashing::of_namespace() : 0);
  for (const ShapeField& field : shape.fields)
    if (field.hashed) hash ^= of_member(field.name, hashing::of_field(part, field));
  if (shape.name == "ProxyConfigEntry") hash ^= of_member("Protocol", of_text(""));  // which it does not show
  return hash;
}

namespace {

/// Clients send records with nothing in them.
bool says_anything(const hcl::Value& value) {
  if (const hcl::Value::Object* const members = value.as_object())
    return std::any_of(members->begin(), members->end(),
                       [](const auto& one) { return says_anything(one.value); });
  return !value.is_null() && (value.as_bool() == nullptr || *value.as_bool());
}

}  // namespace

bool says_newer(const Part& part) {
  const std::span<const ShapeField> fields = part.shape()->fields;
  return std::any_of(fields.begin(), fields.end(), [&](const ShapeField& field) {
    const hcl::Value* const value = part.find(field.name);
    if (value == nullptr) return false;
    if (field.newer) return says_anything(*value);
    if (field.type == ShapeField::Type::kRecords) {
      const std::vector<Part> records = part.records(field.name);
      return std::any_of(records.begin(), records.end(), says_newer);
    }
    const bool is_record =
        field.type == ShapeField::Type::kRecord || field.type == ShapeField::Type::kOptional;
    return is_record && says_newer(part.record(field.name));
  });
}

}  // namespace discovery::model
