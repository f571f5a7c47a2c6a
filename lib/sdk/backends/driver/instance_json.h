#pragma once

/// \file
/// An instance as JSON, for etcd's records and for saved views. Members may be added, never changed. Pure.

#include <string_view>

#include <discovery/instance.h>
#include <discovery/status.h>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"

namespace discovery::backends {

void write_instance(codec::JsonWriter& json, const Instance& instance);
/// kInvalidArgument names the member that is wrong.
Result<Instance> read_instance(codec::Value object);

/// Calls `visit(name, value)` for each member of an object, or with an empty name for each element of an
/// array.
template <class Visit>
void for_each_child(codec::Value parent, Visit visit) {
  if (!parent || (parent.kind() != codec::Kind::kObject && parent.kind() != codec::Kind::kArray)) return;
  codec::Value child = parent.first();
  for (std::size_t i = 0; i < parent.size(); ++i, child = child.next()) {
    const bool named = parent.kind() == codec::Kind::kObject;
    const std::string_view name = named ? std::exchange(child, child.next()).text() : std::string_view();
    visit(name, child);
  }
}

/// The last member of that name; none if it is absent or null, or if `object` is not an object.
codec::Value member_of(codec::Value object, std::string_view name);

}  // namespace discovery::backends
