#pragma once

/// \file
/// The rules that commands declare in lib/model/commands. All are thread-safe and do not block.

#include <cstdint>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/model/command.h"
#include "lib/model/load_control.h"

namespace discovery::model {

/// A leader logs no command above the feature level of any server, which would lose a part of it. Level 0 is
/// what Consul 1.16 understands; docs/reference/versioning.md lists the others.
struct Feature {
  unsigned level = 0;
  std::string_view name{};  ///< for messages; empty at level 0
};

/// When a command must follow a current entry of the log's clock.
struct ClockUse {
  enum class When : std::uint8_t {
    kNever,
    kIfKeyHasHistory,
    kIfAnyPolicy,  ///< of key history or protection
    kAlways,
  };
  When when = When::kNever;
  std::string_view key{};  ///< for kIfKeyHasHistory; borrowed from the command
};

/// The checks that need no state. Also fills in defaults. kInvalidArgument.
Status validate_command(Command& command);
Feature feature_of(const Command& command);
/// The error for a command that the server at `address` would not store in full.
Status feature_level_missing(const Command& command, const std::string& address);
/// Whether a secondary datacenter forwards the command to the primary. kInvalidArgument if it refuses it.
Result<bool> is_written_in_primary(const Command& command);
bool may_acquire_lock(const Command& command);
/// Whether a leader may answer from its state without a log entry, as when nothing would change.
bool may_skip_log(const Command& command);
ClockUse clock_use_of(const Command& command);
LoadControl load_control_of(const Command& command);
/// The name of the metric that times the command, for an alternative of CommandVariant; empty if it has none.
std::string_view timer_of_command(std::size_t alternative);

}  // namespace discovery::model
