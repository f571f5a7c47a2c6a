#pragma once

/// \file
/// The system metadata that controls key history and protection (see lib/model/log/settings.h), and the rows
/// derived from it in snapshots. Deterministic. Threads: the writer's for a Transaction, any for a Snapshot.

#include <functional>
#include <string>
#include <string_view>

#include "lib/cluster/state/store.h"
#include "lib/model/command.h"
#include "lib/model/log/clock_entry.h"

namespace discovery::state {

/// The time of the leader's latest clock entry.
model::LogTime log_time(const Transaction& tx);
/// The whole entry; its time is 0 if there is none.
model::ClockEntry clock_entry(const Snapshot& snapshot);

/// Acts on a metadata entry that was just stored. Errors: those of change_history() and change_protection().
Status apply_setting(Transaction& tx, const model::SystemMetadataCommand& entry);
/// The same for an entry of a snapshot.
void restore_setting(Transaction& tx, const model::SystemMetadataCommand& entry);

/// Snapshots hold versions and lapses in an extra field of metadata records with this key. Consul and earlier
/// releases drop the field, so they keep neither old secrets nor a history that would have gaps.
inline constexpr std::string_view kDerivedRowKey = "discovery/derived";

/// Takes the next record; returns false if it wants no more.
using DerivedRowSink = std::function<bool(std::string_view kind, std::string data)>;
void save_derived_rows(const Snapshot& snapshot, const DerivedRowSink& write);
/// Restores one, after the settings. kDataLoss.
Status restore_derived_row(Transaction& tx, std::string_view kind, std::string_view data);

}  // namespace discovery::state
