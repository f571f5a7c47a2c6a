// Log entries: autopilot, federation states and system metadata.

#include <memory>
#include <utility>

#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/command.h"
#include "lib/model/log/log_entry.h"

namespace discovery::model {
namespace {

/// {Op, Entry: {Key, Value}}
struct MetadataEntry {
  std::string key;
  std::string value;
};
template <class Archive, codec::Described<MetadataEntry> R>
void describe(Archive& archive, R& entry) {
  archive.field("Key", entry.key);
  archive.field("Value", entry.value);
}
struct LoggedMetadata {
  std::string op;
  MetadataEntry entry;
  bool leaves_markers = false;
};
template <class Archive, codec::Described<LoggedMetadata> R>
void describe(Archive& archive, R& logged) {
  archive.field("Op", logged.op);
  archive.field("Entry", logged.entry);
  archive.field("LeavesMarkers", logged.leaves_markers, {.omit_empty = true});
}

/// {CAS, Config}
struct LoggedAutopilot {
  AutopilotConfig config;
  bool if_index = false;
};
template <class Archive, codec::Described<LoggedAutopilot> R>
void describe(Archive& archive, R& logged) {
  archive.field("CAS", logged.if_index);
  archive.field("Config", logged.config);
}

/// {Op, State}
struct LoggedFederation {
  std::string op;
  FederationState state;
};
template <class Archive, codec::Described<LoggedFederation> R>
void describe(Archive& archive, R& logged) {
  archive.field("Op", logged.op);
  archive.field("State", logged.state);
}

}  // namespace

void append_command(std::string& out, const AutopilotCommand& command) {
  append_entry(out, kAutopilot, LoggedAutopilot{*command.config, command.if_index});
}

void append_command(std::string& out, const FederationStateCommand& command) {
  append_entry(out, kFederationState,
               LoggedFederation{command.deletes ? "delete" : "upsert", *command.state});
}

void append_command(std::string& out, const SystemMetadataCommand& command) {
  append_entry(
      out, kSystemMetadata,
      LoggedMetadata{
          command.value.empty() ? "delete" : "upsert", {command.key, command.value}, command.leaves_markers});
}

Result<Command> decode_autopilot(const LogEntry& entry) {
  LoggedAutopilot logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  return Command(
      AutopilotCommand{std::make_shared<const AutopilotConfig>(std::move(logged.config)), logged.if_index});
}

Result<Command> decode_federation(const LogEntry& entry) {
  LoggedFederation logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  if (logged.op != "upsert" && logged.op != "delete")
    return damaged("unknown operation on a federation state");
  return Command(FederationStateCommand{logged.op == "delete",
                                        std::make_shared<const FederationState>(std::move(logged.state))});
}

Result<Command> decode_metadata(const LogEntry& entry) {
  LoggedMetadata logged;
  if (Status status = entry.read(logged); !status.ok()) return status;
  if (logged.op == "delete") logged.entry.value.clear();
  return Command(SystemMetadataCommand{std::move(logged.entry.key), std::move(logged.entry.value),
                                       logged.leaves_markers});
}

}  // namespace discovery::model
