#pragma once

/// \file
/// Instances in etcd. One that takes traffic is at ROOT/SERVICE/NODE/ID, where etcd's gRPC resolver finds it
/// under the target ROOT/SERVICE. That resolver knows no health, so others are at ROOT/SERVICE.~down/NODE/ID.
/// Pure.

#include <string>
#include <string_view>

#include <discovery/instance.h>

#include "lib/sdk/backends/etcd/messages.h"

namespace discovery::backends::etcd {

/// kInvalidArgument if the name cannot be part of a key.
Status check_service_name(std::string_view name);

/// `root` ends with a slash, or is empty.
std::string record_key(const std::string& root, const Instance& instance, bool takes_traffic);
/// `key` is without the root.
std::string_view service_of_key(std::string_view key);
/// The keys of a service, or of all if its name is empty. It can include names that go on with ".", so check
/// service_of_key().
KeySpan service_span(const std::string& root, const std::string& service, bool only_taking_traffic);

/// The resolver's {"Op", "Addr", "Metadata"}, and beside them the whole instance and who has written it.
std::string encode_record(const Instance& instance, std::string_view owner);
/// Also reads the records of etcd's endpoint manager, and plain "host:port". `key` is without the root.
/// kInvalidArgument.
Result<Instance> decode_record(std::string_view key, std::string_view value);
/// Empty if the record has none.
std::string owner_of_record(std::string_view value);

}  // namespace discovery::backends::etcd
