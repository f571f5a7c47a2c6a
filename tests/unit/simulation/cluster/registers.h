#pragma once

/// \file
/// The registers whose histories a story checks. Each is a KV key, except kProbe.

#include <string>

#include "lib/model/backend.h"

namespace discovery::node {

/// A register in the catalog, for health queries and DNS. It is the name of an external node, of its service,
/// and of the node metadata that holds the value.
inline constexpr const char* kProbe = "probe";

model::Command write_command(const std::string& key, const std::string& value);
model::Query read_query(const std::string& key);
/// The value in an answer to read_query(); empty if the register does not exist.
std::string register_value(const model::Answer& answer);
/// The value of kProbe in its node.
std::string register_value(const model::Node& node);

}  // namespace discovery::node
