#pragma once

/// \file
/// The codecs of log entries, by subject. Private to this folder.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/codec/msgpack.h"
#include "lib/model/command.h"
#include "lib/model/log/message_type.h"

namespace discovery::model {

inline Status damaged(std::string_view what) {
  return {Code::kDataLoss, "damaged log entry: " + std::string(what)};
}

/// What requests have in common, for those who pass them on; what the log's own order decides; the
/// author, which author_of() reads; and what a Consul agent adds to a sidecar for its own use or from
/// config entries.
inline constexpr std::array<std::string_view, 8> kMeansNothing{"Datacenter",
                                                               "Token",
                                                               "CreateIndex",
                                                               "ModifyIndex",
                                                               "LockIndex",
                                                               "Author",
                                                               "LocallyRegisteredAsSidecar",
                                                               "MutualTLSMode"};

/// The bytes of an entry behind its type.
struct LogEntry {
  std::string_view bytes;
  std::vector<std::string>* ignored;
  std::size_t max_elements;

  /// `take(reader)` reads the one value.
  template <class Take>
  Status read_by(Take&& take) const {
    std::vector<std::string_view> skipped;
    codec::MsgpackReader reader(bytes, max_elements);
    if (ignored != nullptr) reader.note_skipped(skipped);
    take(reader);
    if (Status status = reader.status(); !status.ok()) return damaged(status.message());
    if (!reader.rest().empty()) return damaged("trailing bytes");
    for (const std::string_view name : skipped) {
      if (std::find(kMeansNothing.begin(), kMeansNothing.end(), name) == kMeansNothing.end())
        ignored->emplace_back(name);
    }
    return {};
  }
  template <class Request>
  Status read(Request& request) const {
    return read_by([&](codec::MsgpackReader& reader) { reader.read(request); });
  }
};

/// Appends a log entry: the type, then the request in MessagePack.
template <class Request>
void append_entry(std::string& out, MessageType type, const Request& request,
                  codec::MsgpackWriter::Zeros zeros = codec::MsgpackWriter::Zeros::kWritten) {
  out += static_cast<char>(type);
  codec::MsgpackWriter(out, zeros).value(request);
}

/// What a verb is called in a log; nothing if it is none of these.
template <class Verb, std::size_t N>
std::optional<Verb> find_verb(const std::array<std::string_view, N>& names, std::string_view name) {
  const auto* const at = std::find(names.begin(), names.end(), name);
  if (at == names.end()) return std::nullopt;
  return static_cast<Verb>(at - names.begin());
}

/// \name Keys, sessions and transactions (kv_codec.cc)
/// @{
void append_command(std::string& out, const KvOperation& command);
void append_command(std::string& out, const ReapTombstonesCommand& command);
void append_command(std::string& out, const TxnCommand& command);
void append_command(std::string& out, const SessionCommand& command);
Result<Command> decode_kv(const LogEntry& entry);
Result<Command> decode_session(const LogEntry& entry);
Result<Command> decode_reaping(const LogEntry& entry);
Result<Command> decode_txn(const LogEntry& entry);
/// @}

/// \name The catalog and prepared queries (catalog_codec.cc)
/// @{
void append_command(std::string& out, const RegisterCommand& command);
void append_command(std::string& out, const DeregisterCommand& command);
void append_command(std::string& out, const UpdateCoordinatesCommand& command);
void append_command(std::string& out, const PreparedQueryCommand& command);
void append_command(std::string& out, const AgentlessCommand& command);
Result<Command> decode_agentless(const LogEntry& entry);
Result<Command> decode_register(const LogEntry& entry);
Result<Command> decode_deregister(const LogEntry& entry);
Result<Command> decode_coordinates(const LogEntry& entry);
Result<Command> decode_prepared_query(const LogEntry& entry);
/// @}

/// \name The CA, intentions, virtual IPs and peerings (mesh_codec.cc)
/// @{
void append_command(std::string& out, const AuthorityCommand& command);
void append_command(std::string& out, const IntentionCommand& command);
void append_command(std::string& out, const PeeringCommand& command);
void append_command(std::string& out, const VirtualAddressCommand& command);
Result<Command> decode_authority(const LogEntry& entry);
Result<Command> decode_leaf(const LogEntry& entry);
Result<Command> decode_intention(const LogEntry& entry);
Result<Command> decode_peering(std::uint8_t type, const LogEntry& entry);
Result<Command> decode_addresses(const LogEntry& entry);
/// @}

/// \name Configuration entries (config_codec.cc)
/// @{
void append_command(std::string& out, const ConfigEntryCommand& command);
Result<Command> decode_config_entry(const LogEntry& entry);
/// @}

/// \name Autopilot, federation states and system metadata (cluster_codec.cc)
/// @{
void append_command(std::string& out, const AutopilotCommand& command);
void append_command(std::string& out, const FederationStateCommand& command);
void append_command(std::string& out, const SystemMetadataCommand& command);
Result<Command> decode_autopilot(const LogEntry& entry);
Result<Command> decode_federation(const LogEntry& entry);
Result<Command> decode_metadata(const LogEntry& entry);
/// @}

/// \name Key history and protection (settings.cc)
/// @{
void append_command(std::string& out, const RollbackCommand& command);
void append_command(std::string& out, const LoggedAsMetadata auto& command) {
  append_command(out, to_metadata(command));
}
/// @}

/// \name ACLs (acl_codec.cc)
/// @{
void append_command(std::string& out, const AclCommand& command);
bool is_acl_change(std::uint8_t type);
Result<Command> decode_acl_change(std::uint8_t type, const LogEntry& entry);
/// @}

}  // namespace discovery::model
