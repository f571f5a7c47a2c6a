// The KVHistory RPC service, which Consul does not have.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/cluster/rpc/methods/tables.h"
#include "lib/model/kv/history.h"
#include "lib/model/log/clock_entry.h"

namespace discovery::rpc {

template <>
struct QueryFields<model::ListKeyVersions> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& query) {
    archive.field("Key", query.key);
    archive.field("Recurse", query.prefix);
    archive.field("KeysOnly", query.keys_only);
  }
};

template <>
struct CommandFields<model::RollbackCommand> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& command) {
    archive.field("Key", command.key);
    archive.field("Recurse", command.prefix);
    archive.field("To", command.to);
    archive.field("CAS", command.if_unchanged_since);
    archive.field("Partial", command.partial);
    archive.field("DryRun", command.dry_run);
    archive.field("Force", command.force);
    archive.field("Split", command.split, {.omit_empty = true});
    // In seconds. The bound keeps the time representable; no history reaches that far.
    constexpr std::int64_t kMaxSeconds = model::ClockEntry::kMaxTime.count();
    std::optional<std::int64_t> seconds;
    if (command.to_time)
      seconds = std::chrono::floor<std::chrono::seconds>(command.to_time->time_since_epoch()).count();
    archive.field("ToTime", seconds, {.omit_empty = true});
    if constexpr (!std::is_const_v<R>) {
      if (seconds)
        command.to_time.emplace(std::chrono::seconds(std::clamp(*seconds, -kMaxSeconds, kMaxSeconds)));
    }
  }
};

template <>
struct CommandFields<model::HistoryCommand> {
  template <class Archive, class R>
  static void describe(Archive& archive, R& command) {
    archive.field("Policy", command.policy);
  }
};

namespace {

struct RollbackReply {
  static void write(std::string& out, const model::Outcome& outcome, Losing /*losing*/) {
    codec::append_msgpack(out, std::get<model::Rollbacks>(outcome.details->value()).front());
  }
  static Result<model::Outcome> read(std::string_view bytes, Losing /*losing*/) {
    KvRollbackResult result;
    if (Status status = codec::from_msgpack(bytes, result); !status.ok())
      return makes_no_sense(status.message());
    return model::rollback_outcome(std::move(result));
  }
};

template <model::HistoryVerb kVerb>
constexpr ChangeMethod history_method(std::string_view name) {
  ChangeMethod method = described_change<model::HistoryCommand, Done>(name);
  method.fits = [](const model::Command& command) {
    return std::get<model::HistoryCommand>(command).verb == kVerb;
  };
  method.read_arguments = [](Received received) {
    Result<Change> change = CommandArguments<model::HistoryCommand>::read(received);
    if (change.ok()) std::get<model::HistoryCommand>(change->command).verb = kVerb;
    return change;
  };
  return method;
}

constexpr QueryMethod kKvHistoryQueries[] = {
    question<model::ListKeyVersions, Rows<"Versions", model::KeyVersions, model::KeyVersionForm>>(
        "KVHistory.Versions"),
    question<model::ListHistoryPolicies, Rows<"Policies", model::HistoryPolicies, model::HistoryUsageForm>>(
        "KVHistory.Policies"),
};

constexpr ChangeMethod kKvHistoryCommands[] = {
    history_method<model::HistoryVerb::kEnable>("KVHistory.Enable"),
    history_method<model::HistoryVerb::kDisable>("KVHistory.Disable"),
    history_method<model::HistoryVerb::kPurgeKey>("KVHistory.PurgeKey"),
    history_method<model::HistoryVerb::kPurgePrefix>("KVHistory.PurgePrefix"),
    described_change<model::RollbackCommand, RollbackReply>("KVHistory.Rollback"),
};

}  // namespace

constinit const MethodTable kKvHistoryMethods{.queries = kKvHistoryQueries, .commands = kKvHistoryCommands};

}  // namespace discovery::rpc
