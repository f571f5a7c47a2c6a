#pragma once

/// \file
/// Sequential access to data that may be too large for memory.

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <discovery/status.h>

namespace discovery::base {

/// Returns the next chunk, which is valid until the next call. An empty chunk marks the end. May block.
using ChunkSource = std::function<Result<std::string_view>()>;

/// The unread part of a source, of which as much is contiguous as the caller asks for. Threads: one at a
/// time.
class ByteWindow {
 public:
  /// Does not copy `whole`, which must outlive the window.
  explicit ByteWindow(std::string_view whole) : bytes_(whole) {}
  explicit ByteWindow(ChunkSource source) : source_(std::move(source)) {}

  /// Valid until the next fill().
  std::string_view bytes() const noexcept { return bytes_; }
  void consume(std::size_t size) noexcept { bytes_.remove_prefix(size); }
  /// Extends bytes() to at least `size`, or to the end of the source. Errors: those of the source.
  Status fill(std::size_t size);
  /// Passes up to `size` bytes to `sink` and consumes them. kCancelled if `sink` returns false.
  Status forward(std::uint64_t size, const std::function<bool(std::string_view)>& sink);

 private:
  ChunkSource source_;                   ///< null after its end
  std::unique_ptr<std::string> buffer_;  ///< on the heap, so that a move keeps `bytes_` valid
  std::string_view bytes_;
};

/// Immutable bytes in memory or on disk. Threads: safe; each reader opens its own window.
class Blob {
 public:
  Blob(std::uint64_t size, std::function<ByteWindow()> open) : size_(size), open_(std::move(open)) {}
  /// A view of `bytes`, which must outlive it. Implicit, like std::string_view.
  template <std::convertible_to<std::string_view> Bytes>
  Blob(const Bytes& bytes)  // NOLINT(google-explicit-constructor)
      : Blob(std::string_view(bytes).size(), [view = std::string_view(bytes)] { return ByteWindow(view); }) {}
  static Blob owning(std::shared_ptr<const std::string> bytes);

  std::uint64_t size() const noexcept { return size_; }
  /// The blob must outlive the window.
  ByteWindow open() const { return open_(); }
  Result<std::string> read_all() const;

 private:
  std::uint64_t size_;
  std::function<ByteWindow()> open_;
};

}  // namespace discovery::base
