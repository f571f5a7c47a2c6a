#pragma once

/// \file
/// How configuration entries are kept (https://developer.hashicorp.com/consul/docs/connect/config-entries).
/// They speak of each other: a change that would make them contradict each other is refused. Deterministic.

#include <array>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/command.h"
#include "lib/model/config/config_entry.h"

namespace discovery::state {

/// The entries that make up a discovery chain.
inline constexpr std::array kRoutingKinds{model::kServiceRouter, model::kServiceSplitter,
                                          model::kServiceResolver};

/// What watches of one entry, or of all of a kind, are about.
std::string config_subject(std::string_view kind, std::string_view name = {});

/// Sets or deletes an entry. False if its comparison lost; then nothing was changed. kFailedPrecondition with
/// Consul's text: it contradicts others, or others need it.
Result<bool> write_config_entry(Transaction& transaction, const model::ConfigEntryCommand& command);

/// Puts back an entry of an image, as it was.
void put_back(Transaction& transaction, model::ConfigEntryPtr entry);

}  // namespace discovery::state
