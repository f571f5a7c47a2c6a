#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <charconv>
#include <cstddef>
#include <cstring>
#include <limits>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/cluster/raft/log_store.h"
#include "lib/foundation/deflate/crc32.h"

namespace discovery::raft {
namespace {

/// A file that has grown to this is followed by another. Whole files are dropped.
constexpr std::uint64_t kFileSize = std::uint64_t{8} << 20;
/// Files grow by such portions of zeros, which are then written over: a sync is cheaper so, and a write that
/// begins does not run out of space. One takes about as long as the loop needs for the next batch.
constexpr std::uint64_t kPortion = std::uint64_t{256} << 10;
constexpr std::size_t kKeptBuffer = std::size_t{1} << 20;
constexpr std::string_view kLogSuffix = ".log";
/// Removing a file takes milliseconds, so it is a chore: one that is dropped only gets another name.
constexpr std::string_view kDroppedSuffix = ".dropped";
constexpr std::size_t kNameDigits = 20;

/// What stands before the data of an entry; numbers begin with their lowest byte.
struct Header {
  std::uint32_t header_sum = 0;  ///< of all below
  std::uint32_t data_sum = 0;
  std::uint32_t size = 0;  ///< of the data
  /// How many entries were written before it in the same go. What was written in an earlier one was safe.
  std::uint32_t place = 0;
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  std::uint8_t type = 0;
  std::array<std::uint8_t, 3> unused{};
  std::uint32_t extensions = 0;  ///< how many bytes of the data they are; they come first
};
constexpr std::size_t kRecordHeader = sizeof(Header);
static_assert(kRecordHeader == 40 && std::endian::native == std::endian::little);

std::string_view bytes_of(const Header& header) {
  return {reinterpret_cast<const char*>(&header), sizeof header};
}

void append_record(std::string& out, const Entry& entry, std::size_t place) {
  Header header;
  header.data_sum = base::crc32(entry.data, base::crc32(entry.extensions));
  header.size = static_cast<std::uint32_t>(entry.extensions.size() + entry.data.size());
  header.place = static_cast<std::uint32_t>(place);
  header.index = entry.index;
  header.term = entry.term;
  header.type = static_cast<std::uint8_t>(entry.type);
  header.extensions = static_cast<std::uint32_t>(entry.extensions.size());
  header.header_sum = base::crc32(bytes_of(header).substr(sizeof header.header_sum));
  out += bytes_of(header);
  out += entry.extensions;
  out += entry.data;
}

/// REQUIRES: the record is whole.
Entry read_record(const Header& header, std::string_view bytes) {
  const std::string_view data = bytes.substr(kRecordHeader, header.size);
  const std::size_t extensions = std::min<std::size_t>(header.extensions, data.size());
  return {header.index, header.term, static_cast<EntryType>(header.type), data.substr(extensions),
          data.substr(0, extensions)};
}

/// The header at the beginning of `bytes`, if it is whole.
std::optional<Header> read_header(std::string_view bytes) {
  if (bytes.size() < kRecordHeader) return std::nullopt;
  Header header;
  std::memcpy(&header, bytes.data(), kRecordHeader);
  if (header.header_sum !=
      base::crc32(bytes.substr(sizeof header.header_sum, kRecordHeader - sizeof header.header_sum)))
    return std::nullopt;
  return header;
}

bool is_whole(const Header& header, std::string_view bytes) {
  return bytes.size() >= kRecordHeader + header.size &&
         base::crc32(bytes.substr(kRecordHeader, header.size)) == header.data_sum;
}

/// Whether bytes may be what is left of a write that was under way when the power went: something of it never
/// came to the disk, which shows as an early end of the file, or as a sector of zeros. `rest` is the file
/// from where it goes wrong, which is at `offset`.
bool may_be_torn(std::string_view rest, std::size_t offset) {
  constexpr std::size_t kSector = 512;
  const std::optional<Header> header = read_header(rest);
  const std::size_t size = kRecordHeader + (header ? header->size : 0);
  if (size > rest.size()) return true;
  for (std::size_t at = 0; at < size;) {
    const std::string_view sector = rest.substr(at, std::min(kSector - (offset + at) % kSector, size - at));
    if (sector.find_first_not_of('\0') == std::string_view::npos) return true;
    at += sector.size();
  }
  return false;
}

/// Whether something was written into the `rest` of a file in a later go than the entry `index`, which
/// belongs at its beginning: then that was safe once.
bool is_followed(std::string_view rest, Index index, std::size_t file_size) {
  for (std::size_t at = 1; at + kRecordHeader <= rest.size(); ++at) {
    std::uint64_t candidate = 0;
    std::memcpy(&candidate, rest.data() + at + offsetof(Header, index), sizeof candidate);
    if (candidate <= index || candidate > index + file_size) continue;
    const auto header = read_header(rest.substr(at));
    if (header && header->index - header->place > index) return true;
  }
  return false;
}

std::string log_name(Index first) {
  std::string digits = std::to_string(first);
  return std::string(kNameDigits - digits.size(), '0') + digits + std::string(kLogSuffix);
}

std::optional<Index> first_of(std::string_view name) {
  Index first = 0;
  if (name.size() != kNameDigits + kLogSuffix.size() || !name.ends_with(kLogSuffix)) return std::nullopt;
  const auto [end, error] = std::from_chars(name.data(), name.data() + kNameDigits, first);
  if (error != std::errc() || end != name.data() + kNameDigits) return std::nullopt;
  return first;
}

/// Reads a file from its beginning through a buffer that stays in the processor's cache.
class Window {
 public:
  explicit Window(const env::File& file) : file_(file) {}

