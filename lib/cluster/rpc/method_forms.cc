
#include "lib/cluster/rpc/method_forms.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace discovery::rpc {
namespace {

/// Decoded values are borrowed from `entry`. Makes them keep it alive.
void share_values(model::Command& command, const std::shared_ptr<const std::string>& entry) {
  const auto own = [&entry](model::KvOperation& kv) {
    const std::string_view value = kv.value;
    const auto offset = static_cast<std::size_t>(value.empty() ? 0 : value.data() - entry->data());
    kv.value = model::Payload::share(entry, offset, value.size());
  };
  if (auto* kv = std::get_if<model::KvOperation>(&command)) own(*kv);
  auto* txn = std::get_if<model::TxnCommand>(&command);
  if (txn == nullptr) return;
  for (model::TxnOperation& operation : txn->operations) {
    if (auto* kv = std::get_if<model::KvOperation>(&operation)) own(*kv);
  }
}

}  // namespace

Status makes_no_sense(std::string_view why) {
  return {Code::kUnavailable, "invalid response from the server: " + std::string(why)};
}

model::Read to_read(ReadOptions options) {
  model::Read read{.min_index = options.min_index,
                   .wait = std::max(options.wait, Duration::zero()),
                   .near = std::move(options.source.node),
                   .filter = std::move(options.filter)};
  if (options.stale) read.consistency = Consistency::kStale;
  if (options.consistent) read.consistency = Consistency::kConsistent;
  read.call.token = std::move(options.token);
  read.call.datacenter = std::move(options.datacenter);
  return read;
}

ReadOptions to_options(const model::Read& read) {
  return {.datacenter = read.call.datacenter,
          .token = read.call.token,
          .filter = read.filter,
          .min_index = read.min_index,
          .wait = read.wait,
          .stale = read.consistency == Consistency::kStale,
          .consistent = read.consistency == Consistency::kConsistent,
          .source = {read.near, {}, read.near.empty() ? std::string() : read.call.datacenter}};
}

Result<Change> read_entry_as(EntryType type, Received received) {
  Change change;
  MsgpackReader reader(received.bytes);
  const bool good = reader.each_member([&](std::string_view name) {
    if (name == "Token") return reader.read(change.call.token);
    if (name == "Datacenter") return reader.read(change.call.datacenter);
    return reader.skip();
  });
  if (!good) return reader.status();
  const auto entry = std::make_shared<std::string>(1, static_cast<char>(type));
  *entry += received.bytes;
  Result<model::Command> command = model::decode_command(*entry, received.skipped, kMostElements);
  if (!command.ok()) return invalid_argument(std::string(command.status().message()));
  change.command = *std::move(command);
  share_values(change.command, entry);
  return change;
}

std::size_t append_members(std::string& out, std::string_view members) {
  std::size_t count = 0;
  MsgpackReader reader(members);
  reader.each_member([&](std::string_view name) {
    const std::string_view value = reader.rest();
    reader.skip();
    if (name == "Datacenter" || name == "Token") return true;
    ++count;
    writer_of(out).raw(name);
    out += value.substr(0, value.size() - reader.rest().size());
    return true;
  });
  return count;
}

void write_entry(std::string& out, const model::Command& command, const Call& call) {
  std::string members;
  const std::string entry = model::encode(command);
  members.reserve(entry.size());
  const std::size_t count = append_members(members, std::string_view(entry).substr(1));
  constexpr std::size_t kFieldBytes = 32;
  out.reserve(out.size() + kFieldBytes + call.datacenter.size() + call.token.size() + members.size());
  MsgpackWriter writer = writer_of(out);
  writer.map(2 + count);
  writer.field("Datacenter", call.datacenter);
  writer.field("Token", call.token);
  out += members;
}

void write_meta(MsgpackWriter& writer, const Meta& meta, bool filtered) {
  writer.field("Backend", 0U);
  writer.field("ConsistencyLevel", std::string_view());
  writer.field("Index", std::max<Index>(meta.index, 1));
  writer.field("KnownLeader", meta.known_leader);
  writer.duration("LastContact", meta.last_contact);
  writer.field("NotModified", false);
  writer.field("ResultsFilteredByACLs", filtered);
}

bool take_meta(MsgpackReader& reader, std::string_view name, Meta& meta) {
  if (name == "Index") return reader.read(meta.index);
  if (name == "KnownLeader") return reader.read(meta.known_leader);
  if (name != "LastContact") return reader.skip();
  std::int64_t nanoseconds = 0;
  const bool good = reader.read(nanoseconds);
  meta.last_contact = Duration(std::max<std::int64_t>(nanoseconds, 0));
  return good;
}

}  // namespace discovery::rpc
