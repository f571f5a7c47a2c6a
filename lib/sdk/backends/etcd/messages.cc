#include "lib/sdk/backends/etcd/messages.h"

#include <array>
#include <charconv>
#include <utility>

#include "lib/foundation/codec/protobuf.h"

namespace discovery::backends::etcd {
namespace {

// The fields of TxnRequest, the kinds of RequestOp, and Compare's targets.
constexpr unsigned kCompareField = 1, kSuccessField = 2, kFailureField = 3;
constexpr unsigned kRangeOp = 1, kPutOp = 2, kDeleteOp = 3;
constexpr unsigned kCreateTarget = 1, kModTarget = 2;

/// Bounds the memory that decoding one message can take.
constexpr std::size_t kMaxFields = 1'000'000;

Status malformed() { return {Code::kUnavailable, "etcd's response is malformed"}; }

bool read_revision(codec::ProtobufReader& response, Index& revision) {
  std::string_view bytes;
  response.field(1, bytes);
  codec::ProtobufReader header(bytes, kMaxFields);
  header.field(3, revision);
  return header.ok();
}

bool read_entry(std::string_view bytes, KeyValue& entry) {
  codec::ProtobufReader reader(bytes, kMaxFields);
  reader.field(1, entry.key);
  reader.field(2, entry.created);
  reader.field(3, entry.modified);
  reader.field(5, entry.value);
  reader.field(6, entry.lease);
  return reader.ok();
}

std::string span_message(const KeySpan& span) {
  std::string message;
  codec::ProtobufWriter writer(message);
  writer.field(1, span.key);
  writer.field(2, span.end);
  return message;
}

}  // namespace

std::string lease_text(LeaseId lease) {
  std::array<char, 16> digits{};
  return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), lease, 16).ptr};
}

LeaseId parse_lease(std::string_view text) {
  LeaseId lease = 0;
  std::from_chars(text.data(), text.data() + text.size(), lease, 16);
  return lease_text(lease) == text ? lease : 0;
}

std::uint64_t decode_cluster_id(std::string_view message) {
  std::string_view header;
  std::uint64_t id = 0;
  codec::ProtobufReader(message, kMaxFields).field(1, header);
  codec::ProtobufReader(header, kMaxFields).field(1, id);
  return id;
}

KeySpan KeySpan::of_prefix(std::string prefix) {
  const std::string zero(1, '\0');
  std::string end = prefix;
  while (end.ends_with('\xff')) end.pop_back();
  if (!end.empty()) end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  if (prefix.empty()) prefix = zero;
  return {std::move(prefix), end.empty() ? zero : end};
}

bool KeySpan::contains(std::string_view other) const {
  if (end.empty()) return other == key;
  return other >= key && (end == std::string_view("\0", 1) || other < end);
}

std::string encode(const RangeRequest& request) {
  std::string message = span_message(request.span);
  codec::ProtobufWriter writer(message);
  writer.field(3, request.limit);
  writer.field(4, request.revision);
  writer.field(7, request.serializable);
  writer.field(8, request.keys_only);
  writer.field(10, request.modified_from);
  return message;
}

Result<RangeResponse> decode_range(std::string_view message) {
  codec::ProtobufReader reader(message, kMaxFields);
  RangeResponse response;
  std::vector<std::string_view> entries;
  reader.field(2, entries);
  reader.field(3, response.more);
  reader.field(4, response.count);
  if (!read_revision(reader, response.revision) || !reader.ok()) return malformed();
  for (const std::string_view bytes : entries) {
    if (!read_entry(bytes, response.entries.emplace_back())) return malformed();
  }
  return response;
}

void TxnRequest::require_modified(std::string_view key, Index revision) {
  require(key, kModTarget, revision);
}
void TxnRequest::require_created(std::string_view key, Index revision) {
  require(key, kCreateTarget, revision);
}

void TxnRequest::require(std::string_view key, unsigned target, Index revision) {
  std::string compare;
  codec::ProtobufWriter writer(compare);
  writer.number(2, target);
  writer.bytes(3, key);
  writer.number(4 + target, revision);
  codec::ProtobufWriter(message_).bytes(kCompareField, compare);
}

