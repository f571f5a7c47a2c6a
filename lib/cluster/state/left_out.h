#pragma once

/// \file
/// Builds the report of what a snapshot import drops. `type` is the type of a snapshot record. The report is
/// sent in an HTTP header, so its size is bounded and names from the snapshot are sanitised. Pure.

#include <cstdint>
#include <string_view>

#include "lib/cluster/state/image.h"

namespace discovery::state {

/// Counts a record that is dropped as a whole.
void count_record(LeftOut& report, std::uint8_t type);
/// Counts an unknown, non-empty field of a record that is kept.
void count_field(LeftOut& report, std::uint8_t type, std::string_view field);
/// Counts something under `prefix` followed by a name from the snapshot.
void count_named(LeftOut& report, std::string_view prefix, std::string_view name);

/// Whether a member beside a service or a check repeats what the node's own record has.
bool is_node_field(std::string_view name);
/// The kind that the record of a config entry names, if that kind is unknown; else empty.
std::string_view unknown_kind_in(std::string_view record);

}  // namespace discovery::state
