#include "lib/cluster/rpc/message.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "lib/foundation/codec/msgpack.h"

namespace discovery::rpc {
namespace {

constexpr std::size_t kLeastRoom = 512;
constexpr std::size_t kMostRoom = std::size_t{64} << 10;

}  // namespace

template <class Archive, codec::Described<ListRequest> R>
void describe(Archive& archive, R& request) {
  archive.field("Base", request.base, {.omit_empty = true});
  archive.field("Condition", request.condition);
}

template <class Archive, codec::Described<ListResponse> R>
void describe(Archive& archive, R& response) {
  archive.field("Base", response.base, {.omit_empty = true});
  archive.field("Edits", response.edits, {.omit_empty = true});
  archive.field("Rows", response.rows);
  archive.field("Version", response.version);
}

template <class Archive, codec::Described<RequestHead> R>
void describe(Archive& archive, R& head) {
  archive.field("Cluster", head.cluster, {.omit_empty = true});
  archive.field("List", head.list, {.omit_empty = true});
  archive.field("MaxReply", head.max_reply_bytes, {.omit_empty = true});
  archive.field("Repeats", head.repeats, {.omit_empty = true});
  archive.field("Seq", head.number);
  archive.field("ServiceMethod", head.method);
  archive.field("WantsDetails", head.wants_details, {.omit_empty = true});
  archive.field("WantsLeader", head.wants_leader, {.omit_empty = true});
}

template <class Archive, codec::Described<ResponseHead> R>
void describe(Archive& archive, R& head) {
  auto code = static_cast<std::uint8_t>(head.code);
  archive.field("Again", head.again, {.omit_empty = true});
  archive.field("Code", code, {.omit_empty = true});
  archive.field("EntryIndex", head.index, {.omit_empty = true});
  archive.field("Error", head.error);
  archive.field("Leader", head.leader, {.omit_empty = true});
  archive.field("List", head.list, {.omit_empty = true});
  archive.field("Seq", head.number);
  archive.field("ServiceMethod", head.method);
  if constexpr (!std::is_const_v<R>) {
    if (code <= static_cast<std::uint8_t>(Code::kInternal)) head.code = static_cast<Code>(code);
  }
}

Status reply_too_large(std::size_t limit) {
  return {Code::kResourceExhausted, "the result exceeds the RPC response limit of " +
                                        std::to_string(limit >> 20) +
                                        " MiB: request less at a time, or use the leader's HTTP API"};
}

Status no_memory_for_reply() { return {Code::kResourceExhausted, "not enough memory for the RPC response"}; }

void append(std::string& out, const RequestHead& head) { codec::append_msgpack(out, head); }
void append(std::string& out, const ResponseHead& head) { codec::append_msgpack(out, head); }

Status take(std::string_view& message, RequestHead& head) { return codec::take_msgpack(message, head); }
Status take(std::string_view& message, ResponseHead& head) { return codec::take_msgpack(message, head); }

std::span<char> MessageReader::room() {
  bytes_.erase(0, begin_);
  end_ -= std::exchange(begin_, 0);
  bytes_.resize(end_ + std::clamp(missing_, kLeastRoom, kMostRoom));
  return std::span(bytes_).subspan(end_);
}

void MessageReader::filled(std::size_t bytes) {
  end_ += bytes;
  bytes_.resize(end_);
}

std::string MessageReader::take_all() {
  std::string rest = std::exchange(bytes_, {}).substr(begin_, size());
  begin_ = end_ = missing_ = 0;
  scanner_ = raft::ValueScanner(kValues);
  return rest;
}

Result<std::optional<std::string>> MessageReader::next() {
  const Result<std::size_t> missing = scanner_.scan(std::string_view(bytes_).substr(begin_, size()));
  if (!missing.ok()) return missing.status();
  missing_ = *missing;
  if (size() + missing_ > max_bytes_ + kMostRoom) return invalid_argument("the message is too long");
  if (missing_ > 0) return std::optional<std::string>();
  const std::size_t length = std::exchange(scanner_, raft::ValueScanner(kValues)).size();
  if (length < bytes_.size())
    return std::optional(bytes_.substr(std::exchange(begin_, begin_ + length), length));
  end_ = 0;  // it is all that there is, and nobody writes behind it
  return std::optional(std::exchange(bytes_, {}));
}

}  // namespace discovery::rpc