void TxnRequest::put(std::string_view key, std::string_view value, LeaseId lease) {
  std::string request;
  codec::ProtobufWriter writer(request);
  writer.bytes(1, key);
  writer.bytes(2, value);
  writer.field(3, lease);
  add_operation(kSuccessField, kPutOp, request);
}

void TxnRequest::erase(const KeySpan& span) { add_operation(kSuccessField, kDeleteOp, span_message(span)); }
void TxnRequest::read(const RangeRequest& request) {
  add_operation(kSuccessField, kRangeOp, encode(request));
}
void TxnRequest::read_on_failure(const RangeRequest& request) {
  add_operation(kFailureField, kRangeOp, encode(request));
}

void TxnRequest::add_operation(unsigned branch, unsigned kind, const std::string& request) {
  std::string operation;
  codec::ProtobufWriter(operation).bytes(kind, request);
  codec::ProtobufWriter(message_).bytes(branch, operation);
}

Result<TxnResponse> decode_txn(std::string_view message) {
  codec::ProtobufReader reader(message, kMaxFields);
  TxnResponse response;
  std::vector<std::string_view> results;
  reader.field(2, response.succeeded);
  reader.field(3, results);
  if (!read_revision(reader, response.revision) || !reader.ok()) return malformed();
  for (const std::string_view bytes : results) {
    codec::ProtobufReader result(bytes, kMaxFields);
    std::vector<std::string_view> ranges;
    result.field(kRangeOp, ranges);
    if (!result.ok()) return malformed();
    if (ranges.empty()) continue;
    Result<RangeResponse> range = decode_range(ranges.back());
    if (!range.ok()) return range.status();
    response.reads.push_back(*std::move(range));
  }
  return response;
}

std::string encode_watch(const KeySpan& span, Index from_revision, std::uint64_t id) {
  std::string create = span_message(span);
  codec::ProtobufWriter(create).field(3, from_revision);
  codec::ProtobufWriter(create).field(7, id);
  std::string message;
  codec::ProtobufWriter(message).bytes(1, create);
  return message;
}

std::string encode_watch_cancellation(std::uint64_t id) {
  std::string cancel, message;
  codec::ProtobufWriter(cancel).field(1, id);
  codec::ProtobufWriter(message).bytes(2, cancel);
  return message;
}

Result<WatchResponse> decode_watch(std::string_view message) {
  codec::ProtobufReader reader(message, kMaxFields);
  WatchResponse response;
  std::vector<std::string_view> events;
  reader.field(2, response.id);
  reader.field(3, response.created);
  reader.field(4, response.cancelled);
  reader.field(5, response.compacted);
  reader.field(6, response.reason);
  reader.field(11, events);
  if (!reader.ok()) return malformed();
  for (const std::string_view bytes : events) {
    codec::ProtobufReader fields(bytes, kMaxFields);
    WatchEvent& event = response.events.emplace_back();
    std::string_view entry;
    fields.field(1, event.deleted);
    fields.field(2, entry);
    if (!fields.ok() || !read_entry(entry, event.entry)) return malformed();
  }
  return response;
}

std::string encode_lease_request(std::uint64_t number) {
  std::string message;
  codec::ProtobufWriter(message).field(1, number);
  return message;
}

Result<LeaseResponse> decode_lease(std::string_view message) {
  codec::ProtobufReader reader(message, kMaxFields);
  LeaseId id = 0;
  std::uint64_t ttl = 0;
  reader.field(2, id);
  reader.field(3, ttl);
  if (!reader.ok() || id == 0) return malformed();
  return LeaseResponse{id, static_cast<std::int64_t>(ttl) > 0};
}

std::string encode_authenticate(std::string_view user, std::string_view password) {
  std::string message;
  codec::ProtobufWriter writer(message);
  writer.bytes(1, user);
  writer.bytes(2, password);
  return message;
}

Result<std::string_view> decode_token(std::string_view message) {
  codec::ProtobufReader reader(message, kMaxFields);
  std::string_view token;
  reader.field(2, token);
  if (!reader.ok()) return malformed();
  return token;
}

}  // namespace discovery::backends::etcd
