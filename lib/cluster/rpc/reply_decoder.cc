#include "lib/cluster/rpc/reply_decoder.h"

#include <algorithm>
#include <new>

#include "lib/cluster/rpc/method_forms.h"
#include "lib/foundation/base/can_allocate.h"
#include "lib/foundation/codec/msgpack.h"

namespace discovery::rpc {
namespace {

/// Under a memory limit a reply must fail before allocations on the event loop do. After each interval it
/// checks that the headroom could still be allocated.
constexpr std::size_t kHeadroomInterval = std::size_t{4} << 20, kHeadroomBytes = std::size_t{32} << 20;

bool same_entry(const model::KvEntry& a, const model::KvEntry& b) {
  return a.modify_index() == b.modify_index() && a.create_index() == b.create_index() &&
         a.lock_index() == b.lock_index() && a.flags() == b.flags() && a.session() == b.session() &&
         a.expiry() == b.expiry() && a.value() == b.value();
}

}  // namespace

std::shared_ptr<const model::SharedAnswer>* rows_in(DecodedReply& reply) {
  if (auto* answer = std::get_if<model::Answer>(&reply)) return &answer->shared;
  auto* outcome = std::get_if<model::Outcome>(&reply);
  return outcome != nullptr && outcome->details ? &outcome->details : nullptr;
}

Result<bool> ReplyDecoder::add(std::string_view bytes) {
  const std::size_t before = std::exchange(received_, received_ + bytes.size());
  Status status;
  try {
    if (received_ > format_.max_bytes) {
      status = reply_too_large(format_.max_bytes);
    } else if (before / kHeadroomInterval != received_ / kHeadroomInterval &&
               !base::can_allocate(kHeadroomBytes)) {
      status = no_memory_for_reply();
    } else {
      buffer_ += bytes;
      status = consume();
    }
  } catch (const std::bad_alloc&) {
    rows_.reset();
    std::string().swap(buffer_);
    return no_memory_for_reply();
  }
  if (!status.ok()) return status;
  return expects_ == Expects::kNothing;
}

Status ReplyDecoder::consume() {
  while (expects_ != Expects::kNothing) {
    const Result<bool> advanced = step();
    if (!advanced.ok()) return advanced.status();
    if (!*advanced) break;
  }
  buffer_.erase(0, std::exchange(position_, 0));
  return decode_batch();
}

Result<bool> ReplyDecoder::step() {
  if (expects_ == Expects::kMap || expects_ == Expects::kList) return open_container();
  const std::string_view rest = std::string_view(buffer_).substr(position_);
  const Result<std::size_t> missing = scanner_.scan(rest);
  if (!missing.ok()) {
    return missing.status().message().ends_with("too long") ? reply_too_large(kMaxWholeReplyBytes)
                                                            : makes_no_sense(missing.status().message());
  }
  if (*missing > 0) return false;
  const std::string_view value = rest.substr(0, std::exchange(scanner_, raft::ValueScanner(1)).size());
  position_ += value.size();
  if (Status status = take_value(value); !status.ok()) return status;
  return true;
}

/// Reads the header of the reply's map or of its list. Anything else, or an empty one, is taken whole.
bool ReplyDecoder::open_container() {
  const bool is_map = expects_ == Expects::kMap;
  const unsigned fixed = is_map ? 0x80 : 0x90, with_two_bytes = is_map ? 0xDE : 0xDC;
  const std::string_view rest = std::string_view(buffer_).substr(position_);
  if (rest.empty()) return false;
  const unsigned first = static_cast<unsigned char>(rest.front());
  const std::size_t length = first == with_two_bytes ? 2 : first == with_two_bytes + 1 ? 4 : 0;
  if (rest.size() <= length) return false;
  std::uint64_t count = (first & 0xF0U) == fixed ? first & 0x0FU : 0;
  for (const char byte : rest.substr(1, length)) count = count << 8U | static_cast<unsigned char>(byte);
  if (count == 0) {
    expects_ = is_map ? Expects::kWhole : Expects::kValue;
    return true;
  }
  position_ += 1 + length;
  (is_map ? members_left_ : rows_left_) = count;
  expects_ = is_map ? Expects::kName : Expects::kRow;
  return true;
}

Status ReplyDecoder::take_value(std::string_view value) {
  switch (expects_) {
    case Expects::kHead:
      if (Status status = take(value, head_); !status.ok()) return makes_no_sense(status.message());
      expects_ = format_.list != nullptr && head_.error.empty() ? Expects::kMap : Expects::kWhole;
      return {};
    case Expects::kName: {
      std::string_view name;
      if (Status status = codec::from_msgpack(value, name); !status.ok())
        return makes_no_sense(status.message());
      name_ = value;
      expects_ = name == format_.list->member ? Expects::kList : Expects::kValue;
      return {};
    }
    case Expects::kValue:
      if (others_.size() + value.size() > kMaxWholeReplyBytes) return reply_too_large(kMaxWholeReplyBytes);
      others_.append(name_).append(value);
      ++other_members_;
      return next_member();
    case Expects::kRow:
      batch_ += value;
      ++batch_rows_;
      return --rows_left_ > 0 ? Status() : next_member();
    default:
      return finish(value);
  }
}

Status ReplyDecoder::next_member() {
  expects_ = Expects::kName;
  if (Status status = decode_batch(); !status.ok() || --members_left_ > 0) return status;
  std::string header;
  codec::MsgpackWriter(header).map(other_members_);
  return finish(others_.insert(0, header));
}

/// A batch is decoded as a reply of its own that has no other members.
Status ReplyDecoder::decode_batch() {
  if (batch_rows_ == 0) return {};
  std::string header;
  codec::MsgpackWriter writer(header);
  writer.map(1);
  writer.raw(format_.list->member);
  writer.array(std::exchange(batch_rows_, 0));
  Result<DecodedReply> batch = format_.read(batch_.insert(0, header));
  batch_.clear();
  if (!batch.ok()) return batch.status();
  add_rows((*rows_in(*batch))->value());
  return {};
}

void ReplyDecoder::add_rows(model::Value rows) {
  if (auto* entries = std::get_if<model::KvEntries>(&rows)) {
    for (model::KvEntryRef& entry : *entries) share_key(entry);
  } else if (auto* results = std::get_if<model::TxnResults>(&rows)) {
    for (model::TxnRow& row : results->rows) {
      if (auto* key = std::get_if<model::TxnKey>(&row)) share_key(key->entry);
    }
  }
  if (rows_) return format_.list->append(*rows_, rows);
  rows_ = std::move(rows);
}

void ReplyDecoder::share_key(model::KvEntryRef& entry) {
  model::KvEntryRef local = format_.find_key ? format_.find_key(entry->key()) : model::KvEntryRef();
  if (!local || !same_entry(*local, *entry)) return;
  shared_bytes_ += sizeof(model::KvEntry) + local->key().size() + local->value().size();
  entry = std::move(local);
}

Status ReplyDecoder::finish(std::string_view bytes) {
  expects_ = Expects::kNothing;
  if (!format_.read || !head_.error.empty()) {
    reply_ = std::string(bytes);
    return {};
  }
  Result<DecodedReply> last = format_.read(bytes);
  if (!last.ok()) return last.status();
  reply_ = *std::move(last);
  if (rows_) {
    std::shared_ptr<const model::SharedAnswer>& shared = *rows_in(reply_);
    add_rows(shared->value());
    shared = std::make_shared<const model::SharedAnswer>(*std::move(rows_), nullptr, shared->filtered());
  }
  if (auto* answer = std::get_if<model::Answer>(&reply_))
    answer->reply_bytes = received_ - std::min(shared_bytes_, received_);
  return {};
}

}  // namespace discovery::rpc
