#include "lib/model/log/settings.h"

#include <array>
#include <charconv>
#include <utility>

#include "lib/foundation/base/encoding.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/protection.h"
#include "lib/model/kv/history.h"
#include "lib/model/log/log_entry.h"

namespace discovery::model {
namespace {

constexpr std::string_view kProtectionKeys = "discovery/protection/";
/// By HistoryVerb. A purge is the deletion of a key that never exists.
constexpr std::array<std::string_view, 4> kHistoryKeys{"discovery/history/", "discovery/history/",
                                                       "discovery/purge-key/", "discovery/purge-prefix/"};

/// Names are in hexadecimal because Consul ignores the case of these keys.
std::string setting_key(std::string_view family, std::string_view name) {
  return std::string(family) + base::encode_hex(name);
}

std::optional<std::string> setting_name(std::string_view family, std::string_view key) {
  if (!key.starts_with(family)) return std::nullopt;
  std::string name;
  for (std::size_t at = family.size(); at + 1 < key.size(); at += 2) {
    unsigned char byte = 0;
    std::from_chars(key.data() + at, key.data() + at + 2, byte, 16);
    name += static_cast<char>(byte);
  }
  return setting_key(family, name) == key ? std::optional(std::move(name)) : std::nullopt;
}

}  // namespace

SystemMetadataCommand to_metadata(const HistoryCommand& command) {
  return {setting_key(kHistoryKeys.at(static_cast<std::size_t>(command.verb)), command.policy.prefix),
          command.verb == HistoryVerb::kEnable ? codec::to_json(command.policy) : "", command.leaves_markers};
}

std::string unmarked_purge_key(std::string_view prefix) { return setting_key("discovery/purged/", prefix); }

SystemMetadataCommand to_metadata(const ProtectionCommand& command) {
  return {setting_key(kProtectionKeys, base::to_lower(command.policy.service)),
          command.deletes ? "" : codec::to_json(command.policy)};
}

std::optional<HistoryCommand> to_history_command(const SystemMetadataCommand& entry) {
  for (std::size_t verb = 0; verb < kHistoryKeys.size(); ++verb) {
    HistoryCommand command{static_cast<HistoryVerb>(verb), {}, entry.leaves_markers};
    const bool enables = command.verb == HistoryVerb::kEnable;
    std::optional<std::string> name = setting_name(kHistoryKeys.at(verb), entry.key);
    if (!name || enables == entry.value.empty()) continue;
    if (enables && !codec::from_json(entry.value, command.policy, {.ignore_unknown_fields = true}).ok())
      break;
    command.policy.prefix = *std::move(name);
    if (validate(command).ok()) return command;
  }
  return std::nullopt;
}

std::optional<ProtectionCommand> to_protection_command(const SystemMetadataCommand& entry) {
  std::optional<std::string> name = setting_name(kProtectionKeys, entry.key);
  if (!name || *name != base::to_lower(*name)) return std::nullopt;
  ProtectionCommand command{.deletes = entry.value.empty()};
  if (!command.deletes &&
      !codec::from_json(entry.value, command.policy, {.ignore_unknown_fields = true}).ok())
    return std::nullopt;
  if (base::to_lower(command.policy.service) != *name) command.policy.service = *std::move(name);
  if (!validate(command).ok()) return std::nullopt;
  return command;
}

// The leader logs a transaction instead. It would refuse this empty entry as unreadable.
void append_command(std::string& /*out*/, const RollbackCommand& /*command*/) {}

}  // namespace discovery::model
