#include "lib/cluster/rpc/health_events.h"

#include <algorithm>
#include <map>
#include <new>
#include <string_view>
#include <vector>

#include "lib/cluster/rpc/message.h"
#include "lib/cluster/rpc/reply_encoder.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/protobuf_records.h"
#include "lib/model/list_edit.h"
#include "lib/net/grpc/framing.h"

namespace discovery::rpc {
namespace {

/// \name Events, each with the index at which it is true
/// @{
std::string mark(Index index, unsigned what) {
  std::string event;
  codec::ProtobufWriter writer(event);
  writer.field(1, index);
  writer.number(what, 1);
  return event;
}
std::string end_of_snapshot(Index index) { return mark(index, 2); }
std::string new_snapshot(Index index) { return mark(index, 3); }

std::string health_event(Index index, const model::CheckServiceNode& row, bool gone) {
  std::string change, event;
  codec::ProtobufWriter health(change), writer(event);
  health.field(1, gone);
  health.bytes(2, codec::to_protobuf(row));
  writer.field(1, index);
  writer.bytes(10, change);
  return event;
}

/// Several of the same index are seen together.
std::string batch(Index index, const std::vector<std::string>& events) {
  if (events.size() == 1) return events.front();
  std::string list, event;
  codec::ProtobufWriter members(list), writer(event);
  for (const std::string& one : events) members.bytes(1, one);
  writer.field(1, index);
  writer.bytes(4, list);
  return event;
}
/// @}

using InstancesByName =
    std::map<std::pair<std::string_view, std::string_view>, const model::CheckServiceNode*>;

InstancesByName by_name(const model::Answer& answer) {
  InstancesByName rows;
  for (const model::CheckServiceNode& row : std::get<model::CheckServiceNodes>(answer.value()))
    rows.emplace(std::pair(row.node->name.view(), row.service->id.view()), &row);
  return rows;
}

}  // namespace

bool HealthEvents::is_large() const {
  return is_large_reply(*latest_.shared) || (shown_ && is_large_reply(*shown_->shared));
}

Result<std::string> HealthEvents::next() try {
  const Index index = std::max<Index>(latest_.meta.index, 1);
  if (!shown_) return snapshot_piece(index);
  done_ = true;
  return changes(index);
} catch (const std::bad_alloc&) {
  return no_memory_for_reply();
}

std::string HealthEvents::snapshot_piece(Index index) {
  const auto& rows = std::get<model::CheckServiceNodes>(latest_.value());
  std::string piece = position_ == 0 && resumes_ ? grpc::frame(new_snapshot(index)) : std::string();
  while (position_ < rows.size() && piece.size() < kReplyPieceBytes)
    piece += grpc::frame(health_event(index, rows[position_++], false));
  done_ = position_ == rows.size();
  if (done_) piece += grpc::frame(end_of_snapshot(index));
  return piece;
}

Result<std::string> HealthEvents::changes(Index index) const {
  std::vector<std::pair<const model::CheckServiceNode*, bool>> changed;
  const InstancesByName before = by_name(*shown_);
  const InstancesByName now = by_name(latest_);
  for (const auto& [name, row] : before)
    if (!now.contains(name)) changed.emplace_back(row, true);
  for (const auto& [name, row] : now) {
    const auto old = before.find(name);
    if (old == before.end() || !model::same_records(*old->second, *row)) changed.emplace_back(row, false);
  }
  std::vector<std::string> events;
  std::size_t bytes = 0;
  for (const auto& [row, gone] : changed) {
    bytes += events.emplace_back(health_event(index, *row, gone)).size();
    if (bytes > kMaxBatchBytes && events.size() > 1)
      return Status(Code::kResourceExhausted, "the changes exceed the limit of 4 MiB for one event");
  }
  return events.empty() ? std::string() : grpc::frame(batch(index, events));
}

}  // namespace discovery::rpc
