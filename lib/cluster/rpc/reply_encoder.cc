#include "lib/cluster/rpc/reply_encoder.h"

#include <memory>
#include <new>
#include <utility>

#include "lib/cluster/rpc/message.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/queries/encoded_size.h"

namespace discovery::rpc {
namespace {

/// Lists up to this size are encoded once for all callers and kept with their answer.
constexpr std::size_t kMaxSharedListBytes = std::size_t{4} << 20;
constexpr auto kSharedList = model::SharedAnswer::Form::kMessage;

bool exceeds(const model::Value& value, std::size_t limit) {
  return model::encoded_size(value, model::Encoding::kMsgpack, limit) > limit;
}

}  // namespace

bool is_large_reply(const model::SharedAnswer& answer) {
  constexpr std::size_t kMaxEncodedOnLoop = std::size_t{128} << 10;
  const model::SharedAnswer::Bytes encoded = answer.find(kSharedList);
  return encoded ? encoded->size() > kReplyPieceBytes : exceeds(answer.value(), kMaxEncodedOnLoop);
}

Result<std::string> ReplyEncoder::next() try {
  std::string piece;
  if (!std::exchange(begun_, true)) {
    if (Status status = begin(piece); !status.ok()) return status;
  }
  fill(piece);
  if (done_) {  // frees the memory on this thread
    piece += after_;
    source_ = {};
    encoded_.reset();
  }
  return piece;
} catch (const std::bad_alloc&) {
  return no_memory_for_reply();
}

Status ReplyEncoder::begin(std::string& piece) {
  const model::Answer& answer = source_.answer;
  const std::size_t rows = model::value_rows(answer.value());
  const bool filtered = source_.reports_filtering && answer.shared->filtered();
  held_bytes_ = answer.reply_bytes;
  if (source_.list == nullptr || rows == 0 || !source_.list->write_frame(piece, after_, answer, filtered)) {
    piece.clear();
    after_.clear();
    return begin_whole();
  }
  if (source_.max_list_bytes > 0 && exceeds(answer.value(), source_.max_list_bytes))
    return reply_too_large(source_.max_list_bytes);
  if (exceeds(answer.value(), kMaxSharedListBytes)) {
    codec::MsgpackWriter(piece).array(rows);
    return {};
  }
  encoded_ = answer.shared->bytes(kSharedList, [&](const model::Value& value) {
    std::string list;
    codec::MsgpackWriter(list).array(rows);
    for (std::size_t row = 0; row < rows; ++row) source_.list->write_row(list, value, row);
    return list;
  });
  return {};
}

Status ReplyEncoder::begin_whole() {
  model::Answer& answer = source_.answer;
  if (!source_.summarises && exceeds(answer.value(), kMaxWholeReplyBytes))
    return reply_too_large(kMaxWholeReplyBytes);
  if (!source_.reports_filtering && answer.shared->filtered())
    answer.shared = std::make_shared<const model::SharedAnswer>(answer.value());
  std::string whole;
  source_.write(whole, answer);
  if (whole.size() > kMaxWholeReplyBytes) return reply_too_large(kMaxWholeReplyBytes);
  held_bytes_ = whole.size();
  encoded_ = std::make_shared<const std::string>(std::move(whole));
  source_ = {};
  return {};
}

void ReplyEncoder::fill(std::string& piece) {
  if (encoded_) {
    piece.append(*encoded_, position_, kReplyPieceBytes);
    position_ += kReplyPieceBytes;
    done_ = position_ >= encoded_->size();
    return;
  }
  const model::Value& value = source_.answer.value();
  const std::size_t rows = model::value_rows(value);
  while (position_ < rows && piece.size() < kReplyPieceBytes)
    source_.list->write_row(piece, value, position_++);
  done_ = position_ == rows;
}

}  // namespace discovery::rpc