  /// The bytes from an offset on, which is none before the last: `size` at least, unless the file ends
  /// earlier. Valid until the next call.
  Result<std::string_view> at(std::uint64_t offset, std::size_t size) {
    constexpr std::uint64_t kLeast = std::uint64_t{64} << 10;
    if (offset + size > begin_ + buffer_.size()) {
      const std::uint64_t left = file_.size() - std::min(offset, file_.size());
      buffer_.resize(std::min(std::max<std::uint64_t>(size, kLeast), left));
      const Result<std::size_t> got = file_.read(offset, buffer_);
      if (!got.ok()) return got.status();
      buffer_.resize(*got);
      begin_ = offset;
    }
    return std::string_view(buffer_).substr(offset - begin_);
  }

 private:
  const env::File& file_;
  std::string buffer_;
  std::uint64_t begin_ = 0;  ///< where the buffer is from
};

class FileLog final : public LogStore {
 public:
  FileLog(env::Files& files, std::string directory) : files_(files), directory_(std::move(directory)) {}

  /// Finds out what there is, and takes back what a crash has cut off.
  Status open(Index durable, std::string& notice) {
    const auto names = files_.list(directory_);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      if (const auto first = first_of(name)) parts_.push_back({*first, 0});
      if (name.ends_with(kDroppedSuffix)) has_chores_ = true;
      if (name == "CURRENT") {
        return {Code::kFailedPrecondition,
                "the log in " + directory_ + " is a LevelDB: set raft_logstore.backend to \"leveldb\""};
      }
    }
    for (Part& part : parts_) {
      const auto file = files_.open(path(part), env::Files::Access::kRead);
      if (!file.ok()) return file.status();
      part.size = (*file)->size();
    }
    return parts_.empty() ? Status() : recover_end(durable, notice);
  }

  Index first_index() const noexcept override { return parts_.empty() ? 0 : parts_.front().first; }
  Index last_index() const noexcept override { return last_; }

  Status append(std::span<const Entry> entries) override {
    if (!broken_.ok() || entries.empty()) return broken_;
    if (Status status = open_end(entries.front().index); !status.ok()) return note(std::move(status));
    buffer_.clear();
    for (std::size_t place = 0; place < entries.size(); ++place)
      append_record(buffer_, entries[place], place);
    if (Status status = write_buffer(); !status.ok()) return note(std::move(status));
    // What the disk has after this nobody can find out, space or not.
    if (Status status = end_->sync(); !status.ok()) return broken_ = std::move(status);
    parts_.back().size += buffer_.size();
    last_ = entries.back().index;
    if (buffer_.capacity() > kKeptBuffer) std::string().swap(buffer_);
    return {};
  }

  Status read(Index from, Index to, const std::function<bool(Entry)>& take) override {
    for (std::size_t at = 0; at < parts_.size() && from <= to; ++at) {
      const Index last = last_of(at);
      if (last < from) continue;
      if (parts_[at].first > from) return missing(from);
      const Result<Place> end = walk(parts_[at], from, std::min(last, to), take);
      if (!end.ok() || end->is_enough) return end.status();
      if (end->index <= std::min(last, to)) return damaged(parts_[at], end->offset, end->index);
      from = end->index;
    }
    return from <= to ? missing(from) : Status();
  }

  /// The oldest file goes first, so that a crash leaves no gap.
  Status drop_until(Index index) override {
    if (!broken_.ok()) return broken_;
    while (!parts_.empty() && last_of(0) <= index) {
      if (parts_.size() == 1) end_.reset();
      if (Status status = drop(parts_.front()); !status.ok()) return status;
      parts_.erase(parts_.begin());
    }
    if (parts_.empty()) last_ = 0;
    return {};
  }

