#include "lib/foundation/base/blob.h"

namespace discovery::base {

Status ByteWindow::fill(std::size_t size) {
  if (bytes_.size() >= size || !source_) return {};
  if (!buffer_) buffer_ = std::make_unique<std::string>();
  buffer_->erase(0, buffer_->size() - bytes_.size());
  buffer_->reserve(size);
  bytes_ = *buffer_;
  while (source_ && bytes_.size() < size) {
    const Result<std::string_view> chunk = source_();
    if (!chunk.ok()) return chunk.status();
    bytes_ = buffer_->append(*chunk);
    if (chunk->empty()) source_ = nullptr;
  }
  return {};
}

Status ByteWindow::forward(std::uint64_t size, const std::function<bool(std::string_view)>& sink) {
  while (size > 0) {
    if (Status status = fill(1); !status.ok() || bytes_.empty()) return status;
    const std::string_view chunk = bytes_.substr(0, size);
    if (!sink(chunk)) return {Code::kCancelled, "the reader stopped"};
    consume(chunk.size());
    size -= chunk.size();
  }
  return {};
}

Blob Blob::owning(std::shared_ptr<const std::string> bytes) {
  const std::size_t size = bytes->size();
  return {size, [bytes = std::move(bytes)] { return ByteWindow(std::string_view(*bytes)); }};
}

Result<std::string> Blob::read_all() const {
  std::string all;
  all.reserve(size_);
  const Status status = open().forward(size_, [&all](std::string_view chunk) {
    all += chunk;
    return true;
  });
  if (!status.ok()) return status;
  return all;
}

}  // namespace discovery::base
