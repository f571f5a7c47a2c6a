#pragma once

/// \file
/// What the entries about API gateways mean for each other: which routes are bound to which listeners, and
/// what is wrong with those that are not
/// (https://developer.hashicorp.com/consul/docs/connect/gateways/api-gateway). Consul keeps that with the
/// entries; a leader writes it behind each change.

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/model/command.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/query.h"

namespace discovery::model {

/// Whether changes of a kind of entries may change what settle_api_gateways() finds.
bool concerns_api_gateways(std::string_view kind);

/// All entries of a kind, by name.
using ListEntries = std::function<ConfigEntries(std::string_view kind)>;

/// What must be written so that each gateway and each route has its status, and each gateway its
/// bound-api-gateway; nothing once that is done. `now` is an RFC 3339 time. Pure.
std::vector<ConfigEntryCommand> settle_api_gateways(const ListEntries& list, const FindEntry& find,
                                                    const std::string& now);

}  // namespace discovery::model