  Status cut_behind(Index index) override {
    if (!broken_.ok() || index >= last_) return broken_;
    end_.reset();
    while (!parts_.empty() && parts_.back().first > index) {
      if (Status status = drop(parts_.back()); !status.ok()) return broken_ = std::move(status);
      parts_.pop_back();
    }
    last_ = parts_.empty() ? 0 : index;
    if (parts_.empty()) return {};
    const Result<Place> end = walk(parts_.back(), index + 1, index, nullptr);
    if (!end.ok()) return broken_ = end.status();
    if (end->index <= index) return damaged(parts_.back(), end->offset, end->index);
    return cut_end(end->offset);
  }

  bool has_chores() const noexcept override { return has_chores_; }

  /// What fails here is left to the next time.
  void do_chores() override {
    has_chores_ = false;
    const auto names = files_.list(directory_);
    if (!names.ok()) return;
    for (const std::string& name : *names)
      if (name.ends_with(kDroppedSuffix)) (void)files_.remove(directory_ + "/" + name);
  }

 private:
  /// One of the files.
  struct Part {
    Index first = 0;
    std::uint64_t size = 0;
  };

  /// Where an entry begins in its file, or would.
  struct Place {
    Index index = 0;
    std::uint64_t offset = 0;
    bool is_enough = false;  ///< nothing behind it was wanted
  };

  /// Goes through a file until `to` is behind it, or an entry is not as it should be. Those from `from` on
  /// are checked as a whole, and shown to `take` if there is one.
  Result<Place> walk(const Part& part, Index from, Index to, const std::function<bool(Entry)>& take) {
    const auto file = files_.open(path(part), env::Files::Access::kRead);
    if (!file.ok()) return file.status();
    Window window(**file);
    Place place{part.first};
    for (; place.index <= to && !place.is_enough; ++place.index) {
      Result<std::string_view> bytes = window.at(place.offset, kRecordHeader);
      if (!bytes.ok()) return bytes.status();
      const auto header = read_header(*bytes);
      if (!header || header->index != place.index) break;
      if (place.index >= from) {
        bytes = window.at(place.offset, kRecordHeader + header->size);
        if (!bytes.ok()) return bytes.status();
        if (!is_whole(*header, *bytes)) break;
        place.is_enough = take && !take(read_record(*header, *bytes));
      }
      place.offset += kRecordHeader + header->size;
    }
    return place;
  }

  std::string path(const Part& part) const { return directory_ + "/" + log_name(part.first); }
  Index last_of(std::size_t part) const {
    return part + 1 < parts_.size() ? parts_[part + 1].first - 1 : last_;
  }

  /// Giving back a file's space takes long, and is left to the chores.
  Status drop(const Part& part) {
    const Status status = files_.rename(path(part), path(part) + std::string(kDroppedSuffix));
    const bool full = status.code() == Code::kResourceExhausted;
    has_chores_ = true;
    return full ? files_.remove(path(part)) : status;
  }

  Status note(Status status) {
    if (status.code() != Code::kResourceExhausted) broken_ = status;
    return status;
  }

  Status missing(Index index) const {
    return {Code::kDataLoss, "entry " + std::to_string(index) + " is not in the log in " + directory_};
  }
  Status damaged(const Part& part, std::size_t at, Index index) const {
    return {Code::kDataLoss, "the Raft log is damaged: entry " + std::to_string(index) + ", at byte " +
                                 std::to_string(at) + " of " + path(part) + ", is corrupt"};
  }

  /// Reads the last file, whose end may be that of a write that was cut off.
  Status recover_end(Index durable, std::string& notice) {
    const Part part = parts_.back();
    const Result<Place> end = walk(part, part.first, std::numeric_limits<Index>::max(), nullptr);
    if (!end.ok()) return end.status();
    last_ = end->index - 1;
    const std::size_t size = end->offset;
    const auto file = files_.open(path(part), env::Files::Access::kRead);
    if (!file.ok()) return file.status();
    Window window(**file);
    const Result<std::string_view> rest = window.at(size, part.size);
    if (!rest.ok()) return rest.status();
    const bool whole = rest->find_first_not_of('\0') == std::string_view::npos;
    if (!whole) {
      if (last_ < durable || !may_be_torn(*rest, size) || is_followed(*rest, last_ + 1, part.size))
        return damaged(part, size, last_ + 1);
      notice = "the last write to " + path(part) + " was interrupted by a crash; discarded " +
               std::to_string(rest->size()) + " bytes";
    }
    if (size == 0) {  // made, and never written to
      if (Status status = files_.remove(path(part)); !status.ok()) return status;
      parts_.pop_back();
      if (parts_.empty()) last_ = 0;
      return {};
    }
    if (!whole) return cut_end(size);
    parts_.back().size = size;
    // The process may have been killed between a write and its sync.
    const auto written = files_.open(path(part), env::Files::Access::kWrite);
    return written.ok() ? (*written)->sync() : written.status();
  }

