#pragma once

/// \file
/// Compares what real servers say with what is said here, by what it means.

#include <map>
#include <set>
#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/foundation/codec/msgpack.h"

namespace discovery::rpc {

using codec::Kind;

/// Whether a value says nothing: what is left out says the same.
inline bool says_nothing(codec::Value value) {
  if (value.kind() == Kind::kNull) return true;
  if (value.kind() == Kind::kBool) return !value.truth();
  if (value.kind() == Kind::kString) return value.text().empty();
  if (value.kind() == Kind::kArray) return value.size() == 0;
  if (value.kind() != Kind::kObject) return value.to_real() == 0.0;
  codec::Value name = value.first();
  for (std::size_t left = value.size(); left > 0; --left, name = name.next().next())
    if (!says_nothing(name.next())) return false;
  return true;
}

/// Each entry is a path and what differs there. Paths do not number the elements of lists.
using Differences = std::set<std::string>;

inline void compare(codec::Value theirs, codec::Value ours, const std::string& path, Differences& out);

inline std::map<std::string, codec::Value> members_of(codec::Value object) {
  std::map<std::string, codec::Value> members;
  codec::Value name = object.first();
  for (std::size_t left = object.size(); left > 0; --left, name = name.next().next())
    members.emplace(name.text(), name.next());
  return members;
}

inline void compare_members(codec::Value theirs, codec::Value ours, const std::string& path,
                            Differences& out) {
  auto own = members_of(ours);
  for (const auto& [name, value] : members_of(theirs)) {
    const auto match = own.extract(name);
    if (name == "Hash") continue;  // a digest that only its maker compares
    if (match) {
      compare(value, match.mapped(), path + "." + name, out);
    } else if (!says_nothing(value)) {
      out.insert(path + "." + name + " is missing");
    }
  }
  for (const auto& [name, value] : own) out.insert(path + "." + name + " is ours alone");
}

/// Compares two texts that hold MessagePack, as Go sends interface values. False if they hold no records.
inline bool compare_embedded(std::string_view theirs, std::string_view ours, const std::string& path,
                             Differences& out) {
  Differences inner;
  bool has_records = false;
  while (!theirs.empty() || !ours.empty()) {
    std::size_t their_size = 0, our_size = 0;
    auto left = codec::parse_msgpack(theirs, their_size);
    auto right = codec::parse_msgpack(ours, our_size);
    if (!left.ok() || !right.ok()) return false;
    theirs.remove_prefix(their_size);
    ours.remove_prefix(our_size);
    has_records = has_records || left->root().kind() == Kind::kObject;
    compare(left->root(), right->root(), path, inner);
  }
  if (has_records) out.merge(inner);
  return has_records;
}

inline void compare(codec::Value theirs, codec::Value ours, const std::string& path, Differences& out) {
  const auto both = [&](Kind kind) { return theirs.kind() == kind && ours.kind() == kind; };
  const auto either = [&](Kind kind) { return theirs.kind() == kind || ours.kind() == kind; };
  const bool both_empty = says_nothing(theirs) && says_nothing(ours);
  if (both(Kind::kObject)) {
    compare_members(theirs, ours, path, out);
  } else if (both(Kind::kArray)) {
    if (theirs.size() != ours.size()) out.insert(path + " has another length");
    codec::Value a = theirs.first(), b = ours.first();
    for (std::size_t at = 0; at < theirs.size() && at < ours.size(); ++at, a = a.next(), b = b.next())
      compare(a, b, path + "[]", out);
  } else if (either(Kind::kArray) || either(Kind::kObject)) {
    // What JSON shows as null must not become an empty list, nor the other way round.
    out.insert(path + (both_empty ? " is null for one" : " has content for one"));
  } else if (either(Kind::kString)) {
    const bool compared = both(Kind::kString) && (theirs.text() == ours.text() ||
                                                  compare_embedded(theirs.text(), ours.text(), path, out));
    if (!both_empty && !compared) out.insert(path + " is another text");
  } else if (either(Kind::kBool)) {
    if (says_nothing(theirs) != says_nothing(ours)) out.insert(path + " is another truth");
  } else if (theirs.to_real() != ours.to_real()) {
    out.insert(path + " is another number");
  }
}

/// Adds all differences between two replies, with the method in front of each path.
inline void compare_replies(std::string_view theirs, std::string_view ours, const std::string& method,
                            Differences& out) {
  std::size_t taken = 0;
  auto a = codec::parse_msgpack(theirs, taken);
  auto b = codec::parse_msgpack(ours, taken);
  REQUIRE(a.ok());
  REQUIRE(b.ok());
  compare(a->root(), b->root(), method + " ", out);
}

}  // namespace discovery::rpc