  Status cut_end(std::size_t size) {
    auto file = files_.open(path(parts_.back()), env::Files::Access::kWrite);
    if (!file.ok()) return file.status();
    if (Status status = (*file)->truncate(size); !status.ok()) return status;
    if (Status status = (*file)->sync(); !status.ok()) return status;
    parts_.back().size = size;
    return {};
  }

  /// Restarts and followers read the log's end. All of a long one would be freed at once after a snapshot,
  /// which stalls the disk of a virtual machine that gives memory back to its host.
  void uncache_old_part() {
    constexpr std::size_t kCachedParts = 8;
    if (parts_.size() <= kCachedParts) return;
    const auto file = files_.open(path(parts_[parts_.size() - 1 - kCachedParts]), env::Files::Access::kRead);
    if (file.ok()) (*file)->uncache();
  }

  /// Sees to it that there is a file to write to, which may be a new one.
  Status open_end(Index next) {
    const bool full = !parts_.empty() && parts_.back().size >= kFileSize;
    const bool unused = !parts_.empty() && parts_.back().size == 0 && parts_.back().first != next;
    if (parts_.empty() || full || unused) {
      end_.reset();
      if (unused) {
        if (Status status = files_.remove(path(parts_.back())); !status.ok()) return status;
        parts_.pop_back();
      }
      auto file = files_.open(path({next, 0}), env::Files::Access::kWrite);
      if (!file.ok()) return file.status();
      end_ = *std::move(file);
      parts_.push_back({next, 0});
      uncache_old_part();
    } else if (!end_) {
      auto file = files_.open(path(parts_.back()), env::Files::Access::kWrite);
      if (!file.ok()) return file.status();
      end_ = *std::move(file);
    }
    return {};
  }

  Status write_buffer() {
    const std::uint64_t before = parts_.back().size;
    const std::uint64_t wanted = before + buffer_.size();
    if (wanted > end_->size()) {
      using Zeros = env::File::Zeros;
      const std::uint64_t size = wanted < kFileSize ? (wanted / kPortion + 1) * kPortion : wanted;
      Status status = end_->preallocate(size, buffer_.size() < kPortion ? Zeros::kWritten : Zeros::kPromised);
      if (!status.ok()) status = end_->preallocate(wanted, Zeros::kPromised);
      if (!status.ok()) return status;
    }
    Status written = end_->overwrite(before, buffer_);
    if (written.ok()) return {};
    if (Status cut = end_->truncate(before); !cut.ok()) return broken_ = std::move(cut);
    return written;
  }

  env::Files& files_;
  const std::string directory_;
  std::vector<Part> parts_;
  Index last_ = 0;
  std::unique_ptr<env::File> end_;  ///< the last of them, once something was written
  std::string buffer_;
  Status broken_;
  std::atomic<bool> has_chores_ = false;
};

/// Adds the intact records of the file that begins with the entry `next`. Files come in their order.
void salvage_file(std::string_view bytes, Index next, Index from, Salvage& salvage) {
  const Index limit = next + bytes.size() / kRecordHeader;
  const std::size_t used = bytes.find_last_not_of('\0') + 1;
  bool in_step = true;  // `at` is known to be the start of a record
  for (std::size_t at = 0; at < used;) {
    const std::string_view rest = bytes.substr(at);
    const std::optional<Header> header = read_header(rest);
    const bool plausible = header && header->index >= next && header->index <= limit;
    const bool whole = plausible && is_whole(*header, rest);
    in_step = whole || (plausible && in_step);
    if (!in_step) {
      ++at;
      continue;
    }
    if (whole && header->index >= from) salvage.entries[header->index] = read_record(*header, rest);
    next = header->index + 1;
    at += kRecordHeader + header->size;
  }
  salvage.last = in_step ? next - 1 : next;
  salvage.end_unknown = !in_step;
}

class FileLogBackend final : public LogBackend {
 public:
  Result<OpenedLog> open(env::Files& files, const std::string& directory, Index durable) const override {
    auto log = std::make_unique<FileLog>(files, directory);
    std::string notice;
    if (Status status = log->open(durable, notice); !status.ok()) return status;
    return OpenedLog{std::move(log), std::move(notice)};
  }

  Result<Salvage> salvage(env::Files& files, const std::string& directory, Index from) const override {
    constexpr std::size_t kMaxFileBytes = std::size_t{1} << 30;
    const auto names = files.list(directory);
    if (!names.ok()) return names.status();
    Salvage found;
    for (const std::string& name : *names) {
      const std::optional<Index> first = first_of(name);
      if (!first) continue;
      const Result<std::string> bytes = files.read(directory + "/" + name, kMaxFileBytes);
      if (!bytes.ok()) return bytes.status();
      salvage_file(*bytes, *first, from, found);
    }
    return found;
  }
};

}  // namespace

std::shared_ptr<const LogBackend> file_log_backend() { return std::make_shared<FileLogBackend>(); }

}  // namespace discovery::raft
